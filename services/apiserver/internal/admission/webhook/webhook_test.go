package webhook_test

import (
	"encoding/json"
	"encoding/pem"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"

	admissionv1 "k8s.io/api/admission/v1"
	admissionregistrationv1 "k8s.io/api/admissionregistration/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/services/apiserver/internal/admission/webhook"
	"github.com/musterhq/muster/services/apiserver/internal/auth"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
	"github.com/musterhq/muster/services/apiserver/internal/objects/objectstest"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
	"github.com/musterhq/muster/services/apiserver/internal/webhookclient"
)

// program is a webhook's. It answers by path with the fields of a response.
type program struct {
	*httptest.Server
	mu     sync.Mutex
	asked  []string
	answer map[string]string
}

func startProgram(t *testing.T, answer map[string]string) *program {
	p := &program{answer: answer}
	p.Server = httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var review admissionv1.AdmissionReview
		if err := json.NewDecoder(r.Body).Decode(&review); err != nil {
			t.Error(err)
			return
		}
		p.mu.Lock()
		defer p.mu.Unlock()
		p.asked = append(p.asked, r.URL.Path)
		_, _ = fmt.Fprintf(w, `{"apiVersion": %q, "kind": "AdmissionReview", "response": {"uid": %q, %s}}`, review.APIVersion, review.Request.UID, p.answer[r.URL.Path])
	}))
	t.Cleanup(p.Close)
	return p
}

// patched is an answer with a JSON patch.
func patched(text string) string {
	encoded, _ := json.Marshal([]byte(text))
	return `"allowed": true, "patchType": "JSONPatch", "patch": ` + string(encoded)
}

// cluster asks the webhooks that it stores.
type cluster struct {
	*objects.Service
	t       *testing.T
	program *program
	notes   map[string]string
	told    []string
}

func start(t *testing.T, answer map[string]string) *cluster {
	hook, err := webhook.New(webhook.Config{Services: (webhookclient.Services)(unreachable{}), Permissions: auth.Permissions{}, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	s, _ := objectstest.NewWith(t, objectstest.NewReplica(), hook)
	return &cluster{Service: s, t: t, program: startProgram(t, answer)}
}

// unreachable is a network without services.
type unreachable struct{ webhookclient.Services }

// create stores an object as an administrator, and keeps what the request's audit event and
// warnings say.
func (c *cluster) create(obj registry.Object) (registry.Object, error) {
	k, _ := c.Kinds().Of(obj)
	c.notes, c.told = map[string]string{}, nil
	ctx := objects.WithAnnotations(objectstest.As(pki.AdminIdentity()), func(key, value string) { c.notes[key] = value })
	ctx = objects.WithWarnings(ctx, func(text string) { c.told = append(c.told, text) })
	target := objects.Target{Kind: k}
	if k.Namespaced {
		target.Namespace = "default"
	}
	stored, err := c.Create(ctx, target, obj, false)
	if err != nil {
		return nil, err
	}
	return stored.Decode()
}

// mutate registers webhooks, which are asked in this order.
func (c *cluster) mutate(policy admissionregistrationv1.FailurePolicyType, again admissionregistrationv1.ReinvocationPolicyType, paths ...string) {
	c.t.Helper()
	all := &admissionregistrationv1.MutatingWebhookConfiguration{Name: "all"}
	for _, path := range paths {
		all.Webhooks = append(all.Webhooks, admissionregistrationv1.MutatingWebhook{
			Name: path[1:] + ".example.com", FailurePolicy: &policy, ReinvocationPolicy: &again, AdmissionReviewVersions: []string{"v1"},
			SideEffects: ptr.To(admissionregistrationv1.SideEffectClassNone),
			ClientConfig: admissionregistrationv1.WebhookClientConfig{
				URL: new(c.program.URL + path), CABundle: pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.program.Certificate().Raw}),
			},
			Rules: []admissionregistrationv1.RuleWithOperations{{
				Operations: []admissionregistrationv1.OperationType{admissionregistrationv1.Create},
				APIGroups:  []string{""}, APIVersions: []string{"v1"}, Resources: []string{"configmaps"},
			}},
		})
	}
	if _, err := c.create(all); err != nil {
		c.t.Fatal(err)
	}
}

func configMap(name string) *corev1.ConfigMap {
	return &corev1.ConfigMap{Name: name}
}

