package translate_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/musterhq/muster/internal/model/warning"
	"github.com/musterhq/muster/services/controllermanager/features/ingress/annotations"
	"github.com/musterhq/muster/services/controllermanager/features/ingress/translate"
)

// findingsWith translates an Ingress with one annotation and one path. The Secret named empty has no data.
func findingsWith(t *testing.T, name, value, host, path string) []translate.Finding {
	t.Helper()
	c := cluster(t, 1, 1)
	ingress := fmt.Sprintf(`{"apiVersion": "networking.k8s.io/v1", "kind": "Ingress", "metadata": {"name": "newer", "annotations": {%q: %q}},
		"spec": {"tls": [{"secretName": "empty"}], "rules": [{"host": %q, "http": {"paths": [{"path": %q, "backend": {"service": {"name": "web"}}}]}}]}}`,
		annotations.Prefix+name, value, host, path)
	for _, manifest := range []string{ingress, `{"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "empty"}}`} {
		if _, err := c.Add([]byte(manifest), "default"); err != nil {
			t.Fatal(err)
		}
	}
	_, findings := c.Translate()
	return findings
}

func TestWarningThatExceedsAnEventHasItsCause(t *testing.T) {
	for _, f := range findingsWith(t, "use-regex", "true", "a.test", strings.Repeat("/long", 300)+"(") {
		if f.Reason != "InvalidPath" {
			continue
		}
		if warning.Truncate(f.Message) == f.Message || f.Cause != warning.RouteRejected("") {
			t.Errorf("a message of %d bytes has the cause %+v", len(f.Message), f.Cause)
		}
		return
	}
	t.Error("the invalid path has no warning")
}
