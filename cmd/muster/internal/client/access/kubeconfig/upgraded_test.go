package kubeconfig_test

import (
	"context"
	"crypto/tls"
	"net"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/health"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/kubeconfig"
	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/internal/testing/poll"
	credentialv1 "github.com/musterhq/muster/proto/muster/credential/v1"
	"github.com/musterhq/muster/sdk"
)

type listing struct {
	credentialv1.UnimplementedCredentialServiceServer
}

func (listing) ListTokens(context.Context, *credentialv1.ListTokensRequest) (*credentialv1.ListTokensResponse, error) {
	return &credentialv1.ListTokensResponse{}, nil
}

func TestACallFindsTheServerThatIsUpgraded(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	ca, err := pki.NewCA("test")
	check(err)
	own, err := ca.IssuePair(pki.ServerIdentity("s"), []string{"127.0.0.1"}, time.Hour)
	check(err)
	admin, err := ca.IssuePair(pki.AdminIdentity(), nil, time.Hour)
	check(err)
	serve := func(upgraded bool) string {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		check(err)
		server := grpc.NewServer(grpc.Creds(credentials.NewTLS(own.ServerTLS(tls.VerifyClientCertIfGiven, "h2"))))
		healthv1.RegisterHealthServer(server, health.NewServer())
		if upgraded {
			credentialv1.RegisterCredentialServiceServer(server, listing{})
		}
		go func() { _ = server.Serve(listener) }()
		t.Cleanup(server.Stop)
		return listener.Addr().String()
	}
	servers := []string{serve(false), serve(false), serve(true)}
	first, err := sdk.Dial(kubeconfig.Access{GRPC: servers[:1], KeyPair: admin}.Client())
	check(err)
	defer first.Close()
	ctx, cancel := context.WithTimeout(t.Context(), poll.Limit)
	defer cancel()
	list := func(client *sdk.Client) error {
		_, err := credentialv1.NewCredentialServiceClient(client.Conn()).ListTokens(ctx, &credentialv1.ListTokensRequest{})
		return err
	}
	check(kubeconfig.Access{GRPC: servers, KeyPair: admin}.CallUpgraded(first, list))
	if err := (kubeconfig.Access{GRPC: servers[:2], KeyPair: admin}).CallUpgraded(first, list); err == nil || !strings.Contains(err.Error(), "upgrade it first") {
		t.Errorf("where none is upgraded: %v", err)
	}
}
