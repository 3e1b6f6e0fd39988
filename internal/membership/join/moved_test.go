package join_test

import (
	"context"
	"crypto/tls"
	"net"
	"slices"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"

	"github.com/musterhq/muster/internal/membership/join"
	"github.com/musterhq/muster/internal/security/pki"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
)

type movedServer struct {
	clusterv1.UnimplementedClusterServiceServer
	clusterID string
}

func (s movedServer) ListMembers(context.Context, *clusterv1.ListMembersRequest) (*clusterv1.ListMembersResponse, error) {
	return &clusterv1.ListMembersResponse{ClusterId: s.clusterID, Members: []*clusterv1.Member{{ApiAddress: "10.0.0.11:6442"}}}, nil
}

func TestRelocatedTrustsOnlyServersOfTheCluster(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	own, err := pki.NewCA("c")
	check(err)
	foreign, err := pki.NewCA("c")
	check(err)
	pair, err := own.IssuePair(pki.NodeIdentity("n1"), nil, pki.CertificateLife)
	check(err)
	m := join.Membership{ClusterID: "c", APIAddresses: []string{"10.0.0.1:6442"}}
	for name, c := range map[string]struct {
		ca        *pki.CA
		identity  pki.Identity
		clusterID string
		want      string
	}{
		"the server":         {own, pki.ServerIdentity("s1"), "c", "10.0.0.11:6442"},
		"another node":       {own, pki.NodeIdentity("n2"), "c", "10.0.0.1:6442"},
		"another cluster":    {foreign, pki.ServerIdentity("s1"), "c", "10.0.0.1:6442"},
		"a restored cluster": {own, pki.ServerIdentity("s1"), "d", "10.0.0.1:6442"},
	} {
		serving, err := c.ca.IssuePair(c.identity, nil, pki.CertificateLife)
		check(err)
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		check(err)
		server := grpc.NewServer(grpc.Creds(credentials.NewTLS(serving.ServerTLS(tls.RequestClientCert, "h2"))))
		clusterv1.RegisterClusterServiceServer(server, movedServer{clusterID: c.clusterID})
		go func() { _ = server.Serve(listener) }()
		got, err := m.Relocated(t.Context(), listener.Addr().String(), pair, nil)
		server.Stop()
		if !slices.Equal(got.APIAddresses, []string{c.want}) || (err == nil) != (name == "the server") {
			t.Errorf("%s: %v, %v", name, got.APIAddresses, err)
		}
	}
}
