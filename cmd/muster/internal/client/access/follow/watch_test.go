package follow_test

import (
	"context"
	"crypto/tls"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/follow"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/kubeconfig"
	"github.com/musterhq/muster/internal/security/pki"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
	credentialv1 "github.com/musterhq/muster/proto/muster/credential/v1"
	rotationv1 "github.com/musterhq/muster/proto/muster/rotation/v1"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// cluster has two servers on the loopback interface, and a kubeconfig that knows the first.
type cluster struct {
	clusterv1.UnimplementedClusterServiceServer
	credentialv1.UnimplementedCredentialServiceServer
	rotationv1.UnimplementedRotationServiceServer
	// signer differs from ca during a rotation.
	ca, signer *pki.CA
	members    []*clusterv1.Member
	servers    []*grpc.Server
	path       string
}

func newCluster(t *testing.T, user pki.Identity, life time.Duration, rotating bool) *cluster {
	c := &cluster{ca: must(pki.NewCA("test")), path: filepath.Join(t.TempDir(), "config")}
	c.signer = c.ca
	if rotating {
		c.signer = must(pki.NewCA("test"))
	}
	var listeners []net.Listener
	for _, name := range []string{"a", "b"} {
		listener := must(net.Listen("tcp", "127.0.0.1:0"))
		address := listener.Addr().String()
		listeners = append(listeners, listener)
		c.members = append(c.members, &clusterv1.Member{Id: name, ApiAddress: address, RestAddress: address, Leader: name == "b"})
	}
	for i, m := range c.members {
		pair := must(c.ca.IssuePair(pki.ServerIdentity(m.GetId()), []string{"127.0.0.1"}, time.Hour))
		server := grpc.NewServer(grpc.Creds(credentials.NewTLS(pair.ServerTLS(tls.RequestClientCert, "h2"))))
		clusterv1.RegisterClusterServiceServer(server, c)
		credentialv1.RegisterCredentialServiceServer(server, c)
		rotationv1.RegisterRotationServiceServer(server, c)
		go func() { _ = server.Serve(listeners[i]) }()
		t.Cleanup(server.Stop)
		c.servers = append(c.servers, server)
	}
	first := c.members[0].GetApiAddress()
	must(kubeconfig.Merge(c.path, kubeconfig.Access{Cluster: "test", Server: "https://" + first, GRPC: []string{first}, KeyPair: must(c.ca.IssuePair(user, nil, life))}))
	return c
}

func (c *cluster) trusted() pki.Bundle { return c.ca.Bundle().With(c.signer.Bundle()) }

func (c *cluster) ListMembers(context.Context, *clusterv1.ListMembersRequest) (*clusterv1.ListMembersResponse, error) {
	list := &clusterv1.ListMembersResponse{Members: c.members, SigningCaPin: c.signer.Pin()}
	for _, ca := range c.trusted() {
		list.TrustedCaPins = append(list.TrustedCaPins, pki.PinOf(ca))
	}
	return list, nil
}

func (c *cluster) RenewCertificate(_ context.Context, r *credentialv1.RenewCertificateRequest) (*credentialv1.RenewCertificateResponse, error) {
	certificate, err := c.signer.SignRequest(r.GetCsrDer(), pki.AdminIdentity(), nil, pki.CertificateLife)
	return &credentialv1.RenewCertificateResponse{CertificatePem: certificate, CaPem: c.trusted().PEM()}, err
}

func (c *cluster) Exchange(_ context.Context, r *rotationv1.ExchangeRequest) (*rotationv1.ExchangeResponse, error) {
	certificate, err := c.signer.SignRequest(r.GetCsrDer(), pki.AdminIdentity(), nil, pki.CertificateLife)
	return &rotationv1.ExchangeResponse{CertificatePem: certificate, CaPem: c.trusted().PEM()}, err
}

// command does what any command does, and returns the notes.
func (c *cluster) command(t *testing.T) string {
	var notes strings.Builder
	if watch := follow.Start(t.Context(), c.path, c.load()); watch != nil {
		watch.Finish(t.Context(), &notes)
	}
	return notes.String()
}

func (c *cluster) load() kubeconfig.Access { return must(kubeconfig.Load(c.path)) }

func TestKubectlLeavesAFailedServer(t *testing.T) {
	c := newCluster(t, pki.AdminIdentity(), pki.CertificateLife, false)
	if notes := c.command(t); notes != "" || len(c.load().GRPC) != 2 {
		t.Fatalf("the kubeconfig has %v, with the notes %q", c.load().GRPC, notes)
	}
	before := must(os.Stat(c.path))
	c.command(t)
	if !os.SameFile(before, must(os.Stat(c.path))) {
		t.Error("a current kubeconfig was rewritten")
	}
	c.servers[0].Stop()
	want := "https://" + c.members[1].GetRestAddress()
	if notes := c.command(t); c.load().Server != want || !strings.Contains(notes, want) {
		t.Errorf("kubectl uses %s, with the notes %q", c.load().Server, notes)
	}
}

func TestOnlyTheAdministratorsCertificateIsRenewed(t *testing.T) {
	guest := pki.Identity{User: "guest", Groups: []string{pki.GroupAdmins}}
	for name, test := range map[string]struct {
		user    pki.Identity
		life    time.Duration
		renewed bool
	}{
		"a month left":          {pki.AdminIdentity(), 30 * 24 * time.Hour, true},
		"a year left":           {pki.AdminIdentity(), pki.CertificateLife, false},
		"temporary":             {pki.AdminIdentity(), time.Hour, false},
		"another administrator": {guest, 30 * 24 * time.Hour, false},
	} {
		c := newCluster(t, test.user, test.life, false)
		before := c.load().KeyPair.Leaf()
		c.command(t)
		if renewed := !c.load().KeyPair.Leaf().Equal(before); renewed != test.renewed {
			t.Errorf("%s: renewed is %t", name, renewed)
		}
	}
}

func TestRotationReachesEveryContextOfTheUser(t *testing.T) {
	c := newCluster(t, pki.AdminIdentity(), pki.CertificateLife, true)
	second := c.load()
	second.Cluster = "second"
	must(kubeconfig.Merge(c.path, second))
	c.command(t)
	for _, name := range []string{"test", "second"} {
		access, err := kubeconfig.LoadContext(c.path, name)
		if err != nil || access.KeyPair.Issuer() != c.signer.Pin() {
			t.Errorf("context %s has no certificate from the new CA: %v", name, err)
		}
	}
}

func TestProtectedFilesAreNotChanged(t *testing.T) {
	for name, protect := range map[string]func(path string) error{
		"read-only": func(path string) error { return os.Chmod(path, 0o400) },
		"written by another program": func(path string) error {
			return os.WriteFile(path, []byte(strings.ReplaceAll(string(must(os.ReadFile(path))), "musterhq", "other")), 0o600)
		},
	} {
		c := newCluster(t, pki.AdminIdentity(), 30*24*time.Hour, false)
		if err := protect(c.path); err != nil {
			t.Fatal(err)
		}
		before := string(must(os.ReadFile(c.path)))
		if notes := c.command(t); notes != "" || string(must(os.ReadFile(c.path))) != before {
			t.Errorf("%s: the file has changed, or the notes are %q", name, notes)
		}
	}
}

func TestConcurrentCommandsKeepTheFileValid(t *testing.T) {
	c := newCluster(t, pki.AdminIdentity(), 30*24*time.Hour, false)
	var commands sync.WaitGroup
	for range 6 {
		commands.Go(func() { c.command(t) })
	}
	commands.Wait()
	if access := c.load(); len(access.GRPC) != 2 || time.Until(access.KeyPair.Leaf().NotAfter) < pki.CertificateLife/2 {
		t.Errorf("got %v, and a certificate until %v", access.GRPC, access.KeyPair.Leaf().NotAfter)
	}
}

func TestEntryOfARestoredClusterIsKept(t *testing.T) {
	c, restored := newCluster(t, pki.AdminIdentity(), 30*24*time.Hour, false), newCluster(t, pki.AdminIdentity(), 30*24*time.Hour, false)
	watch := follow.Start(t.Context(), c.path, c.load())
	if err := kubeconfig.Write(c.path, restored.load()); err != nil {
		t.Fatal(err)
	}
	watch.Finish(t.Context(), t.Output())
	if access := c.load(); len(access.GRPC) != 1 || access.KeyPair.Issuer() != restored.ca.Pin() {
		t.Errorf("the former cluster has changed the entry: %v", access.GRPC)
	}
}
