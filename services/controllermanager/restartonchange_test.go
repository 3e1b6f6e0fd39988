package controllermanager_test

import (
	"slices"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/musterhq/muster/internal/model/configrestart"
	"github.com/musterhq/muster/sdk"
)

func restartingWeb(replicas int32) *appsv1.Deployment {
	d := web(replicas, "v1")
	restarts(&d.ObjectMeta, &d.Spec.Template)
	return d
}

func restartingDatabase() *appsv1.StatefulSet {
	set := database(3, "v1")
	restarts(&set.ObjectMeta, &set.Spec.Template)
	return set
}

func TestRestartOnChangeKeepsTheLimits(t *testing.T) {
	deployment := func(replicas, surge, unavailable int32) func(*world) {
		return func(w *world) {
			d := restartingWeb(replicas)
			d.Spec.MinReadySeconds = 3
			d.Spec.Strategy.RollingUpdate = &appsv1.RollingUpdateDeployment{MaxSurge: new(intstr.FromInt32(surge)), MaxUnavailable: new(intstr.FromInt32(unavailable))}
			configured(w, d, int(replicas))
		}
	}
	daemonSet := func(surge int32) func(*world) {
		return func(w *world) {
			set := logging("v1")
			restarts(&set.ObjectMeta, &set.Spec.Template)
			set.Spec.MinReadySeconds = 3
			set.Spec.UpdateStrategy.RollingUpdate = &appsv1.RollingUpdateDaemonSet{MaxSurge: new(intstr.FromInt32(surge)), MaxUnavailable: new(intstr.FromInt32(1 - surge))}
			configured(w, set, 3)
		}
	}
	statefulSet := func(policy appsv1.PodManagementPolicyType, unavailable int32) func(*world) {
		return func(w *world) {
			set := restartingDatabase()
			set.Spec.MinReadySeconds, set.Spec.PodManagementPolicy = 3, policy
			set.Spec.UpdateStrategy.RollingUpdate.MaxUnavailable = new(intstr.FromInt32(unavailable))
			configured(w, set, 3)
		}
	}
	for _, c := range []struct {
		name              string
		start             func(*world)
		pods, least, most int
	}{
		{"one replica", deployment(1, 1, 0), 1, 1, 2},
		{"both limits", deployment(5, 2, 1), 5, 4, 7},
		{"no surge", deployment(3, 0, 1), 3, 2, 3},
		{"DaemonSet", daemonSet(0), 3, 2, 3},
		{"DaemonSet with maxSurge", daemonSet(1), 3, 3, 4},
		{"ordered StatefulSet", statefulSet(appsv1.OrderedReadyPodManagement, 1), 3, 2, 3},
		{"parallel StatefulSet", statefulSet(appsv1.ParallelPodManagement, 2), 3, 1, 3},
	} {
		t.Run(c.name, func(t *testing.T) {
			inWorld(t, func(w *world) {
				w.manage("a")
				c.start(w)
				history := w.followPods(3)
				for _, mode := range []string{"a", "b", "two"} {
					w.setMode(mode)
					time.Sleep(2 * time.Second)
				}
				w.runs("two", c.pods)
				w.awaitEvent("RestartCompleted", "configmap/settings")
				if created := history().created; len(created) != c.pods {
					w.t.Errorf("three quick changes created %v", created)
				}

				w.setMode("broken")
				w.awaitEvent("RestartStalled", "is not ready")
				w.setMode("three")
				w.runs("three", c.pods)
				if h := history(); h.leastAvailable != c.least || h.most != c.most {
					w.t.Errorf("at least %d available and at most %d pods, want %d and %d", h.leastAvailable, h.most, c.least, c.most)
				}
			})
		})
	}
}

func TestRestartOnChangeIgnoresIrrelevantChanges(t *testing.T) {
	inWorld(t, func(w *world) {
		w.manage("a")
		d := restartingWeb(2)
		d.Annotations = nil
		configured(w, d, 2)
		history := w.followPods(0)
		annotate := func(value string) func() {
			return func() {
				change(w, "web", func(d *appsv1.Deployment) { d.Annotations[configrestart.Annotation] = value })
			}
		}
		setPassword := func() {
			change(w, "password", func(s *corev1.Secret) { s.Data["p"] = append(s.Data["p"], '1') })
		}
		for i, step := range []func(){
			func() { w.setMode("two") }, annotate("configmap/settings"), setPassword, annotate("true"),
			func() { change(w, "settings", func(cm *corev1.ConfigMap) { cm.Labels = map[string]string{"a": "b"} }) },
			func() { change(w, "settings", func(cm *corev1.ConfigMap) { cm.Data["unused"] = "1" }) },
			func() {
				if err := sdk.Delete[*corev1.ConfigMap](w.ctx, w.client, "default", "settings", sdk.DeleteOptions{}); err != nil {
					w.t.Fatal(err)
				}
				w.awaitEvent("RestartStalled", "key mode of configmap/settings is missing")
				create(w, appSettings("two"))
			},
			annotate("false"), setPassword, annotate("true"),
		} {
			step()
			time.Sleep(2 * quiet)
			if len(history().created) > 0 {
				w.t.Fatalf("step %d restarted pods", i)
			}
		}
		setPassword()
		w.runs("two", 2)
		if sets := list[*appsv1.ReplicaSet](w); len(sets) != 1 || len(sets[0].Spec.Template.Annotations) > 0 {
			w.t.Errorf("the restart changed the ReplicaSets: %v", sets)
		}
	})
}

