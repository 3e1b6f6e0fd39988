package controllermanager_test

import (
	"slices"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	policyv1 "k8s.io/api/policy/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/musterhq/muster/internal/model/rollout"
	"github.com/musterhq/muster/sdk"
)

// startChecked runs four pods of v1 with a rollout policy, and then changes the image.
func (w *world) startChecked(image string, annotations map[string]string) {
	w.node(1)
	create(w, webService())
	d := web(4, "v1")
	d.Annotations = annotations
	create(w, d)
	w.within(5*time.Second, "the first rollout skips the steps", w.rolledOut(4))
	change(w, "web", func(d *appsv1.Deployment) { d.Spec.Template.Spec.Containers[0].Image = image })
}

func (w *world) currentRevision() *rollout.Revision {
	return rollout.Current(get[*appsv1.Deployment](w, "web"), list[*appsv1.ReplicaSet](w))
}

func (w *world) inPhase(phase rollout.Phase) func() bool {
	return func() bool {
		current := w.currentRevision()
		return current != nil && current.State != nil && current.State.Phase == phase
	}
}

func (w *world) requestRollout(action rollout.Action) {
	current := w.currentRevision()
	change(w, "web", func(d *appsv1.Deployment) {
		d.Annotations[rollout.RequestAnnotation] = rollout.Request{Action: action, Position: current.State.Position(current.Name)}.String()
	})
}

// serves reports whether exactly four endpoints are ready, all with the image.
func (w *world) serves(image string) func() bool {
	return func() bool {
		var images []string
		for _, slice := range list[*discoveryv1.EndpointSlice](w) {
			for _, e := range slice.Endpoints {
				if *e.Conditions.Ready {
					images = append(images, get[*corev1.Pod](w, e.TargetRef.Name).Spec.Containers[0].Image)
				}
			}
		}
		return slices.Equal(images, slices.Repeat([]string{image}, 4))
	}
}

// reportUnready reports on pods that the agents of this world ignore.
func (w *world) reportUnready(image string) {
	for _, pod := range list[*corev1.Pod](w) {
		if pod.Spec.Containers[0].Image == image {
			pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionFalse}}
			if _, err := sdk.UpdateStatus(w.ctx, w.client, pod); err != nil {
				w.t.Fatal(err)
			}
		}
	}
}

func TestNewLeaderRollsBackADeploymentThatNeverBecomesReady(t *testing.T) {
	inWorld(t, func(w *world) {
		_, stop := w.manage("a")
		w.startChecked("bad", map[string]string{rollout.StrategyAnnotation: "rolling", rollout.ReadyTimeoutAnnotation: "20s"})
		time.Sleep(10 * time.Second)
		w.reportUnready("bad")
		stop()
		_, stop = w.manage("b")
		defer stop()
		w.within(13*time.Second, "rolled back", w.inPhase(rollout.RolledBack))
		w.within(5*time.Second, "only the stable pods are left", func() bool {
			return get[*appsv1.Deployment](w, "web").Status.Replicas == 4 && w.serves("v1")()
		})
		if d := get[*appsv1.Deployment](w, "web"); d.Spec.Template.Spec.Containers[0].Image != "bad" {
			t.Errorf("the spec changed: %v", d.Spec)
		}
		w.within(5*time.Second, "the event", func() bool {
			return slices.ContainsFunc(list[*corev1.Event](w), func(e *corev1.Event) bool { return e.Reason == "RolloutRolledBack" })
		})
	})
}

func TestTimedCanarySucceedsOnItsOwn(t *testing.T) {
	inWorld(t, func(w *world) {
		_, stop := w.manage("a")
		defer stop()
		w.startChecked("v2", map[string]string{rollout.StrategyAnnotation: "canary", rollout.StepsAnnotation: "25% 10s, 50% 10s"})
		if took := w.within(30*time.Second, "succeeded", w.inPhase(rollout.Succeeded)); took < 18*time.Second {
			t.Errorf("the steps took only %v", took)
		}
		w.within(5*time.Second, "complete", w.rolledOut(4))
	})
}

func TestBlueGreenSwitchesEndpointsAndBudgetCountsOneSide(t *testing.T) {
	inWorld(t, func(w *world) {
		_, stop := w.manage("a")
		defer stop()
		create(w, &policyv1.PodDisruptionBudget{
			Namespace: "default", Name: "web",
			Spec: policyv1.PodDisruptionBudgetSpec{Selector: web(4, "v1").Spec.Selector, MaxUnavailable: new(intstr.FromInt32(1))},
		})
		w.startChecked("v2", map[string]string{rollout.StrategyAnnotation: "blue-green", rollout.ObserveAnnotation: "manual"})
		w.within(5*time.Second, "awaiting approval", w.inPhase(rollout.AwaitingApproval))
		w.within(time.Second, "v1 is live", w.serves("v1"))
		if allowed := get[*policyv1.PodDisruptionBudget](w, "web").Status.DisruptionsAllowed; allowed != 1 {
			t.Errorf("%d disruptions are allowed, want 1", allowed)
		}
		w.requestRollout(rollout.Promote)
		w.within(time.Second, "the switch", w.serves("v2"))
		w.requestRollout(rollout.Abort)
		w.within(time.Second, "the switch back", w.serves("v1"))
		if pods := len(list[*corev1.Pod](w)); pods != 8 {
			t.Errorf("%d pods right after the switch back, want both sides", pods)
		}
		w.within(10*time.Second, "v2 is gone", func() bool { return len(list[*corev1.Pod](w)) == 4 })
	})
}
