package translate_test

import (
	"fmt"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/message/cause"
	"github.com/musterhq/muster/internal/model/warning"
	"github.com/musterhq/muster/services/controllermanager/features/ingress/annotations"
	"github.com/musterhq/muster/services/controllermanager/features/ingress/translate"
)

// expectSameCauses checks that older servers parse from each warning the cause that it states.
func expectSameCauses(t *testing.T, findings []translate.Finding) {
	t.Helper()
	for _, f := range findings {
		e := &corev1.Event{InvolvedObject: corev1.ObjectReference{Kind: "Ingress"}, Reason: f.Reason, Message: f.Message}
		if parsed := cause.OfEvent(e); f.Cause != parsed {
			t.Errorf("%s: cause = %+v, but the message has %+v", f.Message, f.Cause, parsed)
		}
	}
}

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

func TestOlderServersParseTheSameCauseFromAnnotationWarnings(t *testing.T) {
	for _, a := range annotations.Table() {
		for _, value := range []string{"true", "(", "https://$host/auth"} {
			expectSameCauses(t, findingsWith(t, a.Name, value, "h0.test", "/path-0"))
			expectSameCauses(t, findingsWith(t, a.Name, value, "", "/(?!a)"))
		}
	}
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
