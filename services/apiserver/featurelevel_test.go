package apiserver_test

import (
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	rbacv1 "k8s.io/api/rbac/v1"

	"github.com/musterhq/muster/internal/model/level"
	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/services/apiserver"
)

func TestEveryAuthenticatedClientReadsTheFeatureLevel(t *testing.T) {
	t.Parallel()
	for _, want := range []uint32{level.Floor, level.Max} {
		server := startServer(t, func(c *apiserver.Config) { c.Level = want })
		bindRole(t, server.client(t, pki.AdminIdentity()), "default", "edit", rbacv1.Subject{Kind: "User", Name: "ann"})
		editor := server.sdkClient(t, func(c *sdk.Config) {
			c.TLS = newKeyPair(t, server.authority, pki.Identity{User: "ann"}).PeerTLS(pki.IsServer, "h2")
		})
		if got, err := editor.FeatureLevel(t.Context()); got != want || err != nil {
			t.Errorf("an editor reads level %d, want %d: %v", got, want, err)
		}

		anonymous := server.sdkClient(t, func(c *sdk.Config) { c.TLS.GetClientCertificate = nil })
		if got, err := anonymous.FeatureLevel(t.Context()); got != 0 || status.Code(err) != codes.Unauthenticated {
			t.Errorf("an anonymous client reads level %d: %v", got, err)
		}
	}
}