// What a webhook answers decides, and its failure policy only where there is no answer.
func TestResponses(t *testing.T) {
	for name, c := range map[string]struct {
		answer, fail, ignore string // and the errors by failure policy; "" is that the object is stored
	}{
		"allowed":                   {answer: `"allowed": true`},
		"denied":                    {`"allowed": false`, `webhook "it.example.com" denied the request without explanation`, "denied the request"},
		"denied with another patch": {`"allowed": false, "patchType": "Merge", "patch": "e30="`, "denied the request", "denied the request"},
		"another patch":             {answer: `"allowed": true, "patchType": "Merge", "patch": "e30="`, fail: `failed calling webhook "it.example.com": received invalid webhook response: unsupported patch type "Merge"`},
		"no patch":                  {answer: `"allowed": true, "patchType": "JSONPatch", "patch": "e30="`, fail: "received undecodable patch"},
		"a patch that does not fit": {patched(`[{"op": "remove", "path": "/data/a"}]`), `the patch of admission webhook "it.example.com" cannot be applied: remove`, "cannot be applied"},
		"another namespace":         {patched(`[{"op": "replace", "path": "/metadata/namespace", "value": "kube-system"}]`), "attempted to change the namespace", "attempted to change"},
	} {
		t.Run(name, func(t *testing.T) {
			for policy, want := range map[admissionregistrationv1.FailurePolicyType]string{"Fail": c.fail, "Ignore": c.ignore} {
				cluster := start(t, map[string]string{"/it": c.answer})
				cluster.mutate(policy, "Never", "/it")
				_, err := cluster.create(configMap("a"))
				if (err == nil) != (want == "") || (err != nil && !strings.Contains(err.Error(), want)) {
					t.Errorf("%s: %v, want %q", policy, err, want)
				}
				if _, open := cluster.notes["failed-open.mutation.webhook.admission.k8s.io/round_0_index_0"]; open != (c.fail != "" && want == "") {
					t.Errorf("%s: the audit event says %v", policy, cluster.notes)
				}
			}
		})
	}
}

// A new object may get another name by a webhook, as in Kubernetes. The audit event has the patch.
func TestNewName(t *testing.T) {
	c := start(t, map[string]string{"/it": patched(`[{"op": "replace", "path": "/metadata/name", "value": "b"}]`)})
	c.mutate("Fail", "Never", "/it")
	if made, err := c.create(configMap("a")); err != nil || made.GetName() != "b" {
		t.Errorf("stored %v, %v", made, err)
	}
	want := `{"configuration":"all","patch":[{"op":"replace","path":"/metadata/name","value":"b"}],"patchType":"JSONPatch","webhook":"it.example.com"}`
	if got := c.notes["patch.webhook.admission.k8s.io/round_0_index_0"]; got != want {
		t.Errorf("the audit event says %s, want %s", got, want)
	}
}

// A webhook is asked again if somebody else has changed the object since, and not for its own change.
func TestReinvocation(t *testing.T) {
	for want, paths := range map[string][]string{"[/a]": {"/a"}, "[/a /b /a]": {"/a", "/b"}, "[/b /nothing]": {"/b", "/nothing"}} {
		c := start(t, map[string]string{
			"/a":       patched(`[{"op": "add", "path": "/metadata/annotations", "value": {"by": "a"}}]`),
			"/b":       patched(`[{"op": "add", "path": "/metadata/labels", "value": {"by": "b"}}]`),
			"/nothing": `"allowed": true`,
		})
		c.mutate("Fail", "IfNeeded", paths...)
		if _, err := c.create(configMap("a")); err != nil {
			t.Fatal(err)
		}
		if got := fmt.Sprint(c.program.asked); got != want {
			t.Errorf("asked %s, want %s", got, want)
		}
	}
}

// A warning becomes a header, which has one line.
func TestWarnings(t *testing.T) {
	c := start(t, map[string]string{"/it": `"allowed": true, "warnings": ["two\nlines", "` + strings.Repeat("ä", 300) + `"]`})
	c.mutate("Fail", "Never", "/it")
	if _, err := c.create(configMap("a")); err != nil {
		t.Fatal(err)
	}
	if want := []string{"two lines", strings.Repeat("ä", 300)}; fmt.Sprint(c.told) != fmt.Sprint(want) {
		t.Errorf("told %q, want %q", c.told, want)
	}
}
