package endpoints

import (
	"crypto/tls"
	"slices"
	"testing"
	"time"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/kubeconfig"
	"github.com/musterhq/muster/internal/security/pki"
)

func TestThrough(t *testing.T) {
	ca, err := pki.NewCA("test")
	if err != nil {
		t.Fatal(err)
	}
	certPEM, keyPEM, err := ca.Issue(pki.AdminIdentity(), nil, time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	pair, err := pki.NewKeyPair(certPEM, keyPEM, ca.CertificatePEM())
	if err != nil {
		t.Fatal(err)
	}
	first := kubeconfig.Access{Cluster: "c", Server: "https://10.0.0.1:6443", GRPC: []string{"10.0.0.1:6442"}, KeyPair: pair}

	// Behind a balancer or a tunnel, there is one port for kubectl and muster.
	for address, want := range map[string][2]string{
		"https://localhost:7443":       {"localhost:7443", ""},
		"https://api.example.com":      {"api.example.com:443", "kubernetes"},
		"https://named.example.com:81": {"named.example.com:81", ""},
		"https://[2001:db8::1]:6443":   {"[2001:db8::1]:6443", "kubernetes"},
	} {
		certPEM, keyPEM, err := ca.Issue(pki.ServerIdentity("s1"), pki.ServerAddresses("named.example.com"), time.Hour)
		if err != nil {
			t.Fatal(err)
		}
		server, err := pki.NewKeyPair(certPEM, keyPEM, ca.CertificatePEM())
		if err != nil {
			t.Fatal(err)
		}
		if got := Through(first, address, server.Leaf()); got.Server != address || !slices.Equal(got.GRPC, want[:1]) || got.ServerName != want[1] {
			t.Errorf("%s: %+v", address, got)
		}
	}
	// A balancer leads to any of them, also to the one that was started without the name.
	lis, err := tls.Listen("tcp", "127.0.0.1:0", pair.ServerTLS(tls.RequestClientCert, "h2"))
	if err != nil {
		t.Fatal(err)
	}
	defer lis.Close()
	go func() {
		if conn, err := lis.Accept(); err == nil {
			_ = conn.(*tls.Conn).Handshake()
		}
	}()
	certPEM, keyPEM, err = ca.Issue(pki.ServerIdentity("s2"), pki.ServerAddresses(), time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	if err := pair.Replace(certPEM, keyPEM); err != nil {
		t.Fatal(err)
	}
	certificates := Certificates(t.Context(), first, []string{lis.Addr().String()})
	if len(certificates) != 1 || Through(first, "https://named.example.com", certificates...).ServerName != "kubernetes" {
		t.Errorf("the name counts though only some servers have it: %v", certificates)
	}
}
