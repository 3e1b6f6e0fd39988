package apiserver_test

import (
	"context"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"

	admissionv1 "k8s.io/api/admission/v1"
	admissionregistrationv1 "k8s.io/api/admissionregistration/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/internal/testing/poll"
)

// reviewer is a webhook's program. Each path answers in its way.
type reviewer struct {
	*httptest.Server
	mu    sync.Mutex
	asked []string
}

// answers are by path; "" is none in time.
var answers = map[string]func(*admissionv1.AdmissionRequest) string{
	"/label": func(r *admissionv1.AdmissionRequest) string {
		return response(r, `"allowed": true, "patchType": "JSONPatch", "patch": `+patchOf(`[{"op": "add", "path": "/metadata/labels", "value": {"by": "webhook"}}]`))
	},
	"/count": func(r *admissionv1.AdmissionRequest) string {
		var obj corev1.ConfigMap
		_ = json.Unmarshal(r.Object.Raw, &obj)
		return response(r, `"allowed": true, "patchType": "JSONPatch", "patch": `+patchOf(fmt.Sprintf(`[{"op": "add", "path": "/data", "value": {"labels": "%d"}}]`, len(obj.Labels))))
	},
	"/refuse": func(r *admissionv1.AdmissionRequest) string {
		if strings.Contains(string(r.Object.Raw)+string(r.OldObject.Raw), `"bad"`) {
			return response(r, `"allowed": false, "status": {"code": 403, "message": "it is bad"}, "warnings": ["so bad"]`)
		}
		return response(r, `"allowed": true`)
	},
	"/nothing": func(*admissionv1.AdmissionRequest) string { return "{}" },
	"/endless": func(*admissionv1.AdmissionRequest) string { return strings.Repeat(" ", 9<<20) },
	"/lead":    nil,
	"/hang":    nil,
}

func patchOf(text string) string {
	out, _ := json.Marshal([]byte(text))
	return string(out)
}

func response(r *admissionv1.AdmissionRequest, fields string) string {
	return fmt.Sprintf(`{"apiVersion": "admission.k8s.io/v1", "kind": "AdmissionReview", "response": {"uid": %q, %s}}`, r.UID, fields)
}

func newReviewer(t testing.TB) *reviewer {
	out := &reviewer{}
	out.Server = httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		review := &admissionv1.AdmissionReview{}
		if err := json.NewDecoder(r.Body).Decode(review); err != nil || r.Header.Get("Content-Type") != "application/json" {
			http.Error(w, "this is no review in JSON", http.StatusBadRequest)
			return
		}
		out.mu.Lock()
		out.asked = append(out.asked, fmt.Sprint(r.URL.Path, " ", review.Request.Operation, " ", review.Request.Name))
		out.mu.Unlock()
		switch r.URL.Path {
		case "/hang":
			<-r.Context().Done()
		case "/lead":
			http.Redirect(w, r, "/refuse", http.StatusTemporaryRedirect)
		default:
			_, _ = w.Write([]byte(answers[r.URL.Path](review.Request)))
		}
	}))
	t.Cleanup(out.Close)
	return out
}

func (r *reviewer) client(path string) admissionregistrationv1.WebhookClientConfig {
	return admissionregistrationv1.WebhookClientConfig{
		URL: new(r.URL + path), CABundle: pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: r.Certificate().Raw}),
	}
}

// take returns what was asked since the last time.
func (r *reviewer) take() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	out := strings.Join(r.asked, ", ")
	r.asked = nil
	return out
}

var aboutMaps = []admissionregistrationv1.RuleWithOperations{{
	Operations: []admissionregistrationv1.OperationType{"*"},
	APIGroups:  []string{""}, APIVersions: []string{"v1"}, Resources: []string{"configmaps"},
}}

func judge(t testing.TB, client *kubernetes.Clientset, name string, with admissionregistrationv1.WebhookClientConfig, change func(*admissionregistrationv1.ValidatingWebhook)) {
	t.Helper()
	w := admissionregistrationv1.ValidatingWebhook{
		Name: name + ".example.com", ClientConfig: with, Rules: aboutMaps, TimeoutSeconds: new(int32(1)),
		SideEffects: new(admissionregistrationv1.SideEffectClassNone), AdmissionReviewVersions: []string{"v1"},
	}
	if change != nil {
		change(&w)
	}
	_, err := client.AdmissionregistrationV1().ValidatingWebhookConfigurations().Create(t.Context(), &admissionregistrationv1.ValidatingWebhookConfiguration{
		Name: name, Webhooks: []admissionregistrationv1.ValidatingWebhook{w},
	}, metav1.CreateOptions{})
	if err != nil {
		t.Fatal(err)
	}
}