// quiet is how long a restart waits for more changes.
const quiet = 5 * time.Second

func TestRestartOnChangeSurvivesLeaderChanges(t *testing.T) {
	inWorld(t, func(w *world) {
		_, stop := w.manage("a")
		configured(w, restartingWeb(3), 3)
		history := w.followPods(0)
		stop()
		w.setMode("two")
		change(w, "password", func(s *corev1.Secret) { s.Labels = map[string]string{"a": "b"} })
		w.cluster.Compact()
		for range 3 { // Each leader stops after one step.
			_, stop = w.manage("b")
			before := len(history().created)
			w.within(time.Minute, "a new pod", func() bool { return len(history().created) > before })
			stop()
		}
		w.manage("c")
		w.runs("two", 3)
		if h := history(); len(h.created) != 3 || h.leastAvailable < 3 {
			w.t.Errorf("%+v", h)
		}
	})
}

func TestRestartOnChangeAndRollouts(t *testing.T) {
	inWorld(t, func(w *world) {
		_, stop := w.manage("a")
		d := restartingWeb(4)
		d.Spec.MinReadySeconds = 10
		configured(w, d, 4)
		history := w.followPods(10)
		upgrade := func(mode, image string) {
			w.setMode(mode)
			change(w, "web", func(d *appsv1.Deployment) { d.Spec.Template.Spec.Containers[0].Image = image })
		}
		upgrade("two", "v2")
		w.runs("two", 4)
		w.awaitEvent("RestartCompleted", "")

		stop() // The next leader learns of both changes together.
		upgrade("three", "v3")
		w.manage("b")
		w.runs("three", 4)
		time.Sleep(time.Minute)
		if len(history().created) != 8 {
			w.t.Errorf("two upgrades created %v", history().created)
		}

		upgrade("four", "v4")
		time.Sleep(3 * time.Second)
		w.setMode("five") // The rollout's first pods have started.
		w.runs("five", 4)
		time.Sleep(time.Minute)

		upgrade("broken", "v5")
		time.Sleep(time.Minute)
		w.setMode("six")
		w.runs("six", 4)
		time.Sleep(time.Minute)

		w.setMode("broken") // A rollout takes over from a stalled restart.
		w.awaitEvent("RestartStalled", "is not ready")
		upgrade("seven", "v6")
		w.runs("seven", 4)
		if h := history(); h.leastAvailable < 3 || h.mostLasting != 5 {
			w.t.Errorf("%+v", h)
		}
	})
}

func TestRestartOnChangeWaitsForPauseAndRecreates(t *testing.T) {
	inWorld(t, func(w *world) {
		w.manage("a")
		d := restartingWeb(2)
		d.Spec.Strategy = appsv1.DeploymentStrategy{Type: appsv1.RecreateDeploymentStrategyType}
		configured(w, d, 2)
		history := w.followPods(0)
		change(w, "web", func(d *appsv1.Deployment) { d.Spec.Paused = true })
		w.setMode("two")
		w.awaitEvent("RestartWaiting", "paused")
		if len(history().created) > 0 {
			w.t.Fatal("a paused Deployment was restarted")
		}
		change(w, "web", func(d *appsv1.Deployment) { d.Spec.Paused = false })
		w.within(time.Minute, "a new pod", func() bool { return len(history().created) > 0 })
		if slices.ContainsFunc(list[*corev1.Pod](w), func(pod *corev1.Pod) bool { return pod.Status.Message == "one" }) {
			w.t.Error("a new pod was created before the old pods had terminated")
		}
		w.runs("two", 2)
	})
}

func TestRestartOnChangeFollowsAStatefulSetsStrategy(t *testing.T) {
	inWorld(t, func(w *world) {
		w.manage("a")
		set := restartingDatabase()
		set.Spec.UpdateStrategy = appsv1.StatefulSetUpdateStrategy{Type: appsv1.OnDeleteStatefulSetStrategyType}
		configured(w, set, 3)
		history := w.followPods(0)
		expect := func(names ...string) {
			w.t.Helper()
			if !slices.Equal(history().created, names) {
				w.t.Fatalf("replaced %v, want %v", history().created, names)
			}
		}
		partition := func(n int32) {
			change(w, "db", func(set *appsv1.StatefulSet) {
				set.Spec.UpdateStrategy = database(3, "").Spec.UpdateStrategy
				set.Spec.UpdateStrategy.RollingUpdate.Partition = &n
			})
		}
		w.setMode("two")
		w.awaitEvent("RestartWaiting", "OnDelete")
		expect()
		partition(1)
		w.awaitEvent("RestartWaiting", "partition")
		expect("db-2", "db-1")
		partition(0)
		w.runs("two", 3)
		expect("db-2", "db-1", "db-0")
	})
}
