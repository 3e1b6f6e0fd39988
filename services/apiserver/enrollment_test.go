package apiserver_test

import (
	"context"
	"errors"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/membership/join"
	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/internal/testing/poll"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
	credentialv1 "github.com/musterhq/muster/proto/muster/credential/v1"
	"github.com/musterhq/muster/services/apiserver"
)

// enrolling is a server that the node n1 joins.
type enrolling struct {
	*testServer
	t     *testing.T
	admin *grpc.ClientConn
}

func startEnrolling(t *testing.T, change ...func(*apiserver.Config)) enrolling {
	e := enrolling{testServer: startServer(t, change...), t: t}
	e.admin = e.connect(newKeyPair(t, e.authority, pki.AdminIdentity()))
	return e
}

func (e enrolling) check(err error) {
	e.t.Helper()
	if err != nil {
		e.t.Fatal(err)
	}
}

func (e enrolling) connect(pair *pki.KeyPair) *grpc.ClientConn {
	conn, err := join.Connect(e.grpc, pair.PeerTLS(pki.IsServer, "h2"), nil)
	e.check(err)
	e.t.Cleanup(func() { conn.Close() })
	return conn
}

func (e enrolling) token(nodes ...string) join.Token {
	made, err := clusterv1.NewClusterServiceClient(e.admin).CreateToken(e.t.Context(), &clusterv1.CreateTokenRequest{Nodes: nodes})
	e.check(err)
	token, err := join.ParseToken(made.GetToken())
	e.check(err)
	token.Addresses = []string{e.grpc}
	return token
}

func (e enrolling) join(token join.Token, previous *join.Previous) (*pki.KeyPair, error) {
	granted, err := join.Join(e.t.Context(), join.Request{
		Token: token, Role: clusterv1.CertificateRole_CERTIFICATE_ROLE_NODE, Name: "n1", Previous: previous,
	})
	if err != nil {
		return nil, err
	}
	return granted.KeyPair, nil
}

// register joins and creates the Node.
func (e enrolling) register(token join.Token) *pki.KeyPair {
	e.t.Helper()
	pair, err := e.join(token, nil)
	e.check(err)
	_, err = e.client(e.t, pki.AdminIdentity()).CoreV1().Nodes().Create(e.t.Context(), &corev1.Node{Name: "n1"}, metav1.CreateOptions{})
	e.check(err)
	return pair
}

func (e enrolling) deleteNode() {
	e.check(e.client(e.t, pki.AdminIdentity()).CoreV1().Nodes().Delete(e.t.Context(), "n1", metav1.DeleteOptions{}))
}

func (e enrolling) renew(pair *pki.KeyPair) (*pki.KeyPair, error) {
	key, csr, err := pki.NewRequest()
	e.check(err)
	response, err := clusterv1.NewClusterServiceClient(e.connect(pair)).Renew(e.t.Context(), &clusterv1.RenewRequest{CsrDer: csr})
	if err != nil {
		return nil, err
	}
	return pki.NewKeyPair(response.GetCertificatePem(), key, pair.CAPEM())
}

func (e enrolling) get(pair *pki.KeyPair, path string) (*http.Response, error) {
	request, err := http.NewRequestWithContext(e.t.Context(), http.MethodGet, "https://"+e.rest+path, nil)
	e.check(err)
	return (&http.Transport{TLSClientConfig: pair.PeerTLS(pki.IsServer), DisableKeepAlives: true}).RoundTrip(request)
}

// expect checks gRPC, REST and the image registry.
func (e enrolling) expect(pair *pki.KeyPair, accepted bool) {
	e.t.Helper()
	wantErr, wantStatus := join.ErrRevoked, http.StatusUnauthorized
	if accepted {
		wantErr, wantStatus = nil, http.StatusOK
	}
	// The server may close a revoked node's connection before it responds.
	poll.True(e.t, "gRPC responds as expected", func() bool {
		return errors.Is(join.CheckCertificate(e.t.Context(), pair, []string{e.grpc}), wantErr)
	})
	for _, path := range []string{"/api/v1/services", "/v2/"} {
		poll.NoError(e.t, func() error {
			response, err := e.get(pair, path)
			if err != nil {
				return err
			}
			if response.StatusCode != wantStatus {
				e.t.Errorf("%s: %s, want %d", path, response.Status, wantStatus)
			}
			return response.Body.Close()
		})
	}
}

func (e enrolling) revoke(name string) error {
	_, err := credentialv1.NewCredentialServiceClient(e.admin).RevokeNode(e.t.Context(), &credentialv1.RevokeNodeRequest{Name: name})
	return err
}

func TestASuccessorInvalidatesEveryEarlierCertificate(t *testing.T) {
	e := startEnrolling(t)
	first := e.register(e.token())
	renewed, err := e.renew(first)
	e.check(err)
	e.expect(first, true) // The response may have been lost.
	e.expect(renewed, true)

	e.deleteNode()
	if _, err := e.renew(renewed); status.Code(err) != codes.FailedPrecondition {
		t.Errorf("a deleted node renews: %v", err)
	}
	e.expect(renewed, true) // Its agent may register again.

	successor := e.register(e.token())
	e.expect(first, false)
	e.expect(renewed, false)
	e.expect(successor, true)
	dir := t.TempDir()
	e.check(renewed.Save(join.PKIDir(dir), "node"))
	if _, err := e.join(e.token(), join.LoadPrevious(dir, "node")); err == nil {
		t.Error("the predecessor takes the name back")
	}
}

