package cli_test

import (
	"fmt"
	"net/http"
	"os"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/clientcmd"
)

type roundTripper func(*http.Request) (*http.Response, error)

func (f roundTripper) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

// oneRun returns the client of one run of a program. Only kubectl has a session.
func oneRun(userAgent, session string) kubernetes.Interface {
	config := succeeds(clientcmd.BuildConfigFromFlags("", os.Getenv("KUBECONFIG")))
	config.QPS, config.NextProtos, config.UserAgent = -1, []string{"http/1.1"}, userAgent
	config.Wrap(func(next http.RoundTripper) http.RoundTripper {
		return roundTripper(func(r *http.Request) (*http.Response, error) {
			r = r.Clone(r.Context())
			r.Header.Set("Kubectl-Session", session)
			return next.RoundTrip(r)
		})
	})
	return succeeds(kubernetes.NewForConfig(config))
}

// configMaps writes and checks ConfigMaps that are given as NAMESPACE/NAME.
type configMaps struct {
	t      *testing.T
	client kubernetes.Interface
}

func (c configMaps) create(ref, color string) {
	namespace, name, _ := strings.Cut(ref, "/")
	object := &corev1.ConfigMap{Name: name, Data: map[string]string{"color": color}}
	succeeds(c.client.CoreV1().ConfigMaps(namespace).Create(c.t.Context(), object, metav1.CreateOptions{}))
}

func (c configMaps) patch(ref, patch string) {
	namespace, name, _ := strings.Cut(ref, "/")
	succeeds(c.client.CoreV1().ConfigMaps(namespace).Patch(c.t.Context(), name, types.MergePatchType, []byte(patch), metav1.PatchOptions{}))
}

func (c configMaps) paint(ref, color string) {
	c.patch(ref, fmt.Sprintf(`{"data":{"color":%q}}`, color))
}

func (c configMaps) delete(ref string) {
	namespace, name, _ := strings.Cut(ref, "/")
	succeeds(0, c.client.CoreV1().ConfigMaps(namespace).Delete(c.t.Context(), name, metav1.DeleteOptions{}))
}

// expect checks a color. The empty color means that the ConfigMap does not exist.
func (c configMaps) expect(ref, color string) {
	c.t.Helper()
	namespace, name, _ := strings.Cut(ref, "/")
	got, err := c.client.CoreV1().ConfigMaps(namespace).Get(c.t.Context(), name, metav1.GetOptions{})
	if (err != nil && !apierrors.IsNotFound(err)) || got.Data["color"] != color {
		c.t.Errorf("%s has %v (%v), want the color %q", ref, got.Data, err, color)
	}
}

func TestUndoRevertsAllChangesOfOneCommand(t *testing.T) {
	admin := configMaps{t, startWithHistory(t)}
	kubectl := func(session string) configMaps { return configMaps{t, oneRun("kubectl/v1", session)} }
	const a, b, c, other = "default/a", "kube-public/b", "default/c", "default/other"
	for _, ref := range []string{a, b, other} {
		admin.create(ref, "red")
	}

	deletion := kubectl("delete")
	deletion.delete(a)
	kubectl("concurrent").paint(other, "green")
	deletion.delete(b)
	prints(t, 0, "undo -n kube-public --yes", "covers the whole command")
	admin.expect(a, "red")
	admin.expect(b, "red")
	admin.expect(other, "green")

	apply := kubectl("apply")
	apply.paint(a, "green")
	admin.patch(a, `{"data":{"size":"1"}}`)
	apply.paint(a, "blue")
	apply.create(c, "blue")
	if out := prints(t, 0, "undo cm/a --dry-run", "blue → red", "To undo all of it"); strings.Contains(out, "configmap/c") {
		t.Errorf("the undo of one object covers another:\n%s", out)
	}
	if out := prints(t, 0, "undo --yes"); strings.Contains(out, "-  size") {
		t.Errorf("another client's field is reverted:\n%s", out)
	}
	admin.expect(a, "red")
	admin.expect(c, "")

	replace := kubectl("replace")
	replace.delete(a)
	replace.create(a, "blue")
	id := latestChange(t)
	prints(t, 0, "undo cm/a --yes", "blue → red")
	admin.expect(a, "red")
	admin.delete(a) // as for an immutable field
	prints(t, 0, fmt.Sprint("undo --yes ", id), "create default/configmap/a")
	admin.expect(a, "red")

	const two = "{apiVersion: v1, kind: ConfigMap, metadata: {name: c}, data: {color: red}}\n---\n" +
		"{apiVersion: v1, kind: ConfigMap, metadata: {name: d}, data: {color: red}}"
	prints(t, 0, "apply -f "+manifests(t, two))
	prints(t, 0, "undo --yes")
	admin.expect(c, "")
	admin.expect("default/d", "")

	// That undo has only deletions, which name no field manager.
	prints(t, 1, "undo --yes", "is itself an undo")
	prints(t, 1, "undo cm/c --yes", "is itself an undo")
	prints(t, 0, fmt.Sprint("undo --yes ", latestChange(t)), "repeats the original change")
	admin.expect(c, "red")
}

