package fleet

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	networkingv1 "k8s.io/api/networking/v1"

	"github.com/musterhq/muster/integration/bench/load"
	"github.com/musterhq/muster/internal/model/corefile"
	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/internal/security/pki"
	apiv1 "github.com/musterhq/muster/proto/muster/api/v1"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/exchange"
)

// Agents simulates the API clients of a fleet's agents. Each has its node's identity, a dedicated connection
// and the watches of a real agent, and reports its pods as RunPods does. Other objects are not decoded.
type Agents struct {
	// Servers are gRPC addresses.
	Servers []string
	// CA is the cluster's CA.
	CA *pki.CA
	// Errors counts the failed watches and pod updates. They are retried.
	Errors atomic.Int64
	// Report receives the first failure of a watch or a pod update. It is required.
	Report func(string)

	running sync.WaitGroup

	mu       sync.Mutex
	received map[string]time.Time // when the first agent received a change, by resource version
	lags     []time.Duration
}

// watches returns what package agent watches besides pods, in a cluster without NetworkPolicies and CSI drivers.
func watches(node string) []*apiv1.WatchRequest {
	return []*apiv1.WatchRequest{
		{Type: sdk.TypeNameOf[*corev1.Node](), OmitManagedFields: true},
		{Type: sdk.TypeNameOf[*corev1.Service]()},
		{Type: sdk.TypeNameOf[*discoveryv1.EndpointSlice]()},
		{Type: sdk.TypeNameOf[*networkingv1.NetworkPolicy]()},
		{Type: sdk.TypeNameOf[*networkingv1.ServiceCIDR]()},
		{Type: sdk.TypeNameOf[*corev1.ConfigMap](), Namespace: corefile.Namespace, FieldSelector: "metadata.name=" + corefile.Name},
		{Type: sdk.TypeNameOf[*corev1.PersistentVolume](), FieldSelector: volumebinding.HostField + "=" + node},
	}
}

// Connect starts the agent of node i, which runs until ctx ends. It returns when the agent has received all
// existing objects and has reported its pods as running.
func (a *Agents) Connect(ctx context.Context, i int) error {
	pair, err := a.CA.IssuePair(pki.NodeIdentity(name(i)), nil, 24*time.Hour)
	if err != nil {
		return err
	}
	client, err := sdk.Dial(sdk.Config{Servers: a.Servers, TLS: pair.PeerTLS(pki.IsServer, "h2"), UserAgent: "muster-agent"})
	if err != nil {
		return err
	}
	context.AfterFunc(ctx, func() { _ = client.Close() })
	for _, request := range watches(name(i)) {
		if err := a.keep(ctx, func(synced func()) error { return a.drain(ctx, client, request, synced) }); err != nil {
			return fmt.Errorf("watch %s as %s: %w", request.GetType(), name(i), err)
		}
	}
	return a.keep(ctx, func(synced func()) error { return runOwnPods(ctx, client, name(i), synced) })
}

// Wait waits until all watches have ended.
func (a *Agents) Wait() { a.running.Wait() }

// keep runs and restarts a watch in the background. It returns when the watch first calls synced, or fails.
func (a *Agents) keep(ctx context.Context, watch func(synced func()) error) error {
	first := make(chan error, 1)
	var once sync.Once
	report := func(err error) { once.Do(func() { first <- err }) }
	a.running.Go(func() {
		for {
			err := watch(func() { report(nil) })
			report(err)
			if load.Pause(ctx, time.Second) != nil {
				return
			}
			if a.Errors.Add(1) == 1 {
				a.Report(fmt.Sprint("agent error: ", err))
			}
		}
	})
	return <-first
}

// drain discards the events of a watch, and records in request where to resume.
func (a *Agents) drain(ctx context.Context, client *sdk.Client, request *apiv1.WatchRequest, synced func()) error {
	request.SendInitialEvents = request.ResourceVersion == ""
	stream, err := apiv1.NewObjectServiceClient(client.Conn()).Watch(ctx, request, grpc.ForceCodecV2(exchange.Codec()))
	for err == nil {
		var response *apiv1.WatchResponse
		response, err = stream.Recv()
		for _, e := range response.GetEvents() {
			if e.GetInitialEventsEnd() || request.ResourceVersion != "" {
				request.ResourceVersion = strings.Clone(e.GetResourceVersion())
				synced()
				if e.GetObject() != nil {
					a.recordLag(request.ResourceVersion)
				}
			}
		}
	}
	if status.Code(err) != codes.Unavailable {
		request.ResourceVersion = ""
	}
	return err
}

func (a *Agents) recordLag(resourceVersion string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.received == nil {
		a.received = map[string]time.Time{}
	}
	if a.received[resourceVersion].IsZero() {
		a.received[resourceVersion] = time.Now()
	}
	a.lags = append(a.lags, time.Since(a.received[resourceVersion]))
}

// Lags returns the delay of each delivery of a change, relative to its first delivery. It does not cover pods.
func (a *Agents) Lags() []time.Duration {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.Clone(a.lags)
}

func runOwnPods(ctx context.Context, client *sdk.Client, node string, synced func()) error {
	for e, err := range sdk.Watch[*corev1.Pod](ctx, client, sdk.WatchOptions{FieldSelector: "spec.nodeName=" + node, SendInitialEvents: true}).All() {
		if e.InitialEventsEnd {
			synced()
		}
		if (e.Type == sdk.Added || e.Type == sdk.Modified) && pending(e.Object) {
			err = runPod(ctx, client, e.Object)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
