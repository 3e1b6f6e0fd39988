package controllermanager_test

import (
	"slices"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/rollout"
	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/sdk"
)

// deleteClaimInUse runs a workload with a PVC, and deletes the PVC after prepare. It returns a function that checks
// that the pods of that moment are kept, and that an event names the rescue.
func deleteClaimInUse[T sdk.Object](w *world, workload T, template *corev1.PodTemplateSpec, prepare func()) (kept func(reason string)) {
	w.manage("a")
	w.node(1)
	create(w, volumeOf("pv", "nfs", "1Gi", corev1.PersistentVolumeReclaimDelete))
	create(w, claimFor("shared", "nfs", "1Gi"))
	w.within(time.Minute, "bound", w.bound("shared"))
	template.Spec.Volumes = make([]corev1.Volume, 1)
	template.Spec.Volumes[0].PersistentVolumeClaim = &corev1.PersistentVolumeClaimVolumeSource{ClaimName: "shared"}
	create(w, appSettings("one"))
	create(w, &corev1.Secret{Namespace: "default", Name: "password"})
	create(w, workload)
	time.Sleep(20 * time.Second)
	prepare()
	remove[*corev1.PersistentVolumeClaim](w, "default", "shared")
	time.Sleep(time.Second)
	before := list[*corev1.Pod](w)
	return func(reason string) {
		w.t.Helper()
		w.awaitEvent(reason, "kubectl patch pv pv")
		time.Sleep(time.Minute)
		after := list[*corev1.Pod](w)
		for _, pod := range before {
			if !slices.ContainsFunc(after, func(p *corev1.Pod) bool { return p.UID == pod.UID && p.DeletionTimestamp == nil }) {
				w.t.Errorf("pod %s was replaced", pod.Name)
			}
		}
	}
}

func TestRestartOnChangeKeepsADeletedClaim(t *testing.T) {
	inWorld(t, func(w *world) {
		set := restartingDatabase()
		kept := deleteClaimInUse(w, set, &set.Spec.Template, func() {})
		w.setMode("two")
		kept("RestartWaiting")
	})
}

func TestCheckedDeploymentKeepsADeletedClaim(t *testing.T) {
	strategies := []appsv1.DeploymentStrategyType{appsv1.RecreateDeploymentStrategyType, appsv1.RollingUpdateDeploymentStrategyType}
	for _, strategy := range strategies {
		inWorld(t, func(w *world) {
			d := web(4, "v1")
			d.Annotations = map[string]string{rollout.StrategyAnnotation: "rolling"}
			if strategy == appsv1.RecreateDeploymentStrategyType {
				d.Spec.Strategy = appsv1.DeploymentStrategy{Type: strategy}
			}
			kept := deleteClaimInUse(w, d, &d.Spec.Template, func() {})
			change(w, "web", func(d *appsv1.Deployment) { d.Spec.Template.Spec.Containers[0].Image = "v2" })
			kept("RolloutHeld")
		})
	}
}

// The new pods do not use the PVC, so nothing else stops the rollout.
func TestPromotionKeepsADeletedClaim(t *testing.T) {
	inWorld(t, func(w *world) {
		d := web(1, "v1")
		d.Annotations = map[string]string{rollout.StrategyAnnotation: "rolling", rollout.ObserveAnnotation: "5s"}
		kept := deleteClaimInUse(w, d, &d.Spec.Template, func() {})
		change(w, "web", func(d *appsv1.Deployment) { d.Spec.Template.Spec.Volumes = nil })
		kept("RolloutHeld")
	})
}

func TestReturnToTheStableRevisionKeepsADeletedClaim(t *testing.T) {
	inWorld(t, func(w *world) {
		d := web(1, "v1")
		d.Annotations = map[string]string{rollout.StrategyAnnotation: "rolling", rollout.ObserveAnnotation: "manual"}
		d.Spec.Strategy = appsv1.DeploymentStrategy{Type: appsv1.RecreateDeploymentStrategyType}
		kept := deleteClaimInUse(w, d, &d.Spec.Template, func() {
			change(w, "web", func(d *appsv1.Deployment) { d.Spec.Template.Spec.Containers[0].Image = "v2" })
			w.awaitEvent("RolloutAwaitingApproval", "")
		})
		change(w, "web", func(d *appsv1.Deployment) { d.Spec.Template.Spec.Containers[0].Image = "v1" })
		kept("RolloutHeld")
		change(w, "web", func(d *appsv1.Deployment) { d.Spec.Replicas = new(int32(0)) })
		w.within(time.Minute, "a scale-down removes the pods", func() bool { return len(activePods(w, "web")) == 0 })
	})
}

func TestRollbackKeepsADeletedClaim(t *testing.T) {
	inWorld(t, func(w *world) {
		set := database(1, "v1")
		set.Annotations = map[string]string{rollout.StrategyAnnotation: "rolling", rollout.ObserveAnnotation: "manual"}
		kept := deleteClaimInUse(w, set, &set.Spec.Template, func() {
			change(w, "db", func(set *appsv1.StatefulSet) { set.Spec.Template.Spec.Containers[0].Image = "v2" })
			w.awaitEvent("RolloutAwaitingApproval", "")
		})
		current := rollout.Current(get[*appsv1.StatefulSet](w, "db"), list[*appsv1.ControllerRevision](w))
		abort := rollout.Request{Action: rollout.Abort, Position: current.State.Position(current.Name)}
		change(w, "db", func(set *appsv1.StatefulSet) { set.Annotations[rollout.RequestAnnotation] = abort.String() })
		kept("RolloutHeld")
	})
}

func TestFastFailoverKeepsADeletedClaim(t *testing.T) {
	inWorld(t, func(w *world) {
		w.manage("a")
		n1 := w.node(1)
		createClaims(w)
		pods := deploy(w, map[string]workload{"rwx": {withClaim("nfs-rwx"), 300}})
		change(w, "nfs-rwx", func(claim *corev1.PersistentVolumeClaim) { claim.Finalizers = []string{volumebinding.ClaimProtection} })
		remove[*corev1.PersistentVolumeClaim](w, "default", "nfs-rwx")
		failNode(w, n1)
		time.Sleep(time.Minute)
		if now := activePods(w, "rwx"); !slices.Equal(now, []string{pods["rwx"]}) {
			t.Errorf("pod %s became %v", pods["rwx"], now)
		}
	})
}
