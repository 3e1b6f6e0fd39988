package cli_test

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	admissionv1 "k8s.io/api/admission/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/cmd/muster/internal/cli"
	"github.com/musterhq/muster/internal/testing/poll"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/kubeconfig"
)

const (
	toy       = "---\n{apiVersion: example.com/v1, kind: Toy, metadata: {name: bear, namespace: play}, spec: {size: 3}}\n"
	namespace = "---\n{apiVersion: v1, kind: Namespace, metadata: {name: play}}\n"
	// toys is the CRD of Toy.
	toys = `---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: toys.example.com}
spec:
  group: example.com
  scope: Namespaced
  names: {plural: toys, singular: toy, kind: Toy, listKind: ToyList}
  versions:
  - name: v1
    served: true
    storage: true
    subresources: {status: {}}
    schema: {openAPIV3Schema: {type: object, properties: {spec: {type: object, properties: {size: {type: integer, maximum: 9}}}, status: {type: object, x-kubernetes-preserve-unknown-fields: true}}}}
`
	// webhook validates toys. It has placeholders for the URL and the certificate.
	webhook = `---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata: {name: toys}
webhooks:
- name: toys.example.com
  clientConfig: {url: %q, caBundle: %s}
  rules: [{operations: ["*"], apiGroups: [example.com], apiVersions: ["*"], resources: [toys]}]
  sideEffects: None
  admissionReviewVersions: [v1]
`
)

// told is a standard error stream that calls a function once a text is written.
type told struct {
	bytes.Buffer
	text string
	then func()
	once sync.Once
}

func (w *told) Write(p []byte) (int, error) {
	if strings.Contains(string(p), w.text) {
		w.once.Do(w.then)
	}
	return w.Buffer.Write(p)
}

// expiring is a context whose deadline passes when done is closed.
type expiring struct {
	context.Context
	done chan struct{}
}

func (c expiring) Done() <-chan struct{} { return c.done }

func (c expiring) Err() error {
	select {
	case <-c.done:
		return context.DeadlineExceeded
	default:
		return nil
	}
}

// timesOut runs muster apply with a deadline that passes when the command prints progress, and
// requires an error that contains all of want.
func timesOut(t *testing.T, progress string, want []string, args ...string) {
	t.Helper()
	ctx := expiring{context.Background(), make(chan struct{})}
	command := cli.Command()
	command.SetArgs(append([]string{"apply", "--timeout", poll.Limit.String()}, args...))
	command.SetOut(io.Discard)
	command.SetErr(&told{text: progress, then: func() { close(ctx.done) }})
	err := command.ExecuteContext(ctx)
	for _, w := range want {
		if err == nil || !strings.Contains(err.Error(), w) {
			t.Errorf("muster apply %s: %v\nwant: %s", strings.Join(args, " "), err, w)
		}
	}
}

// One command applies an operator's directory, even if a resource precedes its CRD and its namespace, and its
// webhook is still starting.
func TestApplyWaitsForDependencies(t *testing.T) {
	startServer(t)
	var starts atomic.Bool
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !starts.Load() {
			http.Error(w, "not yet", http.StatusServiceUnavailable)
			return
		}
		review := &admissionv1.AdmissionReview{}
		_ = json.NewDecoder(r.Body).Decode(review)
		review.Response = &admissionv1.AdmissionResponse{UID: review.Request.UID, Allowed: true}
		_ = json.NewEncoder(w).Encode(review)
	}))
	defer server.Close()
	certificate := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	file := manifests(t, "%s", toy+fmt.Sprintf(webhook, server.URL, base64.StdEncoding.EncodeToString(certificate))+toys+namespace)

	var out bytes.Buffer
	errs := &told{text: `Waiting to apply toy.example.com/bear in namespace play: `, then: func() { starts.Store(true) }}
	code := cli.Main(cli.Command(), []string{"apply", "-f", file}, &out, errs)
	const want = "namespace/play created\ncustomresourcedefinition.apiextensions.k8s.io/toys.example.com created\n" +
		"validatingwebhookconfiguration.admissionregistration.k8s.io/toys created\ntoy.example.com/bear created\n"
	if code != 0 || out.String() != want || !strings.Contains(errs.String(), `failed calling webhook "toys.example.com"`) {
		t.Errorf("code %d\n%s%s\nwant:\n%s", code, &out, errs, want)
	}
	applied(t, strings.ReplaceAll(want, " created", " unchanged"), "-f", file)

	// After the timeout, the error names the dependency.
	starts.Store(false)
	timesOut(t, "Waiting to apply toy.example.com/bear", []string{"timed out after applying 0 of 1 objects", "toy.example.com/bear in namespace play (", "failed calling webhook"},
		"-f", manifests(t, "%s", strings.Replace(toy, "3", "4", 1)))
}

