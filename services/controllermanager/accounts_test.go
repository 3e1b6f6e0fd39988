package controllermanager_test

import (
	"context"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/stats"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/services/controllermanager"
)

// callers records the service accounts that a client's RPCs name.
type callers struct{ seen sync.Map }

func (c *callers) TagRPC(ctx context.Context, _ *stats.RPCTagInfo) context.Context {
	sent, _ := metadata.FromOutgoingContext(ctx)
	for _, account := range sent.Get(sdk.ControllerHeader) {
		c.seen.Store(account, true)
	}
	return ctx
}

func (*callers) HandleRPC(context.Context, stats.RPCStats)                         {}
func (*callers) TagConn(ctx context.Context, _ *stats.ConnTagInfo) context.Context { return ctx }
func (*callers) HandleConn(context.Context, stats.ConnStats)                       {}

func TestControllersActAsTheirServiceAccounts(t *testing.T) {
	inWorld(t, func(w *world) {
		var calls callers
		client := w.cluster.Client(w.t, func(c *sdk.Config) { c.StatsHandler = &calls })
		_, stop := w.manageWith("a", func(c *controllermanager.Config) { c.Client = client })
		defer stop()
		w.node(1)
		create(w, &corev1.Namespace{Name: "default"})
		create(w, web(1, "v1"))
		create(w, webService())
		w.within(5*time.Second, "a pod", w.rolledOut(1))
		if err := sdk.Delete[*appsv1.Deployment](w.ctx, w.client, "default", "web", sdk.DeleteOptions{}); err != nil {
			t.Fatal(err)
		}
		for _, account := range []string{
			"deployment-controller", "replicaset-controller", "endpoint-controller", "endpointslice-controller", "node-controller",
			"service-account-controller", "root-ca-cert-publisher", "generic-garbage-collector",
		} {
			w.within(5*time.Second, "a call by "+account, func() bool {
				_, ok := calls.seen.Load(account)
				return ok
			})
		}
	})
}
