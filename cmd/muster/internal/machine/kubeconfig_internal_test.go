package machine

import (
	"crypto/tls"
	"crypto/x509"
	"path/filepath"
	"reflect"
	"slices"
	"testing"
	"time"

	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/endpoints"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/kubeconfig"
	"github.com/musterhq/muster/internal/security/pki"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
)

func adminPair(t *testing.T) *pki.KeyPair {
	t.Helper()
	ca, err := pki.NewCA("test")
	if err != nil {
		t.Fatal(err)
	}
	pair, err := ca.IssuePair(pki.AdminIdentity(), nil, time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	return pair
}

func TestOnlyCertificatesComeFromAMachine(t *testing.T) {
	pair, otherCA := adminPair(t), adminPair(t).CAPEM()
	parse := func(ca []byte) (kubeconfig.Access, error) {
		user := &clientcmdapi.AuthInfo{
			ClientCertificateData: pair.CertificatePEM(), ClientKeyData: pair.KeyPEM(),
			TokenFile: "token", Exec: &clientcmdapi.ExecConfig{Command: "false"},
		}
		content, err := clientcmd.Write(clientcmdapi.Config{
			CurrentContext: "c",
			Contexts:       map[string]*clientcmdapi.Context{"c": {Cluster: "c", AuthInfo: "u"}},
			Clusters:       map[string]*clientcmdapi.Cluster{"c": {CertificateAuthorityData: ca, ProxyURL: "http://proxy.invalid"}},
			AuthInfos:      map[string]*clientcmdapi.AuthInfo{"u": user},
		})
		if err != nil {
			t.Fatal(err)
		}
		return parseCredentials(content)
	}
	access, err := parse(pair.CAPEM())
	if err != nil || !reflect.DeepEqual(access, kubeconfig.Access{Cluster: "c", KeyPair: access.KeyPair}) {
		t.Errorf("got %+v, %v", access, err)
	}
	for _, ca := range [][]byte{otherCA, slices.Concat(pair.CAPEM(), otherCA)} {
		if _, err := parse(ca); err == nil {
			t.Error("another cluster's CA is accepted")
		}
	}
}

func TestRemoteAddresses(t *testing.T) {
	got := remoteAddresses([]string{"localhost:7443", "127.0.0.1:6440", "10.0.0.1:6443", "10.0.0.1:6442", "api.example.com:443"})
	if !slices.Equal(got, []string{"10.0.0.1:6442", "10.0.0.1:6443", "api.example.com:443"}) {
		t.Errorf("got %v", got)
	}
}

func TestOtherCAIsNoticed(t *testing.T) {
	own := adminPair(t)
	for peer, want := range map[*pki.KeyPair]bool{own: false, adminPair(t): true} {
		config := kubeconfig.Access{KeyPair: own}.Client()
		sawOtherCA := watchCA(&config)
		err := config.TLS.VerifyConnection(tls.ConnectionState{PeerCertificates: []*x509.Certificate{peer.Leaf()}})
		if err == nil || sawOtherCA() != want { // Neither peer is a server.
			t.Errorf("got %t with the error %v, want %t with an error", sawOtherCA(), err, want)
		}
	}
}

func TestInitKeepsALoadBalancer(t *testing.T) {
	direct := kubeconfig.Access{Cluster: "c", Server: "https://10.0.0.1:6443", GRPC: []string{"10.0.0.1:6443"}, KeyPair: adminPair(t)}
	members := []*clusterv1.Member{{Id: "first", ApiAddress: "10.0.0.1:6442", RestAddress: "10.0.0.1:6443"}}
	for address, want := range map[string]bool{"api.example.com:6443": true, "10.0.0.1:6443": false, "localhost:7443": false} {
		path := filepath.Join(t.TempDir(), "config")
		if err := kubeconfig.Write(path, endpoints.Through(direct, "https://"+address)); err != nil {
			t.Fatal(err)
		}
		got, kept := withOwnAddress(path, direct, members)
		if kept != want || (kept && !slices.Equal(got.GRPC, []string{address})) {
			t.Errorf("%s: got %s and %v", address, got.Server, got.GRPC)
		}
	}
}
