package cli_test

import (
	"crypto/rand"
	"crypto/rsa"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"

	"github.com/coreos/go-oidc"
	authenticationv1 "k8s.io/api/authentication/v1"
	"k8s.io/client-go/util/keyutil"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/kubeconfig"
	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/services/apiserver"
)

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func newRSAKey() ([]byte, error) {
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		return nil, err
	}
	return keyutil.MarshalPrivateKeyToPEM(key)
}

// podToken starts a cluster with a new key, and requests a pod's token for the audience vault, as the pod's node would.
func podToken(t *testing.T, issuer string, newKey func() ([]byte, error)) string {
	t.Helper()
	key, err := newKey()
	noError(t, err)
	startServer(t, func(c *apiserver.Config) {
		c.ServiceAccountKeyPEM = key
		c.ServiceAccounts.Issuers = []string{issuer}
	})
	applied(t, "pod/web created\n", "-f", manifests(t, "{apiVersion: v1, kind: Pod, metadata: {name: web}, spec: {containers: [{name: c, image: web}]}}"))
	access, err := kubeconfig.Load("")
	noError(t, err)
	client, err := access.HTTPClient(t.Context())
	noError(t, err)
	defer client.CloseIdleConnections()
	body := strings.NewReader(`{"spec": {"audiences": ["vault"], "boundObjectRef": {"apiVersion": "v1", "kind": "Pod", "name": "web"}}}`)
	response, err := client.Post(access.Server+"/api/v1/namespaces/default/serviceaccounts/default/token", "application/json", body)
	noError(t, err)
	defer response.Body.Close()
	var issued authenticationv1.TokenRequest
	noError(t, json.NewDecoder(response.Body).Decode(&issued))
	return issued.Status.Token
}

// The library's client has no credentials, and trusts only the static web server.
func TestOIDCLibraryVerifiesPodTokenFromExportedFiles(t *testing.T) {
	for algorithm, newKey := range map[string]func() ([]byte, error){"ES256": pki.NewKey, "RS256": newRSAKey} {
		t.Run(algorithm, func(t *testing.T) {
			dir := t.TempDir()
			site := httptest.NewTLSServer(http.FileServer(http.Dir(dir)))
			defer site.Close()
			issuer := site.URL + "/shop/"
			foreign := podToken(t, issuer, newKey)
			token := podToken(t, issuer, newKey)
			if code, _, errs := run("token", "export-discovery", filepath.Join(dir, "shop")); code != 0 || errs != "" {
				t.Fatalf("code %d: %s", code, errs)
			}
			ctx := oidc.ClientContext(t.Context(), site.Client())
			provider, err := oidc.NewProvider(ctx, issuer)
			noError(t, err)
			verifier := provider.Verifier(&oidc.Config{ClientID: "vault"})
			verified, err := verifier.Verify(ctx, token)
			noError(t, err)
			if verified.Subject != "system:serviceaccount:default:default" {
				t.Errorf("subject %q", verified.Subject)
			}
			if _, err := verifier.Verify(ctx, foreign); err == nil {
				t.Error("another cluster's token is accepted")
			}
			if _, err := provider.Verifier(&oidc.Config{ClientID: "other"}).Verify(ctx, token); err == nil {
				t.Error("the token is valid for another audience")
			}
		})
	}
}
