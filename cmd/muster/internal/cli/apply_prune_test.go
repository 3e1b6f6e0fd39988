package cli_test

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/cmd/muster/internal/application/apply"
	"github.com/musterhq/muster/cmd/muster/internal/application/inventory"
	"github.com/musterhq/muster/cmd/muster/internal/client/manifest"
	"github.com/musterhq/muster/internal/model/imagevolume"
	"github.com/musterhq/muster/sdk"
)

func objectYAML(version, kind, metadata, rest string) string {
	return fmt.Sprintf("---\n{apiVersion: %s, kind: %s, metadata: {name: %s}, %s}\n", version, kind, metadata, rest)
}

func coreYAML(kind, metadata string) string { return objectYAML("v1", kind, metadata, "") }

func claimYAML(metadata string) string {
	return objectYAML("v1", "PersistentVolumeClaim", metadata, claimSpecYAML)
}

const claimSpecYAML = "spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}"

// workloadYAML returns a workload with additional fields in its spec and in its pods' spec.
func workloadYAML(kind, name, spec, pod string) string {
	template := fmt.Sprintf("{metadata: {labels: {app: %s}}, spec: {containers: [{name: %[1]s, image: app}], %s}}", name, pod)
	return objectYAML("apps/v1", kind, name, fmt.Sprintf("spec: {selector: {matchLabels: {app: %s}}, template: %s, %s}", name, template, spec))
}

func deploymentsYAML(names ...string) (text string) {
	for _, name := range names {
		text += workloadYAML("Deployment", name, "", "")
	}
	return text
}

// tracked applies and prunes with one inventory in the namespace default.
type tracked struct {
	*testing.T
	apply.Config
	options inventory.Options
}

func startTracked(t *testing.T) *tracked {
	startServer(t)
	return newTracked(t, "shop")
}

func newTracked(t *testing.T, name string) *tracked {
	api := client(t)
	return &tracked{T: t,
		Client: api, Namespace: "default", Manager: "muster", Options: []sdk.WriteOption{sdk.Force()}, Out: io.Discard, Err: io.Discard,
		Inventory: &inventory.Inventory{Client: api, Namespace: "default", Name: name}}
}

func (x *tracked) ok(_ any, err error) {
	x.Helper()
	if err != nil {
		x.Fatal(err)
	}
}

func (x *tracked) try(text string) error {
	all, err := manifest.Source{}.Parse([]byte(text), "shop.yaml")
	if err != nil {
		return err
	}
	x.options = inventory.Options{Declared: inventory.Declare(all, "default")}
	return apply.Run(x.Context(), x.Config, all)
}

func (x *tracked) apply(text string) {
	x.Helper()
	x.ok(nil, x.try(text))
}

func (x *tracked) rejects(text, want string) {
	x.Helper()
	if err := x.try(text); err == nil || !strings.Contains(err.Error(), want) {
		x.Fatalf("got %v, want %q", err, want)
	}
}

// prune expects a sorted list of NAME for each deleted object, and NAME:REASON for the others. It returns the held UIDs.
func (x *tracked) prune(want string, confirmed ...types.UID) (held []types.UID) {
	x.Helper()
	x.options.Confirmed = confirmed
	result, err := x.Inventory.Prune(x.Context(), x.options)
	var got []string
	for _, item := range slices.Concat(result.Deleted, result.Held, result.Deferred, result.Released) {
		got = append(got, strings.TrimSuffix(item.Name+":"+string(item.Reason), ":"))
	}
	slices.Sort(got)
	if err != nil || strings.Join(got, " ") != want {
		x.Fatalf("got %q, %v; want %q", got, err, want)
	}
	for _, item := range result.Held {
		held = append(held, item.UID)
	}
	return held
}

func (x *tracked) sync(text, want string) (held []types.UID) {
	x.Helper()
	x.apply(text)
	return x.prune(want)
}

func getTracked[T sdk.Object](x *tracked, name string) T {
	x.Helper()
	o, err := sdk.Get[T](x.Context(), x.Client, "default", name)
	x.ok(o, err)
	return o
}

func patchTracked[T sdk.Object](x *tracked, name, subresource, patch string, args ...any) {
	x.Helper()
	text := fmt.Appendf(nil, patch, args...)
	x.ok(sdk.Patch[T](x.Context(), x.Client, "default", name, subresource, types.MergePatchType, text, sdk.FieldManager("other")))
}

func ownerOf(version, kind string, o sdk.Object) []metav1.OwnerReference {
	return []metav1.OwnerReference{{APIVersion: version, Kind: kind, Name: o.GetName(), UID: o.GetUID(), Controller: new(true)}}
}

