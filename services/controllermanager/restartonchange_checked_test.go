package controllermanager_test

import (
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/musterhq/muster/internal/model/rollout"
	"github.com/musterhq/muster/sdk"
)

// runsImage is like runs, and then checks the image of every pod.
func (w *world) runsImage(image, mode string, n int) {
	w.t.Helper()
	w.runs(mode, n)
	for _, pod := range list[*corev1.Pod](w) {
		if got := pod.Spec.Containers[0].Image; got != image {
			w.t.Fatalf("pod %s runs %s, want %s", pod.Name, got, image)
		}
	}
}

// keepsMode checks that a failed rollout stalls the restart, and that no pod with the mode is replaced.
func (w *world) keepsMode(mode string) {
	w.t.Helper()
	count := func() int {
		return len(slices.DeleteFunc(list[*corev1.Pod](w), func(pod *corev1.Pod) bool {
			return pod.Status.Message != mode || pod.Spec.Containers[0].Image != "v1" || pod.DeletionTimestamp != nil
		}))
	}
	before := count()
	w.awaitEvent("RestartStalled", "a rollout failed after the change")
	change(w, "password", func(s *corev1.Secret) { s.Data["p"] = []byte("2") }) // This corrects nothing.
	time.Sleep(time.Minute)
	if after := count(); before == 0 || after != before {
		w.t.Fatalf("%d of %d pods still run with %s", after, before, mode)
	}
}

func TestRollbackOfAStatefulSetDoesNotSpreadTheConfiguration(t *testing.T) {
	inWorld(t, func(w *world) {
		w.manage("a")
		set := database(3, "v1")
		restarts(&set.ObjectMeta, &set.Spec.Template)
		set.Annotations[rollout.StrategyAnnotation], set.Annotations[rollout.OnFailureAnnotation] = "rolling", "rollback"
		set.Annotations[rollout.ReadyTimeoutAnnotation] = "20s"
		set.Spec.PodManagementPolicy = appsv1.ParallelPodManagement
		configured(w, set, 3)
		w.setMode("two")
		change(w, set.Name, func(set *appsv1.StatefulSet) { set.Spec.Template.Spec.Containers[0].Image = "bad" })
		time.Sleep(10 * time.Second)
		w.reportUnready("bad")
		w.awaitEvent("RolloutRolledBack", "")
		time.Sleep(time.Second)
		// The agents of this world do not finish the termination of such a pod either.
		if err := sdk.Delete[*corev1.Pod](w.ctx, w.client, "default", "db-2", sdk.DeleteOptions{GracePeriodSeconds: new(int64(0))}); err != nil {
			t.Fatal(err)
		}
		w.keepsMode("one")
		change(w, set.Name, func(set *appsv1.StatefulSet) { set.Spec.Template.Spec.Containers[0].Image = "v1" })
		w.runsImage("v1", "two", 3)
	})
}

func TestRestartOnChangeHonoursADisruptionBudget(t *testing.T) {
	two := new(intstr.FromInt32(2))
	for kind, c := range map[string]struct {
		start       func(*world)
		pods, least int
	}{
		"Deployment": {func(w *world) { configured(w, restartingWeb(4), 4) }, 4, 4},
		"DaemonSet": {func(w *world) {
			set := logging("v1")
			restarts(&set.ObjectMeta, &set.Spec.Template)
			set.Spec.UpdateStrategy.RollingUpdate = &appsv1.RollingUpdateDaemonSet{MaxUnavailable: two}
			configured(w, set, 3)
		}, 3, 2},
		"StatefulSet": {func(w *world) {
			set := restartingDatabase()
			set.Spec.PodManagementPolicy, set.Spec.UpdateStrategy.RollingUpdate.MaxUnavailable = appsv1.ParallelPodManagement, two
			configured(w, set, 3)
		}, 3, 2},
	} {
		t.Run(kind, func(t *testing.T) {
			inWorld(t, func(w *world) {
				w.manage("a")
				create(w, &policyv1.PodDisruptionBudget{
					Namespace: "default", Name: "all",
					Spec: policyv1.PodDisruptionBudgetSpec{Selector: &metav1.LabelSelector{}, MinAvailable: new(intstr.FromString("100%"))},
				})
				c.start(w)
				history := w.followPods(0)
				w.setMode("two")
				w.runs("two", c.pods)
				if history().leastAvailable != c.least {
					w.t.Errorf("%+v", history())
				}
			})
		})
	}
}

