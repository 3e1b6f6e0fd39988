package join

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"regexp"
	"strings"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/status"

	"github.com/musterhq/muster/internal/model/clusternetwork"
	"github.com/musterhq/muster/internal/model/level"
	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/internal/security/pki"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
)

const (
	// attemptTimeout bounds a request to one server. retryDelay is the time between rounds.
	attemptTimeout = 5 * time.Second
	retryDelay     = 500 * time.Millisecond
	// maxMessage is the largest response, and matches the servers' limit.
	maxMessage = 64 << 20
	// warnInterval is how often the reason for waiting is logged.
	warnInterval = 10 * time.Second
)

// Dialer replaces the network, in tests.
type Dialer func(ctx context.Context, address string) (net.Conn, error)

// Request describes the machine that joins.
type Request struct {
	Token Token
	Role  clusterv1.CertificateRole
	Name  string
	// Addresses are the SANs that the certificate needs.
	Addresses []string
	// Previous is the identity of a node that rejoins; nil for a new machine.
	Previous *Previous
	// Logger, if set, logs why no server has responded yet.
	Logger *slog.Logger
}

// Granted is the result of a successful join.
type Granted struct {
	Membership Membership
	KeyPair    *pki.KeyPair
	// Authority and ServiceAccountKeyPEM are for servers only.
	Authority            *pki.CA
	ServiceAccountKeyPEM []byte
}

// RefusedError is a server's permanent rejection of a join.
type RefusedError struct {
	Server  string
	Code    codes.Code
	Message string
}

func (e *RefusedError) Error() string { return fmt.Sprintf("join through %s: %s", e.Server, e.Message) }

// Join exchanges the token for an identity. It retries the token's servers until ctx ends or a server rejects
// the token.
func Join(ctx context.Context, r Request) (*Granted, error) {
	keyPEM, csr, err := pki.NewRequest()
	if err != nil {
		return nil, err
	}
	message := &clusterv1.JoinRequest{Secret: r.Token.Proof(), Role: r.Role, Name: r.Name, CsrDer: csr, Addresses: r.Addresses, Level: level.Max}
	if r.Previous != nil {
		if message.Proof, err = r.Previous.prove(csr); err != nil {
			return nil, err
		}
	}
	var warned time.Time
	servers := r.Token.Candidates()
	for {
		var last error
		clockErrors := 0
		for _, address := range servers {
			response, err := requestJoin(ctx, address, r, message)
			if err == nil {
				return granted(r, keyPEM, response)
			}
			if errors.Is(err, pki.ErrForeignCluster) {
				return nil, fmt.Errorf("join through %s: %w: create a token on a server of the cluster that you want to join (`muster token create`), or correct the address", address, pki.ErrForeignCluster)
			}
			if isPermanent(err) {
				return nil, &RefusedError{Server: address, Code: status.Code(err), Message: status.Convert(err).Message()}
			}
			if ctx.Err() == nil || last == nil {
				last = err
			}
			if strings.Contains(err.Error(), "certificate has expired or is not yet valid") {
				clockErrors++
			}
		}
		if clockErrors == len(servers) {
			return nil, fmt.Errorf("join: no server's certificate is valid according to this machine's clock: correct the clock here or on the servers: %s", reason(last))
		}
		if r.Logger != nil && ctx.Err() == nil && time.Since(warned) >= warnInterval {
			warned = time.Now()
			r.Logger.Warn("no server in the join token has responded yet; retrying", "servers", servers, "cause", reason(last))
		}
		if !wait.Sleep(ctx, retryDelay) {
			return nil, fmt.Errorf("join: none of the token's servers responded (%s): check that they are running and that this machine can reach their port: %s",
				strings.Join(servers, ", "), reason(last))
		}
	}
}

// dialing matches the text that gRPC wraps around a dial error.
var dialing = regexp.MustCompile(`(?:latest balancer error: )?connection error: desc = "(?:transport: )?(?:Error while dialing: )?(.*)"$`)

// reason explains why a server did not respond, without gRPC's jargon.
func reason(err error) string {
	if status.Code(err) == codes.DeadlineExceeded {
		return fmt.Sprintf("no response within %v", attemptTimeout)
	}
	return dialing.ReplaceAllString(status.Convert(err).Message(), "$1")
}

// isPermanent reports whether retrying is pointless.
func isPermanent(err error) bool {
	switch status.Code(err) {
	case codes.PermissionDenied, codes.InvalidArgument, codes.AlreadyExists, codes.Unimplemented, codes.Unauthenticated:
		return true
	}
	return false
}

// requestJoin calls one server. It returns pki.ErrForeignCluster if the server's CA does not match the token.
func requestJoin(ctx context.Context, address string, r Request, message *clusterv1.JoinRequest) (*clusterv1.JoinResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	// gRPC preserves only the text of a handshake error, so record the cause during the handshake.
	var foreign atomic.Bool
	config := pki.PinnedTLS(r.Token.Pin, "h2")
	verify := config.VerifyConnection
	config.VerifyConnection = func(state tls.ConnectionState) error {
		err := verify(state)
		foreign.Store(errors.Is(err, pki.ErrForeignCluster))
		return err
	}
	conn, err := Connect(address, config, nil)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	response, err := clusterv1.NewClusterServiceClient(conn).Join(ctx, message)
	if err != nil && foreign.Load() {
		return nil, pki.ErrForeignCluster
	}
	return response, err
}

// Connect creates a gRPC connection to one server.
func Connect(address string, config *tls.Config, dial Dialer) (*grpc.ClientConn, error) {
	options := []grpc.DialOption{
		grpc.WithTransportCredentials(credentials.NewTLS(config)),
		// gRPC's default limit of 4 MiB is less than what servers send.
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(maxMessage)),
		grpc.WithNoProxy(), // The machine's HTTP proxy is for Internet traffic.
	}
	if dial != nil {
		options = append(options, grpc.WithContextDialer(dial))
	}
	conn, err := grpc.NewClient("passthrough:///"+address, options...)
	if err != nil {
		return nil, fmt.Errorf("connect to %s: %w", address, err)
	}
	return conn, nil
}

func granted(r Request, keyPEM []byte, response *clusterv1.JoinResponse) (*Granted, error) {
	if err := pki.CheckPin(response.GetCaPem(), r.Token.Pin); err != nil {
		return nil, fmt.Errorf("join: %w", err)
	}
	pair, err := pki.NewKeyPair(response.GetCertificatePem(), keyPEM, response.GetCaPem())
	if err != nil {
		return nil, fmt.Errorf("join: %w", err)
	}
	plan, err := clusternetwork.FromMessage(response.GetNetworking())
	if err != nil {
		return nil, fmt.Errorf("join: %w", err)
	}
	traffic, err := clusternetwork.TrafficFrom(response.GetTraffic())
	if err != nil {
		return nil, fmt.Errorf("join: %w", err)
	}
	out := &Granted{
		KeyPair: pair,
		Membership: Membership{
			Name: r.Name, ClusterID: response.GetClusterId(), Epoch: response.GetEpoch(), GossipKey: response.GetGossipKey(),
			GossipAddresses: response.GetGossipAddresses(), APIAddresses: response.GetApiAddresses(),
			Networking: plan, Traffic: traffic, RestoredFrom: response.GetRestoredFrom(),
		},
		ServiceAccountKeyPEM: response.GetServiceAccountKeyPem(),
	}
	if len(response.GetCaKeyPem()) > 0 {
		if out.Authority, err = pki.ParseCA(response.GetCaPem(), response.GetCaKeyPem()); err != nil {
			return nil, fmt.Errorf("join: %w", err)
		}
	}
	return out, nil
}
