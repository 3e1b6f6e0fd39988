package cli_test

import (
	"context"
	"slices"
	"strings"
	"sync"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/cmd/muster/internal/application/apply"
	"github.com/musterhq/muster/cmd/muster/internal/application/revision"
	"github.com/musterhq/muster/cmd/muster/internal/client/manifest"
	"github.com/musterhq/muster/internal/model/application"
	"github.com/musterhq/muster/internal/testing/poll"
	"github.com/musterhq/muster/sdk"
)

// startRunner returns a client that applies as a Git source does.
func startRunner(t *testing.T) *tracked {
	x := startTracked(t)
	x.Wait = true
	x.Request = revision.Request{Client: application.Owner{Client: application.Git, Namespace: "default", Source: "shop"}, Digest: "a", RetryFailed: true}
	return x
}

// attempt applies manifests until the record has a step with a prefix, and a condition holds. It then interrupts the apply.
func (x *tracked) attempt(text, step string, condition func() bool) {
	x.Helper()
	all := succeeds(manifest.Source{}.Parse([]byte(text), "shop.yaml"))
	ctx, cancel := context.WithCancel(x.Context())
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()
	running.Go(func() { _ = apply.Run(ctx, x.Config, all) })
	poll.True(x, "the step "+step, func() bool {
		record := succeeds(revision.Open(x.Context(), x.Client, x.Inventory.Application())).Record()
		hasPrefix := func(done string) bool { return strings.HasPrefix(done, step) }
		return condition() && record.Newest() != nil && slices.ContainsFunc(record.Newest().Done, hasPrefix)
	})
}

func (x *tracked) jobs() []*batchv1.Job {
	return succeeds(sdk.List[*batchv1.Job](x.Context(), x.Client, sdk.ListOptions{Namespace: "default"})).Items
}

func (x *tracked) completeJob(name string) {
	_, _ = sdk.Patch[*batchv1.Job](x.Context(), x.Client, "default", name, "status", types.MergePatchType, []byte(completedJob))
}

func TestRetryContinuesWithItsHooks(t *testing.T) {
	x := startRunner(t)
	hook := func(phase string) string {
		return strings.Replace(jobYAML("hook-, annotations: {argocd.argoproj.io/hook: "+phase+"}"), "name: hook-", "generateName: hook-", 1)
	}
	const early = ", annotations: {argocd.argoproj.io/hook: PreSync, argocd.argoproj.io/sync-wave: '-1'}"
	text := coreYAML("ServiceAccount", "kept"+early) + coreYAML("ConfigMap", "deleted"+early) + hook("PreSync") + hook("PostSync")
	x.attempt(text, "start ", func() bool { return true })
	account := getTracked[*corev1.ServiceAccount](x, "kept").UID
	first := x.jobs()[0].Name
	x.ok(nil, sdk.Delete[*corev1.ConfigMap](t.Context(), x.Client, "default", "deleted", sdk.DeleteOptions{}))

	x.attempt(text, "wave 1/0", func() bool {
		if exists[*corev1.ConfigMap](x, "deleted") {
			x.completeJob(first)
		}
		return true
	})
	if jobs := x.jobs(); len(jobs) != 2 || getTracked[*corev1.ServiceAccount](x, "kept").UID != account {
		t.Errorf("two hooks have created %d Jobs, or the ServiceAccount of a running hook was replaced", len(jobs))
	}
}

func TestFinishedJobIsRecordedBeforeItsWave(t *testing.T) {
	x := startRunner(t)
	x.attempt(jobYAML("migrate")+deploymentsYAML("slow"), "finish default/Job/migrate", func() bool {
		x.completeJob("migrate")
		return true
	})
}

func TestRollbackOfManifestsChangesNoData(t *testing.T) {
	x := startTracked(t)
	migration := objectYAML("v1", "Pod", "migrate", "spec: {restartPolicy: Never, containers: [{name: app, image: app}]}")
	class := objectYAML("storage.k8s.io/v1", "StorageClass", "late", "provisioner: example.com/a, volumeBindingMode: WaitForFirstConsumer")
	prints(t, 0, "apply -f "+gitFile(t, class))
	claim := func(version string) string {
		return strings.Replace(claimYAML("data, labels: {version: "+version+"}"), "accessModes", "storageClassName: late, accessModes", 1)
	}
	applyRevision(t, claim("one")+migration)
	x.ok(nil, sdk.Delete[*corev1.Pod](t.Context(), x.Client, "default", "migrate", sdk.DeleteOptions{}))
	x.expectNoDrift()
	applyRevision(t, claim("two"))
	prints(t, 0, "undo app/shop --yes", "do not run again: migrate")
	if exists[*corev1.Pod](x, "migrate") || getTracked[*corev1.PersistentVolumeClaim](x, "data").Labels["version"] != "two" {
		t.Error("the rollback has started a task, or changed a PVC")
	}

	patchTracked[*corev1.PersistentVolumeClaim](x, "data", "", `{"metadata":{"name":"data","finalizers":null}}`)
	x.ok(nil, sdk.Delete[*corev1.PersistentVolumeClaim](t.Context(), x.Client, "default", "data", sdk.DeleteOptions{}))
	prints(t, 1, "undo app/shop --yes --to-revision 2", "persistentvolumeclaim/data no longer exists")
}

func TestCreateOnlyWorkloadMayChange(t *testing.T) {
	x := startTracked(t)
	x.apply(strings.Replace(deploymentsYAML("web"), "name: web", "name: web, annotations: {kustomize.toolkit.fluxcd.io/ssa: IfNotPresent}", 1))
	patchTracked[*appsv1.Deployment](x, "web", "", `{"spec":{"template":{"spec":{"containers":[{"name":"web","image":"other"}]}}}}`)
	x.expectNoDrift()
}

func (x *tracked) expectNoDrift() {
	x.Helper()
	if drift := succeeds(revision.Drift(x.Context(), x.Client, x.Inventory.Application())); len(drift) > 0 {
		x.Errorf("got the drift %v", drift)
	}
}