// createPod creates a pod, as a controller and a node would.
func (x *tracked) createPod(name string, owners []metav1.OwnerReference, status corev1.PodStatus) *corev1.Pod {
	x.Helper()
	x.ok(sdk.Apply[*corev1.ServiceAccount](x.Context(), x.Client, "other", []byte(coreYAML("ServiceAccount", "default, namespace: default"))))
	pod, err := sdk.Create(x.Context(), x.Client, &corev1.Pod{
		Namespace: "default", Name: name, OwnerReferences: owners,
		Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: "app", Image: "app"}}},
	})
	x.ok(pod, err)
	status.QOSClass = pod.Status.QOSClass
	pod.Status = status
	x.ok(sdk.UpdateStatus(x.Context(), x.Client, pod))
	return pod
}

func TestApplyPruneCommand(t *testing.T) {
	startServer(t)
	for _, atomic := range []string{"false", "true"} {
		name := "atomic-" + atomic
		args := func(text string, more ...string) []string {
			return append(more, "--atomic="+atomic, "--prune=shop", "-n", name, "-f", manifests(t, "%s", coreYAML("Namespace", name)+text))
		}
		namespace := "namespace/" + name
		pruned := "secret/a in namespace " + name + " pruned"
		applied(t, namespace+" created (server dry run)\n", args("", "--dry-run")...)
		applied(t, namespace+" created\nsecret/a created\n", args(coreYAML("Secret", "a"))...)
		refused(t, []string{"nothing was pruned"}, args(coreYAML("Secret", "in/valid"))...)
		refused(t, []string{"no objects"}, "--prune=shop", "-n", name, "-f", manifests(t, ""))
		applied(t, namespace+" unchanged (server dry run)\n"+pruned+" (dry run)\n", args("", "--dry-run")...)
		applied(t, namespace+" unchanged\n"+pruned+"\n", args("")...)
		applied(t, namespace+" unchanged\nsecret/a created\n", args(coreYAML("Secret", "a"))...)
		refused(t, []string{"deleted nothing"}, args("", "--confirm-prune=unknown")...)
	}
}

func TestApplyPruneHoldsADatabaseWithWhatItNeeds(t *testing.T) {
	x := startTracked(t)
	web := deploymentsYAML("web")
	x.sync(web+coreYAML("ConfigMap", "web")+claimYAML("data")+objectYAML("v1", "Secret", "password", "stringData: {a: b}")+
		coreYAML("ServiceAccount", "account")+objectYAML("v1", "Service", "sql", "spec: {selector: {app: db}, ports: [{port: 1}]}")+
		workloadYAML("StatefulSet", "db", "", "serviceAccountName: account, volumes: [{name: d, persistentVolumeClaim: {claimName: data}}]"), "")
	held := x.sync(web, "account:Referenced data:Stateful db:Stateful password:Referenced sql:Referenced web")
	x.prune("account:Referenced data:InUse db:Stateful password:Referenced sql:Referenced", held[0])
	x.prune("account data:Stateful db password:Referenced sql", held[1])
	x.prune("data password", held[0])
	x.prune("")
}

func TestApplyPruneFindsIndirectData(t *testing.T) {
	x := startTracked(t)
	rest := deploymentsYAML("a", "b") + claimYAML("declared")
	x.sync(rest+deploymentsYAML("image", "ephemeral")+coreYAML("Secret", "generated")+coreYAML("ConfigMap", "owner")+coreYAML("Namespace", "default"), "")
	volume := corev1.ContainerStatus{Name: "app", VolumeMounts: []corev1.VolumeMountStatus{{Name: imagevolume.StatusName, MountPath: "/data"}}}
	x.createPod("image", ownerOf("apps/v1", "Deployment", getTracked[*appsv1.Deployment](x, "image")),
		corev1.PodStatus{ContainerStatuses: []corev1.ContainerStatus{volume}})
	pod := x.createPod("ephemeral", ownerOf("apps/v1", "Deployment", getTracked[*appsv1.Deployment](x, "ephemeral")), corev1.PodStatus{})
	claim := getTracked[*corev1.PersistentVolumeClaim](x, "declared")
	claim.OwnerReferences = ownerOf("v1", "ConfigMap", getTracked[*corev1.ConfigMap](x, "owner"))
	x.ok(sdk.Update(x.Context(), x.Client, claim))
	claim.ObjectMeta = metav1.ObjectMeta{Namespace: "default", Name: "scratch", OwnerReferences: ownerOf("v1", "Pod", pod)}
	x.ok(sdk.Create(x.Context(), x.Client, claim))
	patchTracked[*corev1.Secret](x, "generated", "", `{"data":{"password":"eA=="}}`)
	held := x.sync(rest, "default:InUse ephemeral:HasData generated:HasData image:HasData owner:InUse")
	x.prune("default:InUse ephemeral generated image owner:InUse", held...)
}

func TestApplyPruneHoldsAMassDeletion(t *testing.T) {
	x := startTracked(t)
	x.sync(deploymentsYAML("old"), "")
	x.sync(deploymentsYAML("a", "b")+coreYAML("Secret", "s"), "old")
	held := x.sync(deploymentsYAML("c", "d"), "a:MassDeletion b:MassDeletion s:MassDeletion")
	x.prune("a b:MassDeletion s:MassDeletion", held[0])
	x.sync(deploymentsYAML("c", "d"), "b:MassDeletion s:MassDeletion")
	x.sync(deploymentsYAML("b", "c"), "d s:MassDeletion")

	other := newTracked(t, "other")
	other.sync(coreYAML("Secret", "a")+coreYAML("Secret", "b"), "")
	other.sync(coreYAML("Secret", "c"), "a:MassDeletion b:MassDeletion")
}

