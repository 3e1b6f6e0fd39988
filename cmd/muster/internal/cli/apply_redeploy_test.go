package cli_test

import (
	"context"
	"errors"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/cmd/muster/internal/application/apply"
	"github.com/musterhq/muster/cmd/muster/internal/application/readiness"
	"github.com/musterhq/muster/cmd/muster/internal/client/manifest"
	"github.com/musterhq/muster/internal/model/rollout"
	"github.com/musterhq/muster/internal/testing/poll"
	"github.com/musterhq/muster/sdk"
)

func autoscalerYAML(version, kind string) string {
	spec := "spec: {maxReplicas: 9, scaleTargetRef: {apiVersion: apps/v1, name: web, kind: " + kind + "}}"
	return objectYAML("autoscaling/"+version, "HorizontalPodAutoscaler", "scaler", spec)
}

func TestApplyPruneKeepsAutoscaledReplicas(t *testing.T) {
	x := startTracked(t)
	expect := func(spec, autoscaler string, want int32) {
		t.Helper()
		x.apply(workloadYAML("Deployment", "web", spec, "") + autoscaler)
		if got := *getTracked[*appsv1.Deployment](x, "web").Spec.Replicas; got != want {
			t.Fatalf("got %d replicas, want %d", got, want)
		}
	}
	autoscaler := autoscalerYAML("v2", "Deployment")
	expect("replicas: 3", "", 3)
	expect("", autoscalerYAML("v1", "Deployment"), 3)
	patchTracked[*appsv1.Deployment](x, "web", "", `{"spec":{"replicas":7}}`)
	expect("replicas: 2", autoscaler, 7)
	x.prune("") // Another API version is the same object.
	expect("", autoscaler, 7)
	expect("replicas: 0", autoscaler, 0)
	expect("replicas: 2", autoscaler, 2)
	expect("replicas: 4", "", 4)
	x.prune("scaler")
	newTracked(t, "other").apply(autoscaler)
	expect("replicas: 1", "", 4)
}

func TestApplyPruneReplacesJobs(t *testing.T) {
	x := startTracked(t)
	x.Preflight = true
	job := func(image string) string {
		return objectYAML("batch/v1", "Job", "migrate", "spec: {template: {spec: {restartPolicy: Never, containers: [{name: app, image: "+image+"}]}}}")
	}
	x.apply(job("v1"))
	last := getTracked[*batchv1.Job](x, "migrate")
	expect := func(image string, replaced bool) {
		t.Helper()
		x.apply(job(image))
		now := getTracked[*batchv1.Job](x, "migrate")
		if (now.UID != last.UID) != replaced || now.Spec.Template.Spec.Containers[0].Image != image {
			t.Fatalf("got %v after the UID %s, want replaced=%v", now, last.UID, replaced)
		}
		last = now
	}
	x.rejects(job(`""`), "image: Required")
	refused(t, []string{"immutable"}, "-f", manifests(t, "%s", job("v2")))
	x.createPod("migrate", ownerOf("batch/v1", "Job", last), corev1.PodStatus{Phase: corev1.PodRunning})
	timesOut(t, "still running", []string{"still running"}, "--prune=shop", "-f", manifests(t, "%s", job("v2")))
	expect("v1", false)
	hook := strings.Replace(job("v1"), "name: migrate", "name: migrate, annotations: {helm.sh/hook: pre-upgrade}", 1)
	x.apply(hook)
	timesOut(t, "still running", []string{"still running"}, "--prune=shop", "--wait", "-f", manifests(t, "%s", hook))
	expect("v1", false)
	patchTracked[*corev1.Pod](x, "migrate", "status", `{"status":{"phase":"Failed"}}`)
	expect("v2", true)
	x.Atomic = true
	expect("v3", true)
	patchTracked[*batchv1.Job](x, "migrate", "status",
		`{"status":{"startTime":"2026-01-01T00:00:00Z","conditions":[{"type":"FailureTarget","status":"True"},{"type":"Failed","status":"True"}]}}`)
	expect("v3", false)
	x.Request.RetryFailed = true
	expect("v3", true)
	expect("v3", false)
}

func TestApplyPruneRejectsUpdatesThatDeleteData(t *testing.T) {
	x := startTracked(t)
	set := func(spec string) string {
		claims := "volumeClaimTemplates: [{metadata: {name: d}, " + claimSpecYAML + "}], "
		return workloadYAML("StatefulSet", "web", claims+"persistentVolumeClaimRetentionPolicy: {whenScaled: Delete}, "+spec, "")
	}
	x.apply(set("replicas: 2"))
	x.apply(set("replicas: 3"))
	for _, text := range []string{set("replicas: 2"), set(""), set("replicas: 3, ordinals: {start: 1}"), autoscalerYAML("v2", "StatefulSet")} {
		x.rejects(text, "would delete their PVCs")
	}
	const owned = "d, ownerReferences: [{apiVersion: v1, kind: Pod, name: a, uid: b}]"
	x.rejects(claimYAML(owned), "remove ownerReferences")
	x.rejects(strings.Replace(set(""), "name: d", "name: "+owned, 1), "remove ownerReferences")

	volume := objectYAML("v1", "PersistentVolume", "v", "spec: {capacity: {storage: 1Gi}, accessModes: [ReadWriteOnce], hostPath: {path: /v}, "+
		"persistentVolumeReclaimPolicy: Delete, claimRef: {namespace: default, name: d, uid: current}}")
	x.apply(volume)
	x.apply(volume)
	x.rejects(strings.Replace(volume, "capacity:", "volumeMode: Block, capacity:", 1), "could destroy its data")
	x.rejects(strings.Replace(volume, "current", "stale", 1), "would delete the volume's data")
}