func TestUndoOfAnObjectStaysInItsNamespace(t *testing.T) {
	admin := configMaps{t, startWithHistory(t)}
	apply := configMaps{t, oneRun("kubectl/v1", "apply")}
	const staging, production = "default/a", "kube-public/a"
	for _, ref := range []string{staging, production} {
		admin.create(ref, "red")
		apply.paint(ref, "blue")
	}
	id := latestChange(t)
	prints(t, 0, "undo cm/a --yes")
	admin.expect(staging, "red")
	admin.expect(production, "blue")

	admin.paint(staging, "blue")
	prints(t, 0, fmt.Sprint("undo -n kube-public --only cm/a --yes ", id))
	admin.expect(staging, "blue")
	admin.expect(production, "red")
}

func TestUndoOfACommandWithANamespace(t *testing.T) {
	admin := configMaps{t, startWithHistory(t)}
	const manifest = "{apiVersion: v1, kind: Namespace, metadata: {name: shop, labels: {color: %[1]s}}}\n---\n" +
		"{apiVersion: v1, kind: ConfigMap, metadata: {name: a, namespace: shop}, data: {color: %[1]s}}"
	prints(t, 0, "apply -f "+manifests(t, manifest, "red"))
	id := latestChange(t)
	prints(t, 1, "undo -n shop --yes", "created namespace/shop", fmt.Sprint("muster undo ", id))
	prints(t, 0, "undo -n shop --exclude namespace/shop --dry-run", "delete shop/configmap/a")
	prints(t, 1, fmt.Sprint("undo --exclude cm/a --yes ", id), "would also delete configmap/a")
	prints(t, 0, fmt.Sprint("undo --dry-run ", id), "delete namespace/shop")

	prints(t, 0, "apply -f "+manifests(t, manifest, "blue"))
	prints(t, 0, "undo namespace/shop --yes", "blue → red")
	admin.expect("shop/a", "blue")
}

func TestUndoSkipsRolloutRequests(t *testing.T) {
	client := startWithHistory(t)
	patch := func(body string) {
		succeeds(client.AppsV1().Deployments("shop").Patch(t.Context(), "web", types.MergePatchType, []byte(body), metav1.PatchOptions{}))
	}
	prints(t, 0, "apply -f "+manifests(t, shop, "1", "red"))
	patch(`{"spec":{"template":{"metadata":{"labels":{"release":"two"}}}}}`)
	configMaps{t, client}.paint("shop/settings", "blue")
	patch(`{"metadata":{"annotations":{"muster.io/rollout-request":"promote web-a/0/0"}}}`)
	patch(`{"metadata":{"annotations":{"muster.io/rollout-request":"promote web-a/0/1"}}}`)
	prints(t, 1, fmt.Sprint("undo --yes ", latestChange(t)), "run `muster undo deployment/web -n shop`")
	prints(t, 0, "undo -n shop --dry-run", `(?m)^- +release: two`)
	prints(t, 0, "undo deploy/web -n shop --yes", `(?m)^- +release: two`)
}

func TestUndoLeavesReleasesToHelm(t *testing.T) {
	admin := configMaps{t, startWithHistory(t)}
	helm := configMaps{t, oneRun("Helm/3", "")}
	admin.create("default/web", "blue")
	admin.create("default/pruned", "blue")
	helm.patch("default/web", `{"metadata":{"annotations":{"meta.helm.sh/release-name":"site"}},"data":{"color":"red"}}`)
	helm.delete("default/pruned")
	record := &corev1.Secret{
		Name: "sh.helm.release.v1.site.v2", Labels: map[string]string{"owner": "helm", "name": "site"}}
	succeeds(oneRun("embedded", "").CoreV1().Secrets("default").Create(t.Context(), record, metav1.CreateOptions{}))

	prints(t, 1, "undo --yes", "helm rollback site -n default")
	prints(t, 1, "undo cm/web --yes", "helm rollback site -n default")
	prints(t, 1, "undo cm/pruned --yes", "helm rollback")
	admin.paint("default/web", "green")
	prints(t, 0, "undo --yes", "The Helm release site manages this object")
	admin.expect("default/web", "red")
}