// client connects to the server in KUBECONFIG.
func client(t *testing.T) *sdk.Client {
	t.Helper()
	config, err := kubeconfig.Load("")
	if err != nil {
		t.Fatal(err)
	}
	c, err := sdk.Dial(config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return c
}

// A terminating object does not count as applied.
func TestApplyWaitsForDeletions(t *testing.T) {
	startServer(t)
	const held = "{apiVersion: v1, kind: ConfigMap, metadata: {name: held, namespace: default, finalizers: [%s]}}"
	applied(t, "configmap/held created\n", "-f", manifests(t, held, "example.com/a"))
	c := client(t)
	if err := sdk.Delete[*corev1.ConfigMap](t.Context(), c, "default", "held", sdk.DeleteOptions{}); err != nil {
		t.Fatal(err)
	}
	release := func() {
		_, err := sdk.Patch[*corev1.ConfigMap](t.Context(), c, "default", "held", "", types.MergePatchType, []byte(`{"metadata":{"finalizers":null}}`))
		if err != nil {
			t.Error(err)
		}
	}
	errs := &told{text: "is being deleted and is waiting for finalizers: example.com/a", then: release}
	var out bytes.Buffer
	if code := cli.Main(cli.Command(), []string{"apply", "-f", manifests(t, held, "")}, &out, errs); code != 0 || out.String() != "configmap/held created\n" {
		t.Errorf("code %d\n%s%s", code, &out, errs)
	}
}

// An atomic apply waits for terminating objects too, because changes to them would be lost.
func TestApplyAtomicWaitsForDeletions(t *testing.T) {
	startServer(t)
	const held = "{apiVersion: v1, kind: ConfigMap, metadata: {name: held, namespace: default, finalizers: [%s]}}"
	applied(t, "configmap/held created\n", "-f", manifests(t, held, "example.com/a"))
	c := client(t)
	if err := sdk.Delete[*corev1.ConfigMap](t.Context(), c, "default", "held", sdk.DeleteOptions{}); err != nil {
		t.Fatal(err)
	}
	file := manifests(t, held, "")
	refused(t, []string{"muster: "}, "--atomic", "--timeout", "10ms", "-f", file) // The flag ends the command at any step.
	timesOut(t, "is being deleted", []string{"nothing was applied: configmap/held in namespace default (", "is being deleted and is waiting for finalizers: example.com/a"}, "--atomic", "-f", file)
	release := func() {
		_, err := sdk.Patch[*corev1.ConfigMap](t.Context(), c, "default", "held", "", types.MergePatchType, []byte(`{"metadata":{"finalizers":null}}`))
		if err != nil {
			t.Error(err)
		}
	}
	errs := &told{text: "is being deleted and is waiting for finalizers: example.com/a", then: release}
	var out bytes.Buffer
	if code := cli.Main(cli.Command(), []string{"apply", "--atomic", "-f", file}, &out, errs); code != 0 || out.String() != "configmap/held created\n" {
		t.Errorf("code %d\n%s%s", code, &out, errs)
	}
}

// Switching from kubectl apply causes no conflicts, and fields that left the manifest are removed.
func TestApplyTakesOverFromKubectl(t *testing.T) {
	startServer(t)
	c := client(t)
	for _, flags := range [][]string{nil, {"--atomic"}} {
		written := &corev1.ConfigMap{
			Namespace: "default", Name: "a", Annotations: map[string]string{corev1.LastAppliedConfigAnnotation: "{}"},
			Data: map[string]string{"color": "red", "size": "3"},
		}
		if _, err := sdk.Create(t.Context(), c, written, sdk.FieldManager("kubectl-client-side-apply")); err != nil {
			t.Fatal(err)
		}
		file := manifests(t, "{apiVersion: v1, kind: ConfigMap, metadata: {name: a, namespace: default}, data: {color: blue}}")
		applied(t, "configmap/a configured (server dry run)\n", append(flags, "--dry-run", "-f", file)...)
		applied(t, "configmap/a configured\n", append(flags, "-f", file)...)
		applied(t, "configmap/a unchanged\n", append(flags, "-f", file)...)
		got, err := sdk.Get[*corev1.ConfigMap](t.Context(), c, "default", "a")
		if err != nil || len(got.Data) != 1 || got.Data["color"] != "blue" || len(got.Annotations) != 0 {
			t.Errorf("%q: %v %v, %v", flags, got.Data, got.Annotations, err)
		}
		if err := sdk.Delete[*corev1.ConfigMap](t.Context(), c, "default", "a", sdk.DeleteOptions{}); err != nil {
			t.Fatal(err)
		}
	}
}

// An aggregated API is detected whether its APIService exists or is in the manifests.
func TestApplyRejectsAggregatedAPIs(t *testing.T) {
	startServer(t)
	const service = "{apiVersion: apiregistration.k8s.io/v1, kind: APIService, metadata: {name: v1.toys.example}, spec: {group: toys.example, version: v1, " +
		"groupPriorityMinimum: 100, versionPriority: 100, service: {name: toys, namespace: default}}}\n---\n"
	const object = "{apiVersion: toys.example/v1, kind: Toy, metadata: {name: a}}\n"
	refused(t, []string{"1 of 2 objects were not applied", "toys.example/v1 is an aggregated API (APIService v1.toys.example)"}, "-f", manifests(t, "%s", service+object))
	refused(t, []string{"toys.example/v1 is an aggregated API (APIService v1.toys.example)"}, "-f", manifests(t, "%s", object))
}

// A kind without a CRD is rejected immediately, even while other objects wait.
func TestApplyRejectsUnknownKindsImmediately(t *testing.T) {
	startServer(t)
	bad := strings.Replace(toys, "maximum: 9", "maximum: many", 1)
	refused(t, []string{"2 of 3 objects were not applied", "maximum: expected numeric", `no matches for kind "Toy" in version "example.com/v1"`}, "-f", manifests(t, "%s", toy+bad+namespace))
	applied(t, "customresourcedefinition.apiextensions.k8s.io/toys.example.com created\n", "-f", manifests(t, "%s", toys))
	refused(t, []string{"1 of 2 objects were not applied", "did you mean Toy?"}, "-f", manifests(t, "%s", toy+strings.Replace(toy, "Toy", "Toyy", 1)))
	refused(t, []string{"1 of 2 objects were not applied", "this cluster does not serve it"}, "-f", manifests(t, "%s", toy+strings.Replace(toy, "example.com", "example.org", 1)))
}

// A CRD and its first objects are applied in one transaction.
func TestApplyAtomicCreatesCRDWithItsObjects(t *testing.T) {
	startServer(t)
	all := toy + toys + namespace
	bad := strings.Replace(all, "size: 3", "size: 10", 1)
	refused(t, []string{"nothing was applied: toy.example.com/bear in namespace play (", "spec.size in body should be less than or equal to 9"}, "--atomic", "-f", manifests(t, "%s", bad))
	refused(t, []string{`no matches for kind "Toy"`}, "--atomic", "-f", manifests(t, "%s", toy))

	const want = "toy.example.com/bear created\ncustomresourcedefinition.apiextensions.k8s.io/toys.example.com created\nnamespace/play created\n"
	file := manifests(t, "%s", all)
	applied(t, strings.ReplaceAll(want, "\n", " (server dry run)\n"), "--atomic", "--dry-run", "-f", file)
	applied(t, want, "--atomic", "-f", file)
	applied(t, strings.ReplaceAll(want, " created", " unchanged"), "--atomic", "-f", file)

	// An object is validated against the schema in the same transaction.
	more := strings.Replace(strings.Replace(all, "size: 3", "size: 3, color: brown", 1), "size: {", "color: {type: string}, size: {", 1)
	changed := strings.Replace(strings.ReplaceAll(want, " created", " configured"), "play configured", "play unchanged", 1)
	refused(t, []string{"nothing was applied: toy.example.com/bear", "color"}, "--atomic", "-f", manifests(t, "%s", strings.Replace(more, "color: {type: string}, ", "", 1)))
	applied(t, changed, "--atomic", "-f", manifests(t, "%s", more))
}

// A dry run of an object takes the preceding objects into account.
func TestApplyDryRun(t *testing.T) {
	startServer(t)
	file := manifests(t, "%s", toy+strings.Replace(strings.Replace(toy, "bear", "whale", 1), "3", "10", 1)+toys+namespace)
	out := refused(t, []string{"1 of 4 objects would not be applied", "toy.example.com/whale in namespace play ("}, "--dry-run", "-f", file)
	// Objects beyond the first transaction's limit still find the namespace.
	var many strings.Builder
	for i := range sdk.MaxOperations + 5 {
		fmt.Fprintf(&many, "---\n{apiVersion: v1, kind: ConfigMap, metadata: {name: c%d, namespace: play}}\n", i)
	}
	if code, out, errs := run("apply", "--dry-run", "-f", manifests(t, "%s", many.String()+namespace)); code != 0 || strings.Count(out, "namespace/play") != 1 || strings.Count(out, "configmap/") != sdk.MaxOperations+5 {
		t.Errorf("many: code %d, %d ConfigMaps, %.300s", code, strings.Count(out, "configmap/"), errs)
	}
	const want = "namespace/play created (server dry run)\ncustomresourcedefinition.apiextensions.k8s.io/toys.example.com created (server dry run)\n" +
		"toy.example.com/bear created (server dry run)\n"
	if out != want {
		t.Errorf("said:\n%s", out)
	}
}

// With --wait, a wave is applied when the previous wave is ready, in any file order. Blocking objects are reported.
func TestApplyWaitsForWaves(t *testing.T) {
	startServer(t)
	const later = "---\n{apiVersion: v1, kind: ConfigMap, metadata: {name: later, namespace: play, annotations: {argocd.argoproj.io/sync-wave: \"1\"}}}\n"
	c := client(t)
	say := func(ready string) func() {
		return func() {
			if _, err := sdk.Get[*corev1.ConfigMap](t.Context(), c, "play", "later"); !apierrors.IsNotFound(err) {
				t.Errorf("the second wave did not wait: %v", err)
			}
			status := fmt.Sprintf(`{"status":{"conditions":[{"type":"Ready","status":%q,"message":"the paint dries"}]}}`, ready)
			kind := schema.GroupVersionKind{Group: "example.com", Version: "v1", Kind: "Toy"}
			if _, err := sdk.DynamicOf(c, kind).Patch(t.Context(), "play", "bear", "status", types.MergePatchType, []byte(status)); err != nil {
				t.Error(err)
			}
		}
	}
	file := manifests(t, "%s", later+toy+toys+namespace)
	out := &told{text: "toy.example.com/bear created", then: say("False")}
	errs := &told{text: "Waiting for toy.example.com/bear in namespace play: the paint dries", then: say("True")}
	const want = "namespace/play created\ncustomresourcedefinition.apiextensions.k8s.io/toys.example.com created\n" +
		"toy.example.com/bear created\ntoy.example.com/bear in namespace play ready\nconfigmap/later created\n"
	if code := cli.Main(cli.Command(), []string{"apply", "--wait", "-f", file}, out, errs); code != 0 || out.String() != want {
		t.Errorf("code %d\n%s%s\nwant:\n%s", code, out, errs, want)
	}
	again := strings.ReplaceAll(strings.ReplaceAll(want, "toy.example.com/bear in namespace play ready\n", ""), " created", " unchanged")
	applied(t, again, "--wait", "-f", file)

	// A kind without a status is not waited for, and is not reported as ready.
	plain := strings.ReplaceAll(strings.Replace(toys, ", status: {type: object, x-kubernetes-preserve-unknown-fields: true}", "", 1), "toy", "plan")
	plain = strings.ReplaceAll(plain, "Toy", "Plan")
	applied(t, "customresourcedefinition.apiextensions.k8s.io/plans.example.com created\nplan.example.com/a created\n", "--wait",
		"-f", manifests(t, "%s", plain+"---\n{apiVersion: example.com/v1, kind: Plan, metadata: {name: a, namespace: play}}\n"))

	refused(t, []string{`sync-wave: "soon" is not an integer`}, "--wait", "-f", manifests(t, "%s", strings.Replace(later, `"1"`, "soon", 1)))
	// A hook runs again, even if its immutable template has changed.
	// An object with a hook's name that is not a hook is kept. A hook is deleted after success if its policy says so.
	const hooked = `{apiVersion: batch/v1, kind: Job, metadata: {name: before, namespace: play, annotations: {helm.sh/hook: pre-install, helm.sh/hook-delete-policy: "%s"}},
 spec: {suspend: true, template: {spec: {restartPolicy: Never, containers: [{name: a, image: "a:%s"}]}}}}`
	for _, step := range [][3]string{{"", "1", "job.batch/before created\n"}, {"", "2", "job.batch/before created\n"},
		{"before-hook-creation,hook-succeeded", "3", "job.batch/before created\njob.batch/before deleted\n"}} {
		applied(t, step[2], "--wait", "-f", manifests(t, hooked, step[0], step[1]))
	}
	for _, step := range [][3]string{{"", "4", "job.batch/before created\n"}, {"hook-succeeded,before-hook-creation", "5", "job.batch/before created\njob.batch/before deleted\n"}} {
		applied(t, step[2], "--atomic", "--wait", "-f", manifests(t, hooked, step[0], step[1]))
	}
	applied(t, "job.batch/before created\n", "-f", manifests(t, "%s", strings.Replace(fmt.Sprintf(hooked, "", "1"), "helm.sh/hook:", "none:", 1)))
	refused(t, []string{"field is immutable", "delete the object and apply it again"}, "--wait", "-f", manifests(t, hooked, "", "2"))

	// Without a controller a Deployment has no pods.
	timesOut(t, "Waiting for deployment.apps/web", []string{"1 of 1 objects were not ready when the wait timed out", "deployment.apps/web in namespace play: "}, "--wait",
		"-f", manifests(t, "%s", namespace+"---\n"+strings.Split(strings.Replace(fmt.Sprintf(shop, "1", ""), "namespace: shop", "namespace: play", 1), "---")[0]))
}

// A Job that is deleted as soon as it completes still counts as complete.
func TestApplyAcceptsJobDeletedAfterCompletion(t *testing.T) {
	startServer(t)
	c := client(t)
	const done = `{"status": {"startTime": "2026-01-01T00:00:00Z", "completionTime": "2026-01-01T00:00:01Z", "succeeded": 1,
		"conditions": [{"type": "SuccessCriteriaMet", "status": "True"}, {"type": "Complete", "status": "True"}]}}`
	vanish := func() {
		if _, err := sdk.Patch[*batchv1.Job](t.Context(), c, "default", "a", "status", types.MergePatchType, []byte(done)); err != nil {
			t.Error(err)
		}
		if err := sdk.Delete[*batchv1.Job](t.Context(), c, "default", "a", sdk.DeleteOptions{Propagation: metav1.DeletePropagationBackground}); err != nil {
			t.Error(err)
		}
	}
	var out bytes.Buffer
	errs := &told{text: "Waiting for job.batch/a in namespace default: Completed: 0/1", then: vanish}
	file := manifests(t, "{apiVersion: batch/v1, kind: Job, metadata: {name: a}, spec: {ttlSecondsAfterFinished: 0, template: {spec: {restartPolicy: Never, containers: [{name: a, image: a}]}}}}")
	if code := cli.Main(cli.Command(), []string{"apply", "--wait", "--timeout", poll.Limit.String(), "-f", file}, &out, errs); code != 0 || !strings.HasSuffix(out.String(), "job.batch/a in namespace default ready\n") {
		t.Errorf("code %d\n%s%s", code, &out, errs)
	}
}
