//go:build root

package imageregistry_test

import (
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"testing"

	"github.com/musterhq/muster/internal/security/access"
)

// TestConformance runs the distribution specification's own suite. It is a program that
// OCI_CONFORMANCE names.
func TestConformance(t *testing.T) {
	program := os.Getenv("OCI_CONFORMANCE")
	if program == "" {
		t.Fatal("OCI_CONFORMANCE is not set: run the test with make test-kernel")
	}
	plain := httptest.NewServer(asUser(admin, start(t, t.TempDir()).Config.Handler))
	t.Cleanup(plain.Close)
	command := exec.CommandContext(t.Context(), program)
	command.Dir = t.TempDir()
	command.Env = append(os.Environ(), "OCI_TLS=disabled", "OCI_REGISTRY="+plain.Listener.Addr().String(),
		"OCI_API_BLOBS_UPLOAD_CANCEL=true", "OCI_API_BLOBS_DIGEST_HEADER=true", "OCI_API_MANIFESTS_DIGEST_HEADER=true")
	output, err := command.CombinedOutput()
	if err != nil {
		t.Errorf("%v\n%s", err, output)
	}
	t.Logf("%s", output)
}

func asUser(user access.User, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r.Header.Set("X-User", user.Name)
		r.Header["X-Group"] = user.Groups
		next.ServeHTTP(w, r)
	})
}
