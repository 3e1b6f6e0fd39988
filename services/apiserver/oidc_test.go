package apiserver_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	authenticationv1 "k8s.io/api/authentication/v1"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"

	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/internal/testing/poll"
	"github.com/musterhq/muster/internal/testing/randtest"
	apiv1 "github.com/musterhq/muster/proto/muster/api/v1"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
	credentialv1 "github.com/musterhq/muster/proto/muster/credential/v1"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/services/apiserver"
	"github.com/musterhq/muster/services/apiserver/internal/auth/oidc/oidctest"
)

// showing is for a client with a token, or none, in the place of its certificate.
func showing(token string) func(*rest.Config) {
	return func(c *rest.Config) { c.CertData, c.KeyData, c.BearerToken = nil, nil, token }
}

// grpcBy is a client whose token says who it is; without one it is an administrator.
func (s *testServer) grpcBy(t *testing.T, token string) *sdk.Client {
	t.Helper()
	config := sdk.Config{Servers: []string{s.grpc}, TLS: newKeyPair(t, s.authority, pki.AdminIdentity()).PeerTLS(pki.IsServer, "h2")}
	if token != "" {
		config.TLS.GetClientCertificate, config.Token = nil, func(context.Context) (string, error) { return token, nil }
	}
	client, err := sdk.Dial(config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = client.Close() })
	return client
}

func TestOIDCOnEveryListener(t *testing.T) {
	t.Parallel()
	issuer, file := oidctest.New(t), filepath.Join(t.TempDir(), "login.yaml")
	oidctest.Write(t, file, oidctest.Head+"jwt:\n"+issuer.Entry("team:"))
	s := startServer(t, func(c *apiserver.Config) { c.AuthenticationFile = file })
	token, ctx := issuer.Token(oidctest.Claims{"groups": "dev"}), t.Context()
	admin, alice := s.client(t, pki.AdminIdentity()), s.client(t, pki.AdminIdentity(), showing(token))
	poll.NoError(t, func() error {
		self, err := alice.AuthenticationV1().SelfSubjectReviews().Create(ctx, &authenticationv1.SelfSubjectReview{}, metav1.CreateOptions{})
		if who := self.Status.UserInfo; fmt.Sprint(who.Username, who.Groups) != "team:alice[team:dev system:authenticated]" {
			return errors.Join(err, fmt.Errorf("is %v", who))
		}
		return nil
	})
	for audience, good := range map[string]bool{"": true, "vault": false} {
		review := &authenticationv1.TokenReview{Spec: authenticationv1.TokenReviewSpec{Token: token, Audiences: strings.Fields(audience)}}
		if got, err := admin.AuthenticationV1().TokenReviews().Create(ctx, review, metav1.CreateOptions{}); err != nil || (got.Status.User.Username == "team:alice") != good {
			t.Errorf("review for %q: %+v, %v", audience, got.Status, err)
		}
	}
	client := s.grpcBy(t, token)
	if _, err := sdk.Get[*corev1.Namespace](ctx, client, "", "default"); !apierrors.IsForbidden(err) {
		t.Errorf("over gRPC, without a role: %v", err)
	}
	if _, err := admin.RbacV1().ClusterRoleBindings().Create(ctx, &rbacv1.ClusterRoleBinding{
		Name: "dev", Subjects: []rbacv1.Subject{{Kind: "Group", Name: "team:dev"}}, RoleRef: rbacv1.RoleRef{Kind: "ClusterRole", Name: "cluster-admin"},
	}, metav1.CreateOptions{}); err != nil {
		t.Fatal(err)
	}
	poll.NoError(t, func() error { _, err := sdk.Get[*corev1.Namespace](ctx, client, "", "default"); return err })
}

func TestAnonymousPaths(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "login.yaml")
	oidctest.Write(t, file, oidctest.Head+"anonymous: {enabled: true, conditions: [{path: /livez}, {path: /readyz}]}")
	s := startServer(t, func(c *apiserver.Config) { c.AuthenticationFile = file })
	nobody, admin := s.client(t, pki.AdminIdentity(), showing("")), s.client(t, pki.AdminIdentity())
	for path, open := range map[string]bool{"/livez": true, "/livez/ping": false, "/healthz/ping": false, "/version": false, "/api": false} {
		if _, err := nobody.RESTClient().Get().AbsPath(path).DoRaw(t.Context()); (open && err != nil) || (!open && !apierrors.IsUnauthorized(err)) {
			t.Errorf("%s without credentials: %v", path, err)
		}
		if _, err := admin.RESTClient().Get().AbsPath(path).DoRaw(t.Context()); err != nil {
			t.Errorf("%s with credentials: %v", path, err)
		}
	}
}

func TestRevokingEndsWhatRuns(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	ctx, cancel := context.WithTimeout(t.Context(), poll.Limit)
	defer cancel()
	admin := s.grpcBy(t, "").Conn()
	made, err := clusterv1.NewClusterServiceClient(admin).CreateUserToken(ctx, &clusterv1.CreateUserTokenRequest{User: "alice", Groups: []string{pki.GroupAdmins}})
	if err != nil {
		t.Fatal(err)
	}
	alice := s.client(t, pki.AdminIdentity(), showing(made.GetToken()))
	watch, err := alice.CoreV1().RESTClient().Get().Resource("configmaps").Param("watch", "true").Stream(ctx)
	if err != nil {
		t.Fatal(err)
	}
	defer watch.Close()
	events, err := apiv1.NewObjectServiceClient(s.grpcBy(t, made.GetToken()).Conn()).Watch(ctx, &apiv1.WatchRequest{Type: "k8s.io.api.core.v1.Namespace", SendInitialEvents: true})
	if err == nil {
		_, err = events.Recv()
	}
	if err != nil {
		t.Fatal(err)
	}
	if _, err := credentialv1.NewCredentialServiceClient(admin).RevokeTokens(ctx, &credentialv1.RevokeTokensRequest{Users: []string{"alice"}}); err != nil {
		t.Fatal(err)
	}
	if _, err := alice.CoreV1().Namespaces().List(ctx, metav1.ListOptions{}); !apierrors.IsUnauthorized(err) {
		t.Errorf("a new request: %v", err)
	}
	_, _ = io.Copy(io.Discard, watch)
	if ctx.Err() != nil {
		t.Error("the watch over HTTP went on")
	}
	for err == nil {
		_, err = events.Recv()
	}
	if status.Code(err) != codes.Unauthenticated {
		t.Errorf("the watch over gRPC: %v", err)
	}
}

func TestKubectlIsWarnedOfItsCertificate(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	for age, want := range map[int]string{200: "", 300: "your client certificate expires in 6"} {
		var pair *pki.KeyPair
		then := time.Now().Add(-time.Duration(age) * 24 * time.Hour)
		randtest.Bubble(t, func(t *testing.T) {
			time.Sleep(time.Until(then))
			var err error
			if pair, err = s.authority.IssuePair(pki.AdminIdentity(), nil, pki.CertificateLife); err != nil {
				t.Fatal(err)
			}
		})
		client := s.client(t, pki.AdminIdentity(), func(c *rest.Config) {
			c.CertData, c.KeyData, c.WarningHandler = pair.CertificatePEM(), pair.KeyPEM(), rest.NoWarnings{}
		})
		result := client.RESTClient().Get().AbsPath("/version").Do(t.Context())
		if got := result.Warnings(); result.Error() != nil || (len(got) == 0) != (want == "") || !strings.Contains(fmt.Sprint(got), want) {
			t.Errorf("after %d days: %v, %v", age, got, result.Error())
		}
	}
}
