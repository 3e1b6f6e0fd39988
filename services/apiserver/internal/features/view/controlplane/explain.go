package controlplane

import (
	"context"
	"net"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/membership/join"
	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/internal/security/podexplanation"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
	schedulerv1 "github.com/musterhq/muster/proto/muster/scheduler/v1"
	viewv1 "github.com/musterhq/muster/proto/muster/view/v1"
	"github.com/musterhq/muster/services/apiserver/internal/auth"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

const (
	schedulerPort  = "6445"
	schedulerLease = "kube-scheduler"
	// explainTimeout limits the request to each scheduler.
	explainTimeout = 3 * time.Second
	// maxVerdicts limits the nodes in a response.
	maxVerdicts = 100
)

// ExplainPod implements ControlPlaneService.
func (s *Service) ExplainPod(ctx context.Context, r *viewv1.ExplainPodRequest) (*viewv1.ExplainPodResponse, error) {
	request := &schedulerv1.ExplainRequest{Namespace: r.GetNamespace(), Name: r.GetName()}
	e, err := podexplanation.ForUser(request, func(verb, resource, namespace, name string) error {
		return s.authorize(ctx, auth.Request{Verb: verb, Resource: corev1.Resource(resource), Namespace: namespace, Name: name})
	}, func() (*schedulerv1.ExplainResponse, error) { return s.explain(ctx, request) })
	if err != nil {
		return nil, err
	}
	if len(e.GetNodes()) > maxVerdicts {
		// Keep the pod's node, even if it is no longer among the best.
		if i := slices.IndexFunc(e.GetNodes(), func(v *schedulerv1.NodeVerdict) bool { return v.GetNode() == e.GetNodeName() }); i >= maxVerdicts {
			e.Nodes[maxVerdicts-1] = e.GetNodes()[i]
		}
		e.Nodes = e.GetNodes()[:maxVerdicts]
	}
	return &viewv1.ExplainPodResponse{Explanation: e}, nil
}

// scheduler is a possible address of a scheduler, with the identity to expect there.
type scheduler struct {
	address string
	check   func(pki.Identity) error
}

// explain returns the response of the first scheduler that is available.
func (s *Service) explain(ctx context.Context, r *schedulerv1.ExplainRequest) (*schedulerv1.ExplainResponse, error) {
	members, err := s.Cluster.ListMembers(ctx, &clusterv1.ListMembersRequest{})
	if err != nil {
		return nil, err
	}
	for _, candidate := range schedulers(s.Store.View(), members.GetMembers()) {
		response, err := s.query(ctx, candidate, r)
		if code := status.Code(err); code != codes.Unavailable && code != codes.DeadlineExceeded {
			return response, err
		}
	}
	return nil, status.Error(codes.Unavailable, "no scheduler is responding")
}

// schedulers returns the holder of the schedulers' Lease first, because its response is the most accurate.
func schedulers(view state.View, members []*clusterv1.Member) (out []scheduler) {
	var lease coordinationv1.Lease
	var holder string
	key := state.Key{Resource: "leases.coordination.k8s.io", Namespace: metav1.NamespaceSystem, Name: schedulerLease}
	if read(view, key, &lease) && lease.Spec.HolderIdentity != nil {
		holder = *lease.Spec.HolderIdentity
	}
	// A standalone scheduler's identity is name@host:port.
	if _, address, ok := strings.Cut(holder, "@"); ok {
		out = append(out, scheduler{address, pki.IsUser(pki.UserScheduler)})
	}
	for _, m := range members {
		host, _, err := net.SplitHostPort(m.GetApiAddress())
		if err != nil {
			continue
		}
		at := len(out)
		if m.GetId() == holder {
			at = 0
		}
		out = slices.Insert(out, at, scheduler{net.JoinHostPort(host, schedulerPort), pki.IsServer})
	}
	return out
}

func (s *Service) query(ctx context.Context, to scheduler, r *schedulerv1.ExplainRequest) (*schedulerv1.ExplainResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, explainTimeout)
	defer cancel()
	conn, err := join.Connect(to.address, s.KeyPair.PeerTLS(to.check, "h2"), s.Dial)
	if err != nil {
		return nil, status.Error(codes.Unavailable, err.Error())
	}
	defer conn.Close()
	return schedulerv1.NewSchedulerServiceClient(conn).Explain(ctx, r)
}