func TestApplyPruneKeepsWhatARevisionNames(t *testing.T) {
	x := startTracked(t)
	x.sync(coreYAML("ConfigMap", "v1"), "")
	newTracked(t, "controller").apply(workloadYAML("ReplicaSet", "web", "replicas: 0", "volumes: [{name: c, configMap: {name: v1}}]"))
	x.sync(coreYAML("ConfigMap", "v2"), "v1:Referenced")
	x.ok(nil, sdk.Delete[*appsv1.ReplicaSet](t.Context(), x.Client, "default", "web", sdk.DeleteOptions{}))
	x.prune("v1")
}

func TestApplyPruneReleasesKeptObjects(t *testing.T) {
	x := startTracked(t)
	for _, annotation := range []string{
		"muster.io/prune: disabled", "kustomize.toolkit.fluxcd.io/prune: Disabled", "helm.sh/resource-policy: keep",
		"argocd.argoproj.io/sync-options: 'Validate=false, Prune=false'",
	} {
		x.sync(coreYAML("ConfigMap", "a")+coreYAML("Secret", "b, annotations: {"+annotation+"}"), "")
		x.sync(coreYAML("ConfigMap", "a"), "b:Kept")
		x.prune("")
		getTracked[*corev1.Secret](x, "b")
	}
	x.sync(coreYAML("ConfigMap", "a")+claimYAML("data")+coreYAML("Secret", "password"), "")
	x.options.Forget = x.sync(coreYAML("ConfigMap", "a"), "data:Stateful password:Referenced")
	x.prune("data:Kept password:Kept")
}

func TestApplyPruneKeepsObjectsThatMove(t *testing.T) {
	from := startTracked(t)
	to := newTracked(t, "renamed")
	stays := coreYAML("Secret", "stays")
	moves := coreYAML("Secret", "moves") + objectYAML("rbac.authorization.k8s.io/v1", "ClusterRole", "role", "")
	from.sync(stays+moves, "")
	uid := getTracked[*corev1.Secret](from, "moves").UID
	all := from.options.Declared
	from.apply(stays)
	from.options.Elsewhere = all
	from.prune("moves:Moving role:Moving")
	to.sync(moves, "")
	from.sync(stays, "")
	if getTracked[*corev1.Secret](from, "moves").UID != uid {
		t.Error("the Secret was recreated")
	}
	from.options = inventory.Options{} // The manifests have vanished.
	from.prune("stays", from.prune("stays:Requested")...)
	from.prune("")
}

func TestApplyPruneDistrustsTheInventory(t *testing.T) {
	x := startTracked(t)
	x.apply(coreYAML("Secret", "a"))
	concurrent := newTracked(t, "shop")
	concurrent.rejects(coreYAML("Secret", "partial")+coreYAML("Secret", "INVALID"), "not applied")
	for _, options := range []inventory.Options{x.options, concurrent.options} {
		if _, err := x.Inventory.Prune(t.Context(), options); !errors.Is(err, inventory.ErrIncomplete) {
			t.Fatalf("after a failed apply: got %v", err)
		}
	}
	// A restore changes the UID.
	restored := getTracked[*corev1.Secret](x, "partial")
	x.ok(nil, sdk.Delete[*corev1.Secret](t.Context(), x.Client, "default", "partial", sdk.DeleteOptions{}))
	restored.UID = ""
	restored.ResourceVersion = ""
	x.ok(sdk.Create(t.Context(), x.Client, restored))
	x.sync(coreYAML("Secret", "a"), "partial")

	const edit = `{"data":{"objects":%q}}`
	newTracked(t, "other").apply(coreYAML("Secret", "foreign"))
	patchTracked[*corev1.ConfigMap](x, "muster-inventory-shop", "", edit, `{"kind":"Secret","namespace":"default","name":"foreign"}`)
	x.sync(coreYAML("Secret", "a"), "")
	patchTracked[*corev1.ConfigMap](x, "muster-inventory-shop", "", edit, "secret/a")
	x.rejects(coreYAML("Secret", "a"), "invalid line")
}

func TestApplyPruneLimits(t *testing.T) {
	x := startTracked(t)
	var text strings.Builder
	var names []string
	for i := range 101 { // more than one transaction
		names = append(names, fmt.Sprintf("s%03d", i))
		text.WriteString(coreYAML("Secret", names[i]))
	}
	x.sync(text.String()+coreYAML("Secret", "a"), "")
	x.sync(coreYAML("Secret", "a"), strings.Join(names, " "))
	x.rejects(coreYAML("Secret", strings.Repeat("a", 1<<20)), "several inventories")
}
