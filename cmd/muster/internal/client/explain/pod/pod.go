// Package pod queries the schedulers for why a pod does or does not fit on each node. It implements
// `muster explain pod`.
package pod

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	coordinationv1 "k8s.io/api/coordination/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/endpoints"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/grpccall"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/kubeconfig"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/leaseholder"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/memberaddr"
	"github.com/musterhq/muster/cmd/muster/internal/client/cluster/memberclient"
	"github.com/musterhq/muster/internal/membership/join"
	"github.com/musterhq/muster/internal/security/pki"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
	schedulerv1 "github.com/musterhq/muster/proto/muster/scheduler/v1"
	viewv1 "github.com/musterhq/muster/proto/muster/view/v1"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/services/scheduler"
)

// explainTimeout limits each request.
const explainTimeout = 3 * time.Second

// Explain queries the schedulers, which accept only client certificates. For a user who has a token or cannot reach their
// port, a server relays the request, and returns only the first 100 nodes.
func Explain(ctx context.Context, access kubeconfig.Access, client *sdk.Client, request *schedulerv1.ExplainRequest) (*schedulerv1.ExplainResponse, error) {
	request.Namespace = cmp.Or(request.GetNamespace(), access.Namespace)
	if access.KeyPair == nil {
		return throughServer(ctx, client, request)
	}
	response, err := fromSchedulers(ctx, access, client, request)
	if err == nil {
		return response, nil
	}
	if relayed, relayErr := throughServer(ctx, client, request); relayErr == nil {
		return relayed, nil
	}
	return nil, err
}

func throughServer(ctx context.Context, client *sdk.Client, r *schedulerv1.ExplainRequest) (*schedulerv1.ExplainResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, grpccall.Timeout)
	defer cancel()
	request := &viewv1.ExplainPodRequest{Namespace: r.GetNamespace(), Name: r.GetName()}
	response, err := viewv1.NewControlPlaneServiceClient(client.Conn()).ExplainPod(ctx, request)
	if err != nil {
		return nil, grpccall.Wrap("explain", err)
	}
	return response.GetExplanation(), nil
}

// fromSchedulers prefers the leader's response, which is the most accurate.
func fromSchedulers(
	ctx context.Context, access kubeconfig.Access, client *sdk.Client, request *schedulerv1.ExplainRequest,
) (*schedulerv1.ExplainResponse, error) {
	var best *schedulerv1.ExplainResponse
	var last error
	for _, s := range schedulers(ctx, access, client) {
		response, err := s.explain(ctx, access, request)
		switch {
		case err == nil && response.GetLeading():
			return response, nil
		case err == nil:
			best = response
		case status.Code(err) == codes.NotFound && last == nil, status.Code(err) != codes.Unavailable:
			last = grpccall.Wrap("explain", err)
		case last == nil:
			last = fmt.Errorf("explain: scheduler at %s: %s", s.address, status.Convert(err).Message())
		}
	}
	if best != nil {
		return best, nil
	}
	return nil, last
}

// schedulerEndpoint is a possible address of a scheduler, with the identity to expect there.
type schedulerEndpoint struct {
	address string
	check   func(pki.Identity) error
}

// schedulers returns the standalone scheduler that holds the Lease, if any, followed by the servers'
// schedulers.
func schedulers(ctx context.Context, access kubeconfig.Access, client *sdk.Client) []schedulerEndpoint {
	var out []schedulerEndpoint
	ctx, cancel := context.WithTimeout(ctx, explainTimeout)
	defer cancel()
	// If the Lease is unavailable, the servers can still be queried.
	lease, err := sdk.Get[*coordinationv1.Lease](ctx, client, metav1.NamespaceSystem, scheduler.LeaseName)
	if err == nil && lease.Spec.HolderIdentity != nil {
		if address := leaseholder.Address(*lease.Spec.HolderIdentity); address != "" {
			out = append(out, schedulerEndpoint{address: address, check: pki.IsUser(pki.UserScheduler)})
		}
	}
	servers := access.GRPC
	// The kubeconfig may point to a load balancer or a tunnel, so prefer the members' own addresses.
	if members, err := memberclient.List(ctx, clusterv1.NewClusterServiceClient(client.Conn()), false); err == nil {
		servers = endpoints.APIAddresses(members.GetMembers())
	}
	for _, address := range servers {
		if host, _, err := net.SplitHostPort(address); err == nil {
			out = append(out, schedulerEndpoint{address: memberaddr.Join(host, memberaddr.SchedulerPort), check: pki.IsServer})
		}
	}
	return out
}

func (s schedulerEndpoint) explain(ctx context.Context, access kubeconfig.Access, request *schedulerv1.ExplainRequest) (*schedulerv1.ExplainResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, explainTimeout)
	defer cancel()
	conn, err := join.Connect(s.address, access.KeyPair.PeerTLS(s.check, "h2"), access.Dial)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	return schedulerv1.NewSchedulerServiceClient(conn).Explain(ctx, request)
}
