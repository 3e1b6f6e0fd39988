// Package endpoints chooses the addresses and the TLS server name with which a kubeconfig reaches the servers:
// directly, through the local API proxy, or through a load balancer or tunnel.
package endpoints

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"maps"
	"net"
	"net/url"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/peer"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/grpccall"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/kubeconfig"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/memberaddr"
	"github.com/musterhq/muster/internal/security/pki"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
)

// Discover returns the members and the certificate of the responding server.
func Discover(ctx context.Context, cluster clusterv1.ClusterServiceClient) ([]*clusterv1.Member, *x509.Certificate, error) {
	ctx, cancel := context.WithTimeout(ctx, grpccall.Timeout)
	defer cancel()
	var server peer.Peer
	response, err := cluster.ListMembers(ctx, &clusterv1.ListMembersRequest{}, grpc.WaitForReady(true), grpc.Peer(&server))
	if err != nil {
		return nil, nil, grpccall.Wrap("list members", err)
	}
	info, ok := server.AuthInfo.(credentials.TLSInfo)
	if !ok || len(info.State.PeerCertificates) == 0 {
		return nil, nil, errors.New("the server presented no certificate")
	}
	return response.GetMembers(), info.State.PeerCertificates[0], nil
}

// Certificates returns the certificates of the servers that respond within a second. Each server may have
// different --tls-san names.
func Certificates(ctx context.Context, access kubeconfig.Access, addresses []string) []*x509.Certificate {
	return slices.Collect(maps.Values(Probe(ctx, access, addresses)))
}

// Probe is Certificates by address.
func Probe(ctx context.Context, access kubeconfig.Access, addresses []string) map[string]*x509.Certificate {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	dial := access.Dial
	if dial == nil {
		dial = func(ctx context.Context, address string) (net.Conn, error) {
			return (&net.Dialer{}).DialContext(ctx, "tcp", address)
		}
	}
	config := access.Client().TLS.Clone()
	config.ServerName = kubeconfig.AnyServer
	found := make([]*x509.Certificate, len(addresses))
	var asking sync.WaitGroup
	for i, address := range addresses {
		asking.Go(func() {
			conn, err := dial(ctx, address)
			if err != nil {
				return
			}
			defer conn.Close()
			server := tls.Client(conn, config)
			if server.HandshakeContext(ctx) == nil {
				found[i] = server.ConnectionState().PeerCertificates[0]
			}
		})
	}
	asking.Wait()
	byAddress := map[string]*x509.Certificate{}
	for i, certificate := range found {
		if certificate != nil {
			byAddress[addresses[i]] = certificate
		}
	}
	return byAddress
}

// HasLocalProxy reports whether this machine runs the cluster's local API proxy.
func HasLocalProxy(ctx context.Context, pair *pki.KeyPair) bool {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	conn, err := (&tls.Dialer{Config: pair.ClientTLS("")}).DialContext(ctx, "tcp", memberaddr.Join("127.0.0.1", memberaddr.LocalPort))
	if err != nil {
		return false
	}
	_ = conn.Close()
	return true
}

// APIAddresses returns the gRPC addresses that the members have announced.
func APIAddresses(members []*clusterv1.Member) []string {
	var out []string
	for _, m := range members {
		if m.GetApiAddress() != "" {
			out = append(out, m.GetApiAddress())
		}
	}
	return out
}

// IsDirect reports whether access connects to a server's own address.
func IsDirect(access kubeconfig.Access, members []*clusterv1.Member) bool {
	return slices.ContainsFunc(members, func(m *clusterv1.Member) bool { return slices.Contains(access.GRPC, m.GetApiAddress()) })
}

// Through returns access with an address that forwards to port 6443. It sets the TLS server name unless all
// certificates include that address.
func Through(access kubeconfig.Access, address string, certificates ...*x509.Certificate) kubeconfig.Access {
	host, port := Host(address), ""
	if u, err := url.Parse(address); err == nil {
		port = u.Port()
	}
	access.Server, access.ServerName = address, ""
	access.GRPC = []string{net.JoinHostPort(host, cmp.Or(port, "443"))}
	if slices.ContainsFunc(certificates, func(c *x509.Certificate) bool { return c.VerifyHostname(host) != nil }) {
		access.ServerName = kubeconfig.AnyServer
	}
	return access
}

// Host returns the host name in a URL, or "" if the URL is invalid.
func Host(address string) string {
	u, err := url.Parse(address)
	if err != nil {
		return ""
	}
	return u.Hostname()
}
