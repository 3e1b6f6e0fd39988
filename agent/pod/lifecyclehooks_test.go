package pod_test

import (
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"
)

func sleeping(seconds int64) *corev1.LifecycleHandler {
	return &corev1.LifecycleHandler{Sleep: &corev1.SleepAction{Seconds: seconds}}
}

func running(command ...string) *corev1.LifecycleHandler {
	return &corev1.LifecycleHandler{Exec: &corev1.ExecAction{Command: command}}
}

func TestPreStopHooksStartTogetherWithinTheGracePeriod(t *testing.T) {
	for name, tc := range map[string]struct {
		main, side *corev1.LifecycleHandler
		grace      int64
		want       map[string]time.Duration // from the deletion
	}{
		"in time":         {sleeping(3), sleeping(2), 30, map[string]time.Duration{"main": 4 * time.Second, "side": 5 * time.Second}},
		"one fails":       {running("exit", "1"), sleeping(4), 30, map[string]time.Duration{"main": time.Second, "side": 5 * time.Second}},
		"for too long":    {running("sleep", "60"), nil, 4, map[string]time.Duration{"main": 5 * time.Second, "side": 5 * time.Second}},
		"program missing": {running("nosuch"), nil, 30, map[string]time.Duration{"main": time.Second, "side": 2 * time.Second}},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, busybox, func(t *testing.T, r *rig) {
				r.apply(with(simple("web", "linger", "1"), func(p *corev1.Pod) {
					p.Spec.Containers[0].Lifecycle = &corev1.Lifecycle{PreStop: tc.main}
					p.Spec.InitContainers = []corev1.Container{{Name: "side", Image: "busybox", Command: []string{"linger", "1"},
						RestartPolicy: ptr.To(corev1.ContainerRestartPolicyAlways), Lifecycle: &corev1.Lifecycle{PreStop: tc.side}}}
				}))
				r.after(5 * time.Second)
				var last corev1.PodStatus
				r.cluster.onDelete = func(p *corev1.Pod) { last = p.Status }
				began := time.Now()
				r.cluster.remove("web", tc.grace)
				r.after(time.Minute)
				for _, s := range append(last.InitContainerStatuses, last.ContainerStatuses...) {
					if end := s.State.Terminated; end == nil || end.FinishedAt.Sub(began) != tc.want[s.Name] {
						t.Errorf("%s ended with %+v, want after %v", s.Name, s.State.Terminated, tc.want[s.Name])
					}
				}
				if said := r.cluster.countEvents("FailedPreStopHook: PreStopHook failed") > 0; said != (name != "in time") {
					t.Errorf("events %q", r.cluster.events)
				}
			})
		})
	}
}

// A finished preStop hook is not repeated when the grace period is shortened.
func TestPreStopHookRunsOnce(t *testing.T) {
	inBubble(t, busybox, func(t *testing.T, r *rig) {
		r.apply(with(simple("web", "ignore-term"), func(p *corev1.Pod) {
			p.Spec.Containers[0].Lifecycle = &corev1.Lifecycle{PreStop: running("exit", "1")}
		}))
		r.cluster.remove("web", 60)
		r.after(2 * time.Second)
		r.cluster.remove("web", 10)
		r.after(20 * time.Second)
		if n := r.cluster.countEvents("FailedPreStopHook"); n != 1 || r.cluster.get("web") != nil {
			t.Errorf("the hook ran %d times: %q", n, r.cluster.events)
		}
	})
}

// Many hooks stop their container and wait, and are killed with it. A sleep that the grace period cuts short is no
// failure either.
func TestPreStopHookThatStopsItsContainerIsNoFailure(t *testing.T) {
	inBubble(t, busybox, func(t *testing.T, r *rig) {
		for name, hook := range map[string]*corev1.LifecycleHandler{"quits": running("sleep", "20"), "hastened": sleeping(20)} {
			r.apply(with(simple(name, "serve"), func(p *corev1.Pod) { p.Spec.Containers[0].Lifecycle = &corev1.Lifecycle{PreStop: hook} }))
		}
		r.cluster.remove("quits", 30)
		r.cluster.remove("hastened", 5)
		r.after(2 * time.Second)
		r.runtime.Kill("uid-quits", "main", 0)
		r.after(10 * time.Second)
		if r.cluster.get("quits") != nil || r.cluster.get("hastened") != nil || r.cluster.countEvents("FailedPreStopHook") != 0 {
			t.Errorf("events %q", r.cluster.events)
		}
	})
}

func TestFailedPostStartHookRestartsTheContainerWithBackoff(t *testing.T) {
	inBubble(t, busybox, func(t *testing.T, r *rig) {
		started := func(name string, policy corev1.RestartPolicy, hook *corev1.LifecycleHandler) {
			r.apply(with(simple(name, "serve"), func(p *corev1.Pod) {
				p.Spec.RestartPolicy = policy
				p.Spec.Containers[0].Lifecycle = &corev1.Lifecycle{PostStart: hook}
			}))
		}
		started("well", corev1.RestartPolicyAlways, running("sleep", "2"))
		started("badly", corev1.RestartPolicyAlways, running("exit", "1"))
		started("once", corev1.RestartPolicyNever, running("exit", "1"))
		if c := r.main("well"); c.Ready {
			t.Errorf("ready before its hook has ended: %+v", c)
		}
		r.after(5 * time.Second)
		if c := r.main("well"); !c.Ready || c.RestartCount != 0 {
			t.Errorf("after its hook: %+v", c)
		}
		if c := r.main("badly"); c.State.Waiting == nil || c.LastTerminationState.Terminated == nil || c.LastTerminationState.Terminated.ExitCode != 143 {
			t.Errorf("after a failed hook: %+v", c)
		}
		if p := r.pod("once"); p.Status.Phase != corev1.PodFailed {
			t.Errorf("after a failed hook the pod that is not restarted: %+v", p.Status)
		}
		if r.cluster.countEvents("FailedPostStartHook: PostStartHook failed") < 2 {
			t.Errorf("events %q", r.cluster.events)
		}
		r.after(30 * time.Second)
		if n := r.main("badly").RestartCount; n < 2 || n > 4 {
			t.Errorf("%d restarts", n)
		}
	})
}

func TestNextAgentRunsOnlyUnfinishedPostStartHooks(t *testing.T) {
	inBubble(t, busybox, func(t *testing.T, r *rig) {
		for name, hook := range map[string]*corev1.LifecycleHandler{"slow": running("sleep", "10"), "done": running("exit", "0")} {
			r.apply(with(simple(name, "serve"), func(p *corev1.Pod) { p.Spec.Containers[0].Lifecycle = &corev1.Lifecycle{PostStart: hook} }))
		}
		r.after(5 * time.Second)
		r.end()
		r.start()
		r.after(8 * time.Second)
		if slow, done := r.main("slow"), r.main("done"); slow.Ready || !done.Ready {
			t.Errorf("before the hook has ended: %+v, %+v", slow, done)
		}
		r.after(4 * time.Second)
		if c := r.main("slow"); !c.Ready || c.RestartCount != 0 {
			t.Errorf("after its hook: %+v", c)
		}
	})
}