func TestApplyPruneStopsARenamedWriterFirst(t *testing.T) {
	x := startTracked(t)
	writer := func(kind, name string) string {
		text := workloadYAML(kind, name, "", "volumes: [{name: d, persistentVolumeClaim: {claimName: data}}]")
		return claimYAML("data") + strings.Replace(text, "image: app", "image: app, volumeMounts: [{name: d, mountPath: /d}]", 1)
	}
	x.sync(writer("Deployment", "old"), "")
	x.rejects(writer("Deployment", "INVALID"), "nothing was applied")
	if getTracked[*appsv1.Deployment](x, "old").DeletionTimestamp != nil {
		t.Fatal("an invalid manifest deleted the old workload")
	}
	renamed := writer("StatefulSet", "new")
	collect := func() { patchTracked[*appsv1.Deployment](x, "old", "", `{"metadata":{"finalizers":null}}`) }
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	all, err := manifest.Source{}.Parse([]byte(renamed), "shop.yaml")
	x.ok(all, err)
	interrupted := make(chan error, 1)
	go func() { interrupted <- apply.Run(ctx, x.Config, all) }()
	poll.True(t, "the old workload is deleted", func() bool { return getTracked[*appsv1.Deployment](x, "old").DeletionTimestamp != nil })
	cancel()
	if err := <-interrupted; !errors.Is(err, context.Canceled) {
		t.Fatalf("got %v, want an interrupted wait", err)
	}
	timesOut(t, "needs the PVC data", []string{"has not stopped"}, "--prune=shop", "-f", manifests(t, "%s", renamed))
	if _, err := sdk.Get[*appsv1.StatefulSet](t.Context(), x.Client, "default", "new"); err == nil {
		t.Fatal("the new workload started alongside the old workload")
	}
	collect()
	x.sync(renamed, "")
	x.rejects(writer("Deployment", "third"), "statefulset.apps/new in namespace default still uses it")
}

func TestApplyPruneKeepsHooksWithData(t *testing.T) {
	x := startTracked(t)
	const hook = "hook, annotations: {helm.sh/hook: pre-install}"
	text := claimYAML(hook) + coreYAML("Secret", hook)
	x.apply(text)
	patchTracked[*corev1.PersistentVolumeClaim](x, "hook", "status", `{"status":{"phase":"Bound"}}`)
	claim := getTracked[*corev1.PersistentVolumeClaim](x, "hook")
	secret := getTracked[*corev1.Secret](x, "hook")
	x.Wait = true
	x.Preflight = true
	x.Timeout = poll.Limit
	x.apply(text)
	if getTracked[*corev1.PersistentVolumeClaim](x, "hook").UID != claim.UID || getTracked[*corev1.Secret](x, "hook").UID == secret.UID {
		t.Error("want the same PVC and a new Secret")
	}
}

func TestApplyPruneUpdatesSecrets(t *testing.T) {
	x := startTracked(t)
	createOnly := objectYAML("v1", "Secret", "key, annotations: {kustomize.toolkit.fluxcd.io/ssa: IfNotPresent}", "stringData: {k: ''}")
	x.apply(createOnly + objectYAML("v1", "Secret", "users", "stringData: {a: one, b: two}"))
	patchTracked[*corev1.Secret](x, "key", "", `{"stringData":{"k":"generated"}}`)
	x.apply(createOnly + objectYAML("v1", "Secret", "users", "stringData: {a: one, empty: ''}"))
	if got := getTracked[*corev1.Secret](x, "users").Data; len(got) != 2 || got["b"] != nil || string(got["a"]) != "one" {
		t.Errorf("after the removal of a key: got %q", got)
	}
	if got := getTracked[*corev1.Secret](x, "key").Data; string(got["k"]) != "generated" {
		t.Errorf("with IfNotPresent: got %q", got)
	}
}

func TestApplyPruneRejectsForbiddenPods(t *testing.T) {
	x := startTracked(t)
	const namespace = "default, labels: {pod-security.kubernetes.io/enforce: "
	x.apply(coreYAML("Namespace", namespace+"baseline}") + coreYAML("ServiceAccount", "default"))
	workload := workloadYAML("StatefulSet", "db", "", "hostPID: true, serviceAccountName: later")
	x.rejects(workload, "enforce=privileged")
	x.rejects(coreYAML("Namespace", namespace+"baseline}")+workload, "enforce=privileged")
	x.apply(coreYAML("Namespace", namespace+"privileged}") + workload)
}

func TestApplyReportsARollback(t *testing.T) {
	x := startTracked(t)
	report := func(condition string, phase rollout.Phase) {
		patchTracked[*appsv1.Deployment](x, "web", "status",
			`{"status":{"observedGeneration":1,"conditions":[{"type":%q,"status":"True","reason":%q}]}}`, condition, phase)
	}
	x.CheckRollouts = true
	x.apply(deploymentsYAML("web"))
	x.Wait = true
	x.Timeout = poll.Limit
	report(rollout.Condition, rollout.AwaitingApproval)
	x.OnApproval = func() { report("Stalled", rollout.RolledBack) }
	var failure *readiness.RolloutError
	if err := x.try(deploymentsYAML("web")); !errors.As(err, &failure) || failure.Phase != rollout.RolledBack {
		t.Errorf("got %v", err)
	}
}
