package replica

import (
	"context"
	"errors"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/encoding"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/status"

	"github.com/musterhq/muster/internal/process/panics"
	"github.com/musterhq/muster/proto/inplace"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
	encryptionv1 "github.com/musterhq/muster/proto/muster/encryption/v1"
)

// service implements ReplicaService for the other members. The TLS handshake has already restricted callers
// to servers of this cluster.
type service struct {
	clusterv1.UnimplementedReplicaServiceServer
	replica *Replica
}

// newMessageCodec returns the codec for calls between members. It decodes proposals without copying them.
func newMessageCodec() encoding.CodecV2 {
	return inplace.Codec((*clusterv1.ForwardRequest)(nil), (*clusterv1.ForwardResponse)(nil))
}

func (r *Replica) newServer() *grpc.Server {
	server := grpc.NewServer(
		grpc.ChainUnaryInterceptor(panics.Unary(r.config.Logger)),
		grpc.ChainStreamInterceptor(panics.Stream(r.config.Logger)),
		grpc.MaxRecvMsgSize(maxMessageSize),
		grpc.MaxSendMsgSize(maxMessageSize),
		grpc.ForceServerCodecV2(newMessageCodec()),
		grpc.InitialWindowSize(windowSize),
		grpc.InitialConnWindowSize(windowSize),
		grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: 5 * time.Second, PermitWithoutStream: true}),
		grpc.KeepaliveParams(keepalive.ServerParameters{Time: 10 * time.Second, Timeout: 3 * time.Second}),
	)
	clusterv1.RegisterReplicaServiceServer(server, service{replica: r})
	encryptionv1.RegisterDiskServiceServer(server, diskService{replica: r})
	if a := r.fsm.attachment.Load(); a != nil {
		(*a).Register(server)
	}
	for _, register := range r.peerServices {
		register(server)
	}
	return server
}

// AddMember adds a member.
func (s service) AddMember(ctx context.Context, req *clusterv1.AddMemberRequest) (*clusterv1.AddMemberResponse, error) {
	if err := s.replica.addMember(ctx, req); err != nil {
		return nil, asStatus(err)
	}
	return &clusterv1.AddMemberResponse{}, nil
}

// HandOver transfers leadership to another member.
func (s service) HandOver(ctx context.Context, req *clusterv1.HandOverRequest) (*clusterv1.HandOverResponse, error) {
	if err := s.replica.transferLeadership(ctx, req.GetId()); err != nil {
		return nil, asStatus(err)
	}
	return &clusterv1.HandOverResponse{}, nil
}

// RaiseLevel raises the feature level.
func (s service) RaiseLevel(ctx context.Context, req *clusterv1.RaiseLevelRequest) (*clusterv1.RaiseLevelResponse, error) {
	level, err := s.replica.raiseLevel(ctx, req.GetLevel())
	if err != nil {
		return nil, asStatus(err)
	}
	return &clusterv1.RaiseLevelResponse{Level: level}, nil
}

// Status returns this member's progress.
func (s service) Status(_ context.Context, request *clusterv1.StatusRequest) (*clusterv1.StatusResponse, error) {
	return s.replica.status(request), nil
}

// RemoveMember removes a member.
func (s service) RemoveMember(ctx context.Context, req *clusterv1.RemoveMemberRequest) (*clusterv1.RemoveMemberResponse, error) {
	if err := s.replica.removeServer(ctx, req.GetId()); err != nil {
		return nil, asStatus(err)
	}
	return &clusterv1.RemoveMemberResponse{}, nil
}

// asStatus maps an error to a gRPC status whose code shows whether the request certainly had no effect.
func asStatus(err error) error {
	switch {
	case errors.Is(err, errNotLeader):
		return status.Error(codes.Unavailable, err.Error())
	case errors.Is(err, errRejected), errors.Is(err, ErrDiskFull):
		return status.Error(codes.FailedPrecondition, err.Error())
	case errors.Is(err, errMalformed):
		return status.Error(codes.InvalidArgument, err.Error())
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled):
		return status.FromContextError(err).Err()
	}
	return status.Error(codes.Aborted, err.Error())
}