func TestRestartOnChangeWaitsForTheVerdict(t *testing.T) {
	for strategy, options := range map[string]map[string]string{
		"canary":     {rollout.StepsAnnotation: "50% manual"},
		"blue-green": {rollout.ObserveAnnotation: "manual", rollout.SwitchBackAnnotation: "5s"},
	} {
		t.Run(strategy, func(t *testing.T) {
			inWorld(t, func(w *world) {
				w.manage("a")
				d := restartingWeb(4)
				d.Annotations[rollout.StrategyAnnotation] = strategy
				maps.Copy(d.Annotations, options)
				configured(w, d, 4)
				create(w, &corev1.ConfigMap{Namespace: "default", Name: "extra"})
				history := w.followPods(0)
				upgrade := func(image string, from ...corev1.EnvFromSource) {
					change(w, "web", func(d *appsv1.Deployment) {
						d.Spec.Template.Spec.Containers[0].Image, d.Spec.Template.Spec.Containers[0].EnvFrom = image, from
					})
					w.within(time.Minute, "awaiting approval", w.inPhase(rollout.AwaitingApproval))
				}
				upgrade("v2", corev1.EnvFromSource{ConfigMapRef: &corev1.ConfigMapEnvSource{Name: "extra"}})
				before := len(history().created)
				w.setMode("two")
				w.awaitEvent("RestartWaiting", "rollout")
				if len(history().created) > before {
					w.t.Fatal("pods were replaced before the verdict")
				}
				w.requestRollout(rollout.Abort)
				w.keepsMode("one")

				// Only the failed template uses this ConfigMap.
				if err := sdk.Delete[*corev1.ConfigMap](w.ctx, w.client, "default", "extra", sdk.DeleteOptions{}); err != nil {
					w.t.Fatal(err)
				}
				w.setMode("three")
				w.runsImage("v1", "three", 4)
				if s := w.currentRevision().State; s.Phase != rollout.RolledBack || s.Attempt != 1 {
					w.t.Fatalf("the restart changed the verdict: %s", s)
				}

				upgrade("v3")
				w.setMode("four")
				w.requestRollout(rollout.PromoteFull)
				w.runsImage("v3", "four", 4)
				if h := history(); h.leastAvailable < 3 {
					w.t.Errorf("%+v", h)
				}
			})
		})
	}
}

func TestRestartOnChangeKeepsADaemonSetRolledBack(t *testing.T) {
	for surge := range int32(2) {
		t.Run(fmt.Sprint("maxSurge ", surge), func(t *testing.T) {
			inWorld(t, func(w *world) {
				w.manage("a")
				set := logging("v1")
				restarts(&set.ObjectMeta, &set.Spec.Template)
				set.Annotations[rollout.StrategyAnnotation], set.Annotations[rollout.ObserveAnnotation] = "rolling", "manual"
				set.Spec.UpdateStrategy.RollingUpdate = &appsv1.RollingUpdateDaemonSet{MaxSurge: new(intstr.FromInt32(surge)), MaxUnavailable: new(intstr.FromInt32(1 - surge))}
				configured(w, set, 3)
				history := w.followPods(0)
				change(w, set.Name, func(set *appsv1.DaemonSet) { set.Spec.Template.Spec.Containers[0].Image = "v2" })
				w.awaitEvent("RolloutAwaitingApproval", "")
				change(w, set.Name, func(set *appsv1.DaemonSet) {
					for _, revision := range list[*appsv1.ControllerRevision](w) {
						if revision.Revision == 2 {
							set.Annotations[rollout.RequestAnnotation] = rollout.Request{Action: rollout.Abort, Position: rollout.StateOf(revision).Position(revision.Name)}.String()
						}
					}
				})
				w.setMode("two") // during the rollback
				time.Sleep(time.Minute)
				w.setMode("three")
				w.runsImage("v1", "three", 3)
				if h := history(); h.leastAvailable < 2+int(surge) {
					w.t.Errorf("%+v", h)
				}
			})
		})
	}
}
