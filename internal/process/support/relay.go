package support

import (
	"context"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/musterhq/muster/internal/membership/join"
	"github.com/musterhq/muster/internal/security/pki"
	supportv1 "github.com/musterhq/muster/proto/muster/support/v1"
)

// The roles of members.
const (
	Server            = "server"
	Node              = "node"
	Scheduler         = "scheduler"
	ControllerManager = "controller-manager"
)

const (
	// ReportTimeout is how long a member may take to respond.
	ReportTimeout = 10 * time.Second
	// MaxReportBytes limits the size of a member's response.
	MaxReportBytes = 12 << 20 // bytes
)

// Caller requests reports from members. On a server, it implements RelayService.
type Caller struct {
	supportv1.UnimplementedRelayServiceServer
	// KeyPair is an administrator's or a server's.
	KeyPair *pki.KeyPair
	// Dial defaults to a direct connection.
	Dial join.Dialer
}

// Relay calls the member at its own address.
func (c *Caller) Relay(ctx context.Context, member *supportv1.RelayRequest) (*supportv1.RelayResponse, error) {
	verify := map[string]func(pki.Identity) error{
		Server: pki.IsServer, Node: pki.IsNode(member.GetName()),
		Scheduler: pki.IsUser(pki.UserScheduler), ControllerManager: pki.IsUser(pki.UserControllerManager),
	}[member.GetPart()]
	if verify == nil || member.GetAddress() == "" {
		return nil, status.Errorf(codes.InvalidArgument, "the address of %s %s is unknown", member.GetPart(), member.GetName())
	}
	conn, err := join.Connect(member.GetAddress(), c.KeyPair.PeerTLS(verify, "h2"), c.Dial)
	if err != nil {
		return nil, status.Error(codes.InvalidArgument, err.Error())
	}
	defer func() { _ = conn.Close() }()
	ctx, cancel := context.WithTimeout(ctx, ReportTimeout)
	defer cancel()
	report, err := supportv1.NewSupportServiceClient(conn).Report(ctx, &supportv1.ReportRequest{}, grpc.MaxCallRecvMsgSize(MaxReportBytes))
	if status.Code(err) == codes.Unimplemented { // passing it on would mean that this server cannot relay
		return nil, status.Error(codes.FailedPrecondition, "the member runs a version that keeps no log for support dumps: run `muster machine logs MACHINE`")
	}
	if err != nil {
		return nil, err
	}
	return &supportv1.RelayResponse{Report: report}, nil
}
