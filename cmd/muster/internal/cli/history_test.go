package cli_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"regexp"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/kubeconfig"
	"github.com/musterhq/muster/cmd/muster/internal/client/history"
	undov1 "github.com/musterhq/muster/proto/muster/undo/v1"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/services/apiserver"
)

// startWithHistory starts a server that has a journal, and returns the administrator's client.
func startWithHistory(t *testing.T) kubernetes.Interface {
	t.Helper()
	startServer(t, func(c *apiserver.Config) { c.History = apiserver.HistoryConfig{Days: 1, SizeMiB: 16} })
	config := succeeds(clientcmd.BuildConfigFromFlags("", os.Getenv("KUBECONFIG")))
	config.QPS, config.NextProtos = -1, []string{"http/1.1"} // An open HTTP/2 connection would delay the shutdown.
	return succeeds(kubernetes.NewForConfig(config))
}

func succeeds[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// prints runs a command, and checks its exit code and that its output matches the regular expressions.
func prints(t *testing.T, wantCode int, command string, want ...string) string {
	t.Helper()
	code, out, errs := run(strings.Fields(command)...)
	if code != wantCode {
		t.Fatalf("muster %s: code %d\n%s%s", command, code, out, errs)
	}
	for _, w := range want {
		if !regexp.MustCompile(w).MatchString(out + errs) {
			t.Errorf("muster %s:\n%s%s\nwant: %s", command, out, errs, w)
		}
	}
	return out
}

func latestChange(t *testing.T) uint64 {
	t.Helper()
	var list history.Changes
	if err := json.Unmarshal([]byte(prints(t, 0, "history -A -o json --limit 1")), &list); err != nil {
		t.Fatal(err)
	}
	return list.Changes[0].ID
}

func TestUndoUpdate(t *testing.T) {
	client := startWithHistory(t)
	prints(t, 0, "apply --atomic -f "+manifests(t, shop, "1", "red"))
	setImage := func(image string) uint64 {
		succeeds(client.AppsV1().Deployments("shop").Patch(t.Context(), "web", types.StrategicMergePatchType,
			fmt.Appendf(nil, `{"spec":{"template":{"spec":{"containers":[{"name":"web","image":%q}]}}}}`, image), metav1.PatchOptions{FieldManager: "kubectl-set"}))
		return latestChange(t)
	}
	first, second := setImage("web:2"), setImage("web:3")
	prints(t, 0, "history -n shop", `deployment/web +image: web:2 → web:3`, `configmap/settings +created`)
	prints(t, 0, "history deploy/web -n shop", `(?m)^- +- image: web:2\n\+ +- image: web:3$`)
	prints(t, 1, fmt.Sprint("undo --yes ", first), fmt.Sprintf("image of deployment/web has changed since, in change %d", second))
	prints(t, 1, "undo -n shop", "use --yes")
	prints(t, 0, "undo -n shop --dry-run", "update shop/deployment/web: image: web:3 → web:2")
	if got := latestChange(t); got != second {
		t.Fatalf("change %d was made without a confirmation", got)
	}
	prints(t, 0, "undo deploy/web -n shop --yes", "web:3 → web:2", "is undone")
	prints(t, 1, "undo deploy/web -n shop --yes", "is itself an undo")
	prints(t, 0, fmt.Sprint("undo --yes ", latestChange(t)), "web:2 → web:3")
	prints(t, 0, fmt.Sprint("undo --yes ", second))
	prints(t, 0, fmt.Sprint("undo --yes ", first), "web:2 → jwilder/whoami")
	// The image belongs to the first manager again, so changing it is no conflict.
	prints(t, 0, "apply -f "+manifests(t, strings.ReplaceAll(shop, "jwilder/whoami", "web:4"), "1", "red"))

	prints(t, 0, "history forget cm/settings --dry-run", "no changes of cm/settings in namespace default")
	prints(t, 0, "history forget cm/settings -n shop --yes", "The history is erased")
	if out := prints(t, 0, "history cm/settings -n shop", "history erased"); strings.Contains(out, "color") {
		t.Errorf("the erased content is shown:\n%s", out)
	}
}

const shopContents = `---
{apiVersion: v1, kind: Secret, metadata: {name: db, namespace: shop}, stringData: {password: hunter2}}
---
{apiVersion: v1, kind: Service, metadata: {name: web, namespace: shop}, spec: {type: NodePort, clusterIP: 10.96.0.77, ports: [{port: 80, nodePort: 30077}]}}
---
{apiVersion: v1, kind: ServiceAccount, metadata: {name: default, namespace: shop}, imagePullSecrets: [{name: db}]}
---
{apiVersion: v1, kind: ResourceQuota, metadata: {name: q, namespace: shop}, spec: {hard: {configmaps: "9"}}}
---
{apiVersion: batch/v1, kind: Job, metadata: {name: import, namespace: shop}, spec: {template: {spec: {restartPolicy: Never, containers: [{name: c, image: i}]}}}}
---
{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data, namespace: shop}, spec: {volumeName: v, accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}
---
{apiVersion: v1, kind: PersistentVolume, metadata: {name: v}, spec: {accessModes: [ReadWriteOnce], capacity: {storage: 1Gi}, hostPath: {path: /v}, claimRef: {namespace: shop, name: data, uid: old}}}
`

func TestUndoNamespaceDeletion(t *testing.T) {
	client, ctx := startWithHistory(t), t.Context()
	core := client.CoreV1()
	prints(t, 0, "apply --atomic -f "+manifests(t, shop+shopContents, "1", "red"))
	succeeds(0, core.Namespaces().Delete(ctx, "shop", metav1.DeleteOptions{}))
	prints(t, 1, "undo ns/shop --yes", "namespace/shop is still terminating")

	// These requests stand in for the namespace controller.
	succeeds(core.PersistentVolumeClaims("shop").Patch(ctx, "data", types.MergePatchType, []byte(`{"metadata":{"finalizers":null}}`), metav1.PatchOptions{}))
	for group, resources := range map[string]string{"/api/v1": "secrets services serviceaccounts configmaps resourcequotas persistentvolumeclaims", "/apis/apps/v1": "deployments", "/apis/batch/v1": "jobs"} {
		for resource := range strings.FieldsSeq(resources) {
			succeeds(core.RESTClient().Delete().AbsPath(group, "namespaces/shop", resource).Param("propagationPolicy", "Background").DoRaw(ctx))
		}
	}
	namespace := succeeds(core.Namespaces().Get(ctx, "shop", metav1.GetOptions{}))
	namespace.Spec.Finalizers = nil
	succeeds(core.Namespaces().Finalize(ctx, namespace, metav1.UpdateOptions{}))
	succeeds(core.Services("default").Create(ctx, &corev1.Service{Name: "other",
		Spec: corev1.ServiceSpec{ClusterIP: "10.96.0.77", Ports: []corev1.ServicePort{{Port: 80}}}}, metav1.CreateOptions{}))

	out := prints(t, 0, "undo ns/shop --yes", "create shop/deployment/web", "update persistentvolume/v", "job/import: Restored suspended",
		"Cannot be restored:", "secret/db: .* keys password. It is needed by serviceaccount/default", "cluster IP 10.96.0.77 is now in use")
	t.Log(out[strings.Index(out, "Undo of"):])
	if port := succeeds(core.Services("shop").Get(ctx, "web", metav1.GetOptions{})).Spec.Ports[0].NodePort; port != 30077 {
		t.Errorf("the node port is %d", port)
	}
	if account := succeeds(core.ServiceAccounts("shop").Get(ctx, "default", metav1.GetOptions{})); len(account.ImagePullSecrets) != 1 {
		t.Errorf("the default ServiceAccount is not restored: %v", account)
	}
	undo := latestChange(t)
	prints(t, 0, fmt.Sprint("history ", undo), `\(muster-undo\)`)
	prints(t, 1, "undo ns/shop --yes", "exist again", "nothing was changed") // and not the namespace's deletion
	prints(t, 0, fmt.Sprint("undo --dry-run ", undo), "delete namespace/shop", "Everything in it is deleted too")
	prints(t, 0, "apply -f "+manifests(t, shop, "2", "blue")) // without conflicts
}

func TestUndoCRDDeletion(t *testing.T) {
	rest, ctx := startWithHistory(t).CoreV1().RESTClient(), t.Context()
	const crd, toy = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions/toys.example.com", "/apis/example.com/v1/namespaces/default/toys/ball"
	prints(t, 0, "apply --atomic -f "+manifests(t, `{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: toys.example.com},
  spec: {group: example.com, scope: Namespaced, names: {kind: Toy, plural: toys, shortNames: [ty]}, versions: [{name: v1, served: true, storage: true,
    schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}]}}
---
{apiVersion: example.com/v1, kind: Toy, metadata: {name: ball}, spec: {color: red}}`))
	prints(t, 0, "history ty/ball", "toy/ball: created")
	succeeds(rest.Delete().AbsPath(crd).DoRaw(ctx))
	succeeds(rest.Delete().AbsPath(toy).DoRaw(ctx))
	succeeds(rest.Patch(types.MergePatchType).AbsPath(crd).Body([]byte(`{"metadata":{"finalizers":null}}`)).DoRaw(ctx))
	prints(t, 0, "history toys.example.com/ball", "toy/ball: deleted")
	prints(t, 0, "undo crd/toys.example.com --yes", "create default/toy/ball")
	if got := succeeds(rest.Get().AbsPath(toy).DoRaw(ctx)); !strings.Contains(string(got), `"color":"red"`) {
		t.Errorf("restored: %s", got)
	}
}

func TestUndoDeletionWithFinalizers(t *testing.T) {
	configMaps := startWithHistory(t).CoreV1().ConfigMaps("default")
	prints(t, 0, "apply -f "+manifests(t, `{apiVersion: v1, kind: ConfigMap, metadata: {name: c, finalizers: [a.b/c, a.b/d]}}`))
	succeeds(0, configMaps.Delete(t.Context(), "c", metav1.DeleteOptions{}))
	for _, left := range []string{`["a.b/c"]`, "null"} {
		succeeds(configMaps.Patch(t.Context(), "c", types.MergePatchType, []byte(`{"metadata":{"finalizers":`+left+`}}`), metav1.PatchOptions{}))
	}
	prints(t, 0, "undo cm/c --yes", "create default/configmap/c")
}

func TestUndoShowsNoSecretValues(t *testing.T) {
	startWithHistory(t)
	const secret = `{apiVersion: v1, kind: Secret, stringData: {p: hunter2},
  metadata: {name: s, annotations: {a: %s, kapp.k14s.io/original: '{"stringData":{"p":"hunter2"}}'}}}`
	for _, value := range []string{"first", "second"} {
		prints(t, 0, "apply -f "+manifests(t, secret, value))
		for _, command := range []string{"undo secret/s --dry-run", "undo secret/s --dry-run -o json", "history secret/s -o json"} {
			if out := prints(t, 0, command, value); strings.Contains(out, "hunter2") || strings.Contains(out, "aHVudGVyMg") {
				t.Errorf("muster %s shows a value:\n%s", command, out)
			}
		}
	}
}

func TestUndoKeepsHiddenAnnotationsOfSecret(t *testing.T) {
	secrets := startWithHistory(t).CoreV1().Secrets("default")
	hidden := map[string]string{corev1.LastAppliedConfigAnnotation: `{"data":{}}`}
	succeeds(secrets.Create(t.Context(), &corev1.Secret{Name: "s", Annotations: hidden}, metav1.CreateOptions{}))
	succeeds(secrets.Patch(t.Context(), "s", types.MergePatchType, []byte(`{"metadata":{"annotations":{"a":"b"}}}`), metav1.PatchOptions{}))
	prints(t, 0, "undo secret/s --yes")
	if got := succeeds(secrets.Get(t.Context(), "s", metav1.GetOptions{})).Annotations; !maps.Equal(got, hidden) {
		t.Errorf("annotations: %v", got)
	}
}

func TestUndoDoesNotMakeCronJobCatchUp(t *testing.T) {
	cronJobs := startWithHistory(t).BatchV1().CronJobs("default")
	const cronJob = `{apiVersion: batch/v1, kind: CronJob, metadata: {name: c}, spec: {suspend: %t, schedule: "@daily",
  jobTemplate: {spec: {template: {spec: {restartPolicy: Never, containers: [{name: c, image: i}]}}}}}}`
	prints(t, 0, "apply -f "+manifests(t, cronJob, false))
	prints(t, 0, "apply -f "+manifests(t, cronJob, true))
	prints(t, 0, "undo --yes")
	if got := succeeds(cronJobs.Get(t.Context(), "c", metav1.GetOptions{})); *got.Spec.Suspend || got.Status.LastScheduleTime == nil {
		t.Errorf("suspend: %t, lastScheduleTime: %v", *got.Spec.Suspend, got.Status.LastScheduleTime)
	}
}

func TestUndoNoticesVolumeDeletedAfterPreview(t *testing.T) {
	client, ctx := startWithHistory(t), t.Context()
	prints(t, 0, "apply -f "+manifests(t, `{apiVersion: apps/v1, kind: StatefulSet, metadata: {name: db}, spec: {replicas: 0, selector: {matchLabels: {a: b}},
  template: {metadata: {labels: {a: b}}, spec: {containers: [{name: c, image: i}], volumes: [{name: v, persistentVolumeClaim: {claimName: data}}]}}}}
---
{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}
---
{apiVersion: autoscaling/v2, kind: HorizontalPodAutoscaler, metadata: {name: h}, spec: {minReplicas: 0, maxReplicas: 1,
  scaleTargetRef: {apiVersion: apps/v1, kind: StatefulSet, name: db},
  metrics: [{type: External, external: {metric: {name: m}, target: {type: Value, value: 1}}}]}}`))
	succeeds(0, client.AppsV1().StatefulSets("default").Delete(ctx, "db", metav1.DeleteOptions{}))
	access := succeeds(kubeconfig.Load(os.Getenv("KUBECONFIG")))
	undo := history.Client{Access: access, SDK: succeeds(sdk.Dial(access.Client()))}
	defer func() { succeeds(0, undo.SDK.Close()) }()
	request := &undov1.PlanRequest{Id: latestChange(t)}
	preview := succeeds(undo.Plan(ctx, request))

	succeeds(0, client.CoreV1().PersistentVolumeClaims("default").Delete(ctx, "data", metav1.DeleteOptions{}))
	if err := undo.Commit(ctx, request, preview, false); err == nil || !strings.Contains(err.Error(), "changed since the preview") {
		t.Errorf("commit: %v", err)
	}
	prints(t, 1, "undo sts/db --yes", "horizontalpodautoscaler/h could start it without the data of persistentvolumeclaim/data")
}

func TestEvents(t *testing.T) {
	events := startWithHistory(t).CoreV1().Events("default")
	succeeds(events.Create(t.Context(), &corev1.Event{Name: "e", Type: "Warning", Reason: "BackOff", Message: "a\x1b[2Jb",
		InvolvedObject: corev1.ObjectReference{Kind: "Pod", Namespace: "default", Name: "p"}}, metav1.CreateOptions{}))
	succeeds(0, events.Delete(t.Context(), "e", metav1.DeleteOptions{}))
	prints(t, 0, "events po/p --warnings --since 1d", `Warning +BackOff +pod/p +a\\x1b\[2Jb`)
	prints(t, 0, "events po/other", "No events found in namespace default")
}

func TestHistoryDisabled(t *testing.T) {
	startServer(t)
	for _, command := range []string{"history", "events", "undo"} {
		prints(t, 1, command, "--history-days")
	}
}
