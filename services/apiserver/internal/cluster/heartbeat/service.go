// Package heartbeat keeps the Leases of the scheduler and the controller manager valid without writing each renewal.
// See DESIGN.md.
package heartbeat

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	coordinationv1 "k8s.io/api/coordination/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	leasev1 "github.com/musterhq/muster/proto/muster/lease/v1"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// Replica is the part of the replicated store that Service needs. Its methods do not block.
type Replica interface {
	// Store returns the local member's state.
	Store() *state.Store
	// Peers returns a connection to each other member, by ID.
	Peers() (map[string]grpc.ClientConnInterface, error)
}

// Config is what New needs.
type Config struct {
	// Name of this server.
	Name    string
	Replica Replica
	Objects *objects.Service
	Logger  *slog.Logger
}

// Service receives heartbeats, and releases a Lease whose heartbeats have ended.
type Service struct {
	leasev1.UnimplementedLeaseServiceServer
	leasev1.UnimplementedPeerServiceServer

	config Config
	timers map[string]*timer // by the Lease's name
}

// New returns a Service; Run runs it.
func New(config Config) *Service {
	return &Service{config: config, timers: map[string]*timer{"kube-scheduler": {}, "kube-controller-manager": {}}}
}

// Heartbeat implements LeaseService.
func (s *Service) Heartbeat(ctx context.Context, request *leasev1.HeartbeatRequest) (*leasev1.HeartbeatResponse, error) {
	timer, seconds := s.timers[request.GetName()], request.GetTimeoutSeconds()
	if timer == nil || seconds <= 0 || seconds > int32(renewInterval/time.Second) {
		return nil, status.Errorf(codes.InvalidArgument, "Lease %.63q cannot have heartbeats with a timeout of %d s", request.GetName(), seconds)
	}
	stored, err := s.confirm(ctx, request, timer)
	if err != nil {
		return nil, status.Errorf(codes.Aborted, "heartbeat of Lease %s: %v", request.GetName(), err)
	}
	return &leasev1.HeartbeatResponse{Lease: stored.Protobuf()}, nil
}

// confirm returns the stored Lease once every server has recorded the heartbeat and the Lease has a long duration.
func (s *Service) confirm(ctx context.Context, request *leasev1.HeartbeatRequest, timer *timer) (objects.Stored, error) {
	target := s.target(request.GetName())
	stored, err := s.config.Objects.Get(ctx, target, "")
	if err != nil {
		return stored, err
	}
	if stored.ResourceVersion() != request.GetResourceVersion() {
		return stored, errChanged
	}
	if err := s.broadcast(ctx, target.Name, stored.Revision); err != nil {
		return stored, err
	}
	lease, err := decode(stored)
	if err != nil {
		return stored, err
	}
	timeout := time.Duration(request.GetTimeoutSeconds()) * time.Second
	if timeoutOf(lease) == timeout && isRecent(lease) && timer.age(stored.Revision) < renewInterval {
		return stored, nil
	}
	extend(lease, request.GetTimeoutSeconds())
	return s.config.Objects.Update(ctx, target, lease, false)
}

// broadcast has every server record a heartbeat.
func (s *Service) broadcast(ctx context.Context, name string, revision uint64) error {
	peers, err := s.config.Replica.Peers()
	if err != nil {
		return err
	}
	if err := s.timers[name].record(revision); err != nil {
		return err
	}
	request := &leasev1.RecordRequest{Name: name, Revision: revision, Members: s.members(peers)}
	group, ctx := errgroup.WithContext(ctx)
	for _, conn := range peers {
		group.Go(func() error {
			_, err := leasev1.NewPeerServiceClient(conn).Record(ctx, request, grpc.WaitForReady(false))
			return err
		})
	}
	return group.Wait()
}

// Record implements PeerService.
func (s *Service) Record(_ context.Context, request *leasev1.RecordRequest) (*leasev1.RecordResponse, error) {
	timer := s.timers[request.GetName()]
	if timer == nil {
		return nil, status.Errorf(codes.InvalidArgument, "Lease %.63q cannot have heartbeats", request.GetName())
	}
	peers, err := s.config.Replica.Peers()
	if err != nil || !slices.Equal(s.members(peers), request.GetMembers()) {
		return nil, status.Errorf(codes.Aborted, "server %s knows other members", s.config.Name)
	}
	if err := timer.record(request.GetRevision()); err != nil {
		return nil, status.Error(codes.Aborted, err.Error())
	}
	return &leasev1.RecordResponse{}, nil
}

// members returns the sorted IDs of this server and its peers.
func (s *Service) members(peers map[string]grpc.ClientConnInterface) []string {
	ids := slices.AppendSeq([]string{s.config.Name}, maps.Keys(peers))
	slices.Sort(ids)
	return ids
}

func (s *Service) target(name string) objects.Target {
	kind, _ := s.config.Objects.Kinds().Of(&coordinationv1.Lease{}) // Leases are built in.
	return objects.Target{Kind: kind, Namespace: metav1.NamespaceSystem, Name: name}
}
