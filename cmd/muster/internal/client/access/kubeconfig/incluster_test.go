package kubeconfig_test

import (
	"context"
	"encoding/pem"
	"errors"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/kubeconfig"
	"github.com/musterhq/muster/sdk"
)

func TestServiceAccountIsOnlyTheDefault(t *testing.T) {
	for _, test := range []struct {
		host, variable, path, context string
		want                          bool
	}{
		{host: "127.0.0.1", want: true},
		{},
		{host: "127.0.0.1", variable: "/typo"},
		{host: "127.0.0.1", path: "/typo"},
		{host: "127.0.0.1", context: "production"},
	} {
		t.Setenv("KUBERNETES_SERVICE_HOST", test.host)
		t.Setenv("KUBECONFIG", test.variable)
		if kubeconfig.UsesServiceAccount(test.path, test.context) != test.want {
			t.Errorf("wrong choice for %+v", test)
		}
	}
}

func TestPodWithoutToken(t *testing.T) {
	_, err := kubeconfig.InCluster(t.TempDir(), func() (sdk.Config, error) { return sdk.Config{}, fs.ErrNotExist })
	if !errors.Is(err, kubeconfig.ErrNoFile) || !strings.Contains(err.Error(), "automountServiceAccountToken") {
		t.Error(err)
	}
}

func TestPodSendsItsCurrentTokenOnlyOverTLS(t *testing.T) {
	t.Setenv("POD_NAMESPACE", "")
	echo := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { w.Header().Set("Seen", r.Header.Get("Authorization")) })
	server := httptest.NewTLSServer(echo)
	defer server.Close()
	unencrypted := httptest.NewServer(echo)
	defer unencrypted.Close()
	dir := t.TempDir()
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	noError(t, os.WriteFile(filepath.Join(dir, "ca.crt"), ca, 0o600))
	noError(t, os.WriteFile(filepath.Join(dir, "namespace"), []byte("shop\n"), 0o600))
	var token string
	config := sdk.Config{Servers: []string{server.Listener.Addr().String()}, Token: func(context.Context) (string, error) { return token, nil }}
	access, err := kubeconfig.InCluster(dir, func() (sdk.Config, error) { return config, nil })
	noError(t, err)
	if access.Namespace != "shop" {
		t.Errorf("namespace %q", access.Namespace)
	}
	client, err := access.HTTPClient(t.Context())
	noError(t, err)
	for _, step := range []struct{ token, url, want string }{
		{"first", access.Server, "Bearer first"}, {"rotated", access.Server, "Bearer rotated"}, {"rotated", unencrypted.URL, ""},
	} {
		token = step.token
		response, err := client.Get(step.url)
		noError(t, err)
		noError(t, response.Body.Close())
		if got := response.Header.Get("Seen"); got != step.want {
			t.Errorf("%s received %q, want %q", step.url, got, step.want)
		}
	}
}
