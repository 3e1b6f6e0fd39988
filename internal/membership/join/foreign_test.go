package join_test

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"

	"github.com/musterhq/muster/internal/membership/join"
	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/internal/testing/poll"
)

func TestJoinRejectsAForeignCluster(t *testing.T) {
	own := succeeded(pki.NewCA("own"))
	foreign := succeeded(pki.NewCA("foreign"))
	serving := succeeded(foreign.IssuePair(pki.ServerIdentity("s1"), nil, pki.CertificateLife))
	listener := succeeded(net.Listen("tcp", "127.0.0.1:0"))
	server := grpc.NewServer(grpc.Creds(credentials.NewTLS(serving.ServerTLS(tls.RequestClientCert, "h2"))))
	go func() { _ = server.Serve(listener) }()
	defer server.Stop()

	ctx, cancel := context.WithTimeout(t.Context(), poll.Limit)
	defer cancel()
	token := join.Token{Addresses: []string{listener.Addr().String()}, Pin: own.Pin(), ID: "id", Secret: "s"}
	_, err := join.Join(ctx, join.Request{Token: token, Name: "n1"})
	if !errors.Is(err, pki.ErrForeignCluster) {
		t.Errorf("got %v", err)
	}
}