func TestANodeWithDamagedFilesRejoins(t *testing.T) {
	e, dir := startEnrolling(t), t.TempDir()
	pair, err := e.renew(e.register(e.token()))
	e.check(err)
	e.check(pair.Save(join.PKIDir(dir), "node"))
	e.check(os.Truncate(filepath.Join(join.PKIDir(dir), "node.crt"), 0))
	_, err = e.join(e.token(), join.LoadPrevious(dir, "node"))
	e.check(err)

	if _, err := e.join(e.token("n2"), nil); err == nil || !strings.Contains(err.Error(), "only for the nodes") {
		t.Errorf("another node's token: %v", err)
	}
	withoutKey, err := e.join(e.token("n1"), nil)
	e.check(err)
	e.expect(withoutKey, true)
	e.expect(pair, false)
}

func TestRevocation(t *testing.T) {
	e := startEnrolling(t)
	token := e.token()
	pair := e.register(token)
	watch, err := e.get(pair, "/api/v1/services?watch=true")
	e.check(err)
	defer watch.Body.Close()
	stream, err := healthv1.NewHealthClient(e.connect(pair)).Watch(t.Context(), &healthv1.HealthCheckRequest{})
	e.check(err)
	_, err = stream.Recv()
	e.check(err)

	if err := e.revoke("typo"); status.Code(err) != codes.NotFound {
		t.Errorf("revoke an unknown name: %v", err)
	}
	e.check(e.revoke("n1"))
	e.expect(pair, false)
	for err == nil {
		_, err = watch.Body.Read(make([]byte, 4096))
	}
	for err = nil; err == nil; {
		_, err = stream.Recv()
	}

	e.deleteNode()
	if _, err := e.join(token, nil); err == nil || !strings.Contains(err.Error(), "was revoked after") {
		t.Errorf("join with the token that the machine had: %v", err)
	}
	e.expect(e.register(e.token()), true)
	e.expect(pair, false)
}

func TestNodeCreatedAfterRevocationDoesNotBlockRejoin(t *testing.T) {
	e := startEnrolling(t)
	revoked := e.register(e.token())
	e.check(e.revoke("n1"))
	if _, err := e.join(e.token(), nil); err == nil || !strings.Contains(err.Error(), "belongs to another machine") {
		t.Errorf("join while the revoked machine's Node exists: %v", err)
	}

	e.deleteNode()
	node := &corev1.Node{Name: "n1"}
	_, err := e.client(t, pki.AdminIdentity()).CoreV1().Nodes().Create(t.Context(), node, metav1.CreateOptions{})
	e.check(err)
	rejoined, err := e.join(e.token(), nil)
	e.check(err)
	e.expect(rejoined, true)
	e.expect(revoked, false)
}

// A server that has not caught up cannot know whether a node, a token or a binding was revoked.
func TestNodesAndUsersWaitForAServerThatStarts(t *testing.T) {
	var config apiserver.Config
	e := startEnrolling(t, func(c *apiserver.Config) { config = *c })
	pair := e.register(e.token())

	config.DataDir, config.Bootstrap = t.TempDir(), false
	config.RESTListener, config.GRPCListener, config.RaftListener = listen(t), listen(t), listen(t)
	behind, err := apiserver.New(config)
	e.check(err)
	done := make(chan error, 1)
	go func() { done <- behind.Run(t.Context()) }()
	t.Cleanup(func() { <-done })

	e.grpc = config.GRPCListener.Addr().String()
	conn := e.connect(pair)
	_, err = healthv1.NewHealthClient(conn).Check(t.Context(), &healthv1.HealthCheckRequest{})
	e.check(err)
	for caller, c := range map[string]struct {
		conn   grpc.ClientConnInterface
		header []string
	}{
		"node":        {conn: conn},
		"certificate": {conn: e.connect(newKeyPair(t, e.authority, pki.Identity{User: "ada"}))},
		"token":       {e.connect(newKeyPair(t, e.authority, pki.AdminIdentity())), []string{"authorization", "Bearer secret"}},
	} {
		ctx, cancel := context.WithTimeout(metadata.AppendToOutgoingContext(t.Context(), c.header...), 300*time.Millisecond)
		_, err = clusterv1.NewClusterServiceClient(c.conn).ListMembers(ctx, &clusterv1.ListMembersRequest{})
		cancel()
		if code := status.Code(err); code != codes.DeadlineExceeded && code != codes.Unavailable {
			t.Errorf("request with a %s: %v, want it to wait", caller, err)
		}
	}
	_, err = clusterv1.NewClusterServiceClient(e.connect(newKeyPair(t, e.authority, pki.AdminIdentity()))).ListMembers(t.Context(), &clusterv1.ListMembersRequest{})
	e.check(err)
}
