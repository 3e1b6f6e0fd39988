package apiserver_test

import (
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	authenticationv1 "k8s.io/api/authentication/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/security/pki"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
	"github.com/musterhq/muster/services/apiserver"
)

func withTokenFile(t *testing.T, content string) func(*apiserver.Config) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "tokens.csv")
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return func(c *apiserver.Config) { c.TestCluster.TokenFile = path }
}

func TestTokenFile(t *testing.T) {
	t.Parallel()
	s := startServer(t, withTokenFile(t, "secret,alice,7,\"dev,ops\"\r\n"), func(c *apiserver.Config) { c.TestCluster.NoAnonymous = true })
	reviews := s.client(t, pki.AdminIdentity(), showing("secret")).AuthenticationV1().SelfSubjectReviews()
	review, err := reviews.Create(t.Context(), &authenticationv1.SelfSubjectReview{}, metav1.CreateOptions{})
	if err != nil {
		t.Fatal(err)
	}
	user := review.Status.UserInfo
	if user.Username != "alice" || user.UID != "7" || !slices.Equal(user.Groups, []string{"dev", "ops", "system:authenticated"}) {
		t.Errorf("user %+v", user)
	}
	for _, token := range []string{"wrong", ""} {
		config := s.restConfig(t, pki.AdminIdentity())
		showing(token)(config)
		if got := statusOf(t, config, "/version"); got != http.StatusUnauthorized {
			t.Errorf("token %q: status %d", token, got)
		}
	}
}

func TestOnlyClusterAdminsCallAdministratorMethods(t *testing.T) {
	t.Parallel()
	s := startServer(t, withTokenFile(t, "root,root,1\ntenant,tenant,2\nreader,reader,3\napps,apps,4\n"))
	admin := s.client(t, pki.AdminIdentity())
	grantInCluster(t, admin, "root", "*", "*", "*")
	grantInCluster(t, admin, "reader", "get", "*", "*")
	grantInCluster(t, admin, "apps", "*", "apps", "*")
	bindRole(t, admin, "default", "cluster-admin", rbacv1.Subject{Kind: "User", Name: "tenant"})
	for user, want := range map[string]codes.Code{"root": codes.OK, "tenant": codes.PermissionDenied, "reader": codes.PermissionDenied, "apps": codes.PermissionDenied} {
		cluster := clusterv1.NewClusterServiceClient(s.grpcBy(t, user).Conn())
		if _, err := cluster.ListMembers(t.Context(), &clusterv1.ListMembersRequest{}); status.Code(err) != want {
			t.Errorf("%s lists the members: %v, want %v", user, err, want)
		}
		if _, err := cluster.Renew(t.Context(), &clusterv1.RenewRequest{}); status.Code(err) != codes.PermissionDenied {
			t.Errorf("%s calls a method for members: %v", user, err)
		}
	}
}