func TestWebhooks(t *testing.T) {
	t.Parallel()
	server, program := startServer(t), newReviewer(t)
	var told hearing
	client := server.client(t, pki.AdminIdentity(), func(c *rest.Config) { c.WarningHandler = &told })
	ctx, cancel := context.WithTimeout(t.Context(), poll.Limit)
	defer cancel()
	maps := client.CoreV1().ConfigMaps("default")
	mutating := func(name, path string, again admissionregistrationv1.ReinvocationPolicyType) admissionregistrationv1.MutatingWebhook {
		return admissionregistrationv1.MutatingWebhook{
			Name: name + ".example.com", ClientConfig: program.client(path), Rules: aboutMaps, ReinvocationPolicy: &again,
			SideEffects: new(admissionregistrationv1.SideEffectClassNone), AdmissionReviewVersions: []string{"v1"},
			MatchConditions: []admissionregistrationv1.MatchCondition{{Name: "new", Expression: "request.operation == 'CREATE' && request.name != 'bad'"}},
		}
	}
	if _, err := client.AdmissionregistrationV1().MutatingWebhookConfigurations().Create(ctx, &admissionregistrationv1.MutatingWebhookConfiguration{
		Name:     "mutating",
		Webhooks: []admissionregistrationv1.MutatingWebhook{mutating("count", "/count", "IfNeeded"), mutating("label", "/label", "Never")},
	}, metav1.CreateOptions{}); err != nil {
		t.Fatal(err)
	}
	judge(t, client, "refuse", program.client("/refuse"), nil)

	made, err := maps.Create(ctx, &corev1.ConfigMap{Name: "good"}, metav1.CreateOptions{})
	if err != nil {
		t.Fatal(err)
	}
	if made.Labels["by"] != "webhook" || made.Data["labels"] != "1" {
		t.Errorf("stored with labels %v and data %v: the first webhook should have seen what the second did", made.Labels, made.Data)
	}
	if got, want := program.take(), "/count CREATE good, /label CREATE good, /count CREATE good, /refuse CREATE good"; got != want {
		t.Errorf("asked %s\nwant %s", got, want)
	}
	_, err = maps.Create(ctx, &corev1.ConfigMap{Name: "bad"}, metav1.CreateOptions{})
	if want := `admission webhook "refuse.example.com" denied the request: it is bad`; err == nil || err.Error() != want {
		t.Errorf("refused with %v, want %s", err, want)
	}
	told.check(t, "a refusal", "so bad")
	program.take()
	if _, err := maps.Patch(ctx, "good", types.MergePatchType, []byte(`{"data": {"is": "bad"}}`), metav1.PatchOptions{}); err == nil {
		t.Error("a patch was not judged")
	}
	if err := maps.Delete(ctx, "good", metav1.DeleteOptions{DryRun: []string{"All"}}); err != nil {
		t.Error(err)
	}
	if got, want := program.take(), "/refuse UPDATE good, /refuse DELETE good"; got != want {
		t.Errorf("asked %s\nwant %s", got, want)
	}

	// What the server itself chooses for a pod is the same when the pod is planned again.
	judge(t, client, "pods", program.client("/refuse"), func(w *admissionregistrationv1.ValidatingWebhook) {
		w.Rules = []admissionregistrationv1.RuleWithOperations{{
			Operations: []admissionregistrationv1.OperationType{admissionregistrationv1.Create},
			APIGroups:  []string{""}, APIVersions: []string{"v1"}, Resources: []string{"pods", "services"},
		}}
	})
	pod := &corev1.Pod{GenerateName: "p-", Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: "c", Image: "i"}}}}
	if pod, err = client.CoreV1().Pods("default").Create(ctx, pod, metav1.CreateOptions{}); err != nil {
		t.Fatal(err)
	}
	service := &corev1.Service{Name: "s", Spec: corev1.ServiceSpec{Type: corev1.ServiceTypeNodePort, Ports: []corev1.ServicePort{{Port: 1}}}}
	if _, err = client.CoreV1().Services("default").Create(ctx, service, metav1.CreateOptions{}); err != nil {
		t.Fatal(err)
	}
	if got, want := program.take(), "/refuse CREATE "+pod.Name+", /refuse CREATE s"; got != want {
		t.Errorf("asked %s\nwant %s", got, want)
	}

	judge(t, client, "exec", program.client("/refuse"), func(w *admissionregistrationv1.ValidatingWebhook) {
		w.Rules = []admissionregistrationv1.RuleWithOperations{{
			Operations: []admissionregistrationv1.OperationType{admissionregistrationv1.Connect},
			APIGroups:  []string{""}, APIVersions: []string{"v1"}, Resources: []string{"services/proxy"},
		}}
	})
	if _, err := client.CoreV1().Services("default").ProxyGet("", "kubernetes", "", "bad", nil).DoRaw(ctx); !apierrors.IsForbidden(err) {
		t.Errorf("a connection that a webhook refused ended with %v", err)
	}
	if got, want := program.take(), "/refuse CONNECT kubernetes"; got != want {
		t.Errorf("asked %s\nwant %s", got, want)
	}
}

// A webhook that does not answer as it should refuses requests or is ignored, as its failure
// policy says, and leads the server nowhere.
func TestWebhooksThatFail(t *testing.T) {
	t.Parallel()
	server, program := startServer(t), newReviewer(t)
	client := server.client(t, pki.AdminIdentity())
	maps := client.CoreV1().ConfigMaps("default")
	for path, want := range map[string]string{
		"/hang": "context deadline exceeded", "/lead": "a redirect", "/endless": "larger than", "/nothing": "webhook response was absent",
	} {
		name := path[1:]
		judge(t, client, name, program.client(path), func(w *admissionregistrationv1.ValidatingWebhook) {
			if path != "/hang" { // The others are found out without the time.
				w.TimeoutSeconds = new(int32(30))
			}
		})
		_, err := maps.Create(t.Context(), &corev1.ConfigMap{Name: name}, metav1.CreateOptions{})
		if err == nil || !strings.Contains(err.Error(), want) || !strings.Contains(err.Error(), `failed calling webhook "`+name+`.example.com"`) {
			t.Errorf("%s: refused with %v, want one about %q", path, err, want)
		}
		if err := client.AdmissionregistrationV1().ValidatingWebhookConfigurations().Delete(t.Context(), name, metav1.DeleteOptions{}); err != nil {
			t.Fatal(err)
		}
	}
	judge(t, client, "lenient", program.client("/nothing"), func(w *admissionregistrationv1.ValidatingWebhook) {
		w.FailurePolicy = new(admissionregistrationv1.Ignore)
	})
	if _, err := maps.Create(t.Context(), &corev1.ConfigMap{Name: "a"}, metav1.CreateOptions{}); err != nil {
		t.Errorf("with failurePolicy Ignore: %v", err)
	}
}
