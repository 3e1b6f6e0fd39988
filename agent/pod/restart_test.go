package pod_test

import (
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
)

func TestCrashLoop(t *testing.T) {
	inBubble(t, busybox, func(t *testing.T, r *rig) {
		begin := time.Now()
		r.apply(simple("crash", "exit", "1"))
		var restarts []time.Duration
		last := int32(0)
		for time.Since(begin) < 12*time.Minute {
			r.after(500 * time.Millisecond)
			if c := r.main("crash"); c.RestartCount != last {
				last = c.RestartCount
				restarts = append(restarts, time.Since(begin).Round(time.Second))
			}
		}
		// Immediately, then 10 s, 20 s, 40 s, 80 s, 160 s and 300 s after the one before.
		want := []time.Duration{1, 10, 30, 70, 150, 310, 610}
		if len(restarts) != len(want) {
			t.Fatalf("restarts at %v, want about %v seconds", restarts, want)
		}
		for i := range want {
			if d := restarts[i] - want[i]*time.Second; d < -2*time.Second || d > 2*time.Second {
				t.Errorf("restart %d at %v, want about %vs", i+1, restarts[i], int(want[i]))
			}
		}
		c := r.main("crash")
		w := c.State.Waiting
		if w == nil || w.Reason != "CrashLoopBackOff" || w.Message != "back-off 5m0s restarting failed container=main pod=crash_default(uid-crash)" {
			t.Errorf("waiting %+v", w)
		}
		if term := c.LastTerminationState.Terminated; term == nil || term.ExitCode != 1 || term.Reason != "Error" {
			t.Errorf("last state %+v", c.LastTerminationState)
		}
		p := r.pod("crash")
		if got := condition(p, corev1.PodReady); got.Reason != "ContainersNotReady" || got.Message != "containers with unready status: [main]" {
			t.Errorf("ready condition %+v", got)
		}
		if p.Status.Phase != corev1.PodRunning {
			t.Errorf("phase %s", p.Status.Phase)
		}
		if r.cluster.countEvents("BackOff: Back-off restarting failed container main in pod crash_default(uid-crash)") == 0 {
			t.Errorf("events %q", r.cluster.events)
		}
	})
}

func TestPhaseFollowsExitCodeAndRestartPolicy(t *testing.T) {
	tests := map[string]struct {
		policy  corev1.RestartPolicy
		command []string
		memory  string
		phase   corev1.PodPhase
		reason  string
		code    int32
	}{
		"completed":          {corev1.RestartPolicyNever, []string{"exit", "0"}, "", corev1.PodSucceeded, "Completed", 0},
		"on failure, well":   {corev1.RestartPolicyOnFailure, []string{"exit", "0"}, "", corev1.PodSucceeded, "Completed", 0},
		"failed":             {corev1.RestartPolicyNever, []string{"exit", "42"}, "", corev1.PodFailed, "Error", 42},
		"killed for memory":  {corev1.RestartPolicyNever, []string{"eat-memory"}, "16Mi", corev1.PodFailed, "OOMKilled", 137},
		"cannot be started":  {corev1.RestartPolicyNever, []string{"nothing"}, "", corev1.PodFailed, "StartError", 128},
		"succeeds some time": {corev1.RestartPolicyNever, []string{"sleep", "5"}, "", corev1.PodSucceeded, "Completed", 0},
	}
	for name, tc := range tests {
		t.Run(name, func(t *testing.T) {
			inBubble(t, busybox, func(t *testing.T, r *rig) {
				r.apply(with(simple("job", tc.command...), func(p *corev1.Pod) {
					p.Spec.RestartPolicy = tc.policy
					if tc.memory != "" {
						p.Spec.Containers[0].Resources.Limits = corev1.ResourceList{corev1.ResourceMemory: resource.MustParse(tc.memory)}
					}
				}))
				r.after(10 * time.Second)
				p := r.pod("job")
				term := r.main("job").State.Terminated
				if p.Status.Phase != tc.phase || term == nil || term.Reason != tc.reason || term.ExitCode != tc.code {
					t.Errorf("phase %s, container %+v", p.Status.Phase, r.main("job"))
				}
				if c := condition(p, corev1.PodReady); tc.phase == corev1.PodSucceeded && c.Reason != "PodCompleted" {
					t.Errorf("ready %+v", c)
				}
				if len(r.cluster.addresses) != 0 {
					t.Errorf("an ended pod keeps its address: %v", r.cluster.addresses)
				}
			})
		})
	}
}

func TestStartErrorLeavesTheContainerWaiting(t *testing.T) {
	inBubble(t, busybox, func(t *testing.T, r *rig) {
		r.apply(simple("web", "nothing"))
		r.after(time.Second)
		c := r.main("web")
		if w := c.State.Waiting; w == nil || (w.Reason != "CrashLoopBackOff" && w.Reason != "RunContainerError") {
			t.Errorf("state %+v", c.State)
		}
		if l := c.LastTerminationState.Terminated; l == nil || l.Reason != "StartError" || l.ExitCode != 128 || !strings.Contains(l.Message, "executable file not found") {
			t.Errorf("last state %+v", c.LastTerminationState)
		}
	})
}

func TestRestartedAgentAdoptsContainers(t *testing.T) {
	inBubble(t, busybox, func(t *testing.T, r *rig) {
		r.apply(simple("web", "serve"))
		r.apply(simple("later", "serve"))
		r.apply(simple("gone", "serve"))
		before := r.main("web")
		r.end()
		r.runtime.Kill("uid-later", "main", 9) // The agent is down.
		r.cluster.mu.Lock()
		delete(r.cluster.pods, "gone")
		writes := r.cluster.writes
		r.cluster.mu.Unlock()
		r.start()
		r.after(2 * time.Second)
		if after := r.main("web"); after.ContainerID != before.ContainerID || after.RestartCount != 0 {
			t.Errorf("was %+v, is %+v", before, after)
		}
		if c := r.main("later"); c.RestartCount != 1 || c.LastTerminationState.Terminated.ExitCode != 9 {
			t.Errorf("ended meanwhile: %+v", c)
		}
		if _, err := r.runtime.Pod(t.Context(), "uid-gone"); err == nil {
			t.Error("a pod that the cluster forgot still runs")
		}
		r.cluster.mu.Lock()
		defer r.cluster.mu.Unlock()
		if n := r.cluster.writes - writes; n > 2 {
			t.Errorf("%d status writes after a restart, want those of one restarted container", n)
		}
	})
}

func TestImageChangeRestartsContainer(t *testing.T) {
	inBubble(t, busybox, func(t *testing.T, r *rig) {
		r.apply(simple("web", "serve"))
		p := r.pod("web")
		p.Spec.Containers[0].Image = "other"
		p.Generation++
		r.apply(p)
		r.after(2 * time.Second)
		if c := r.main("web"); c.RestartCount != 1 || c.State.Running == nil || c.Image != "docker.io/library/other:latest" {
			t.Errorf("container %+v", c)
		}
		if r.cluster.countEvents("Killing: Container main definition changed, will be restarted") != 1 {
			t.Errorf("events %q", r.cluster.events)
		}
	})
}

func TestEachFailedCreationRecordsAnEvent(t *testing.T) {
	inBubble(t, busybox, func(t *testing.T, r *rig) {
		r.apply(with(simple("web", "serve"), func(p *corev1.Pod) {
			p.Spec.Containers[0].EnvFrom = []corev1.EnvFromSource{{ConfigMapRef: &corev1.ConfigMapEnvSource{Name: "cfg"}}}
		}))
		r.after(time.Minute)
		if n := r.cluster.countEvents(`Failed: Error: configmap "cfg" not found`); n < 12 || n > 16 {
			t.Errorf("told of %d times in a minute of tries 5 s apart", n)
		}
	})
}

func TestPanicAffectsOnlyOnePodAndIsRetried(t *testing.T) {
	inBubble(t, busybox, func(t *testing.T, r *rig) {
		r.cluster.panics = map[string]int{"Attach uid-odd": 3, "UpdateStatus uid-odd": 2, "Detach uid-odd": 2}
		r.apply(simple("odd", "serve"))
		r.apply(simple("even", "serve"))
		r.after(time.Second)
		if r.main("even").State.Running == nil {
			t.Errorf("the other pod: %+v", r.pod("even").Status)
		}
		if pods, err := r.runtime.Pod(t.Context(), "uid-odd"); err != nil || len(pods.Containers) > 0 {
			t.Errorf("started without an address: %+v, %v", pods, err)
		}
		r.after(5 * time.Second)
		if r.main("odd").State.Running == nil {
			t.Errorf("the pod is not tried again: %+v", r.pod("odd").Status)
		}
		r.cluster.remove("odd", 5)
		r.after(5 * time.Second)
		if r.cluster.get("odd") != nil {
			t.Error("its end is not tried again")
		}
	})
}

// A container that fails to start has the same backoff as one that crashes.
func TestStartErrorHasTheSameBackOff(t *testing.T) {
	inBubble(t, busybox, func(t *testing.T, r *rig) {
		r.apply(simple("web", "nothing"))
		r.after(35 * time.Second) // starts at 0, 1, 11 and 31 s
		if n := r.containers("web"); n != 4 {
			t.Errorf("started %d times, want 4", n)
		}
	})
}

func TestNewImageResetsTheBackOff(t *testing.T) {
	inBubble(t, busybox, func(t *testing.T, r *rig) {
		r.apply(simple("web", "exit", "1"))
		r.after(5 * time.Minute)
		before := r.main("web").RestartCount
		p := r.pod("web")
		p.Spec.Containers[0].Image = "other"
		p.Generation++
		r.apply(p)
		r.after(time.Second)
		if c := r.main("web"); c.RestartCount <= before {
			t.Errorf("it still waits: %+v", c.State)
		}
	})
}

// A container that fails its liveness probe restarts immediately, unless the previous instance exited too recently.
func TestBackOffAfterAFailedProbe(t *testing.T) {
	inBubble(t, busybox, func(t *testing.T, r *rig) {
		r.apply(with(simple("web", "serve"), func(p *corev1.Pod) {
			p.Spec.Containers[0].LivenessProbe = &corev1.Probe{InitialDelaySeconds: 5, PeriodSeconds: 1, FailureThreshold: 1,
				Exec: &corev1.ExecAction{Command: []string{"exit", "1"}}}
		}))
		// It is killed 5 s after each start, and started at 0, 5, 10 and 25 s.
		for _, step := range []struct {
			after  time.Duration
			starts int
		}{{8 * time.Second, 2}, {6 * time.Second, 3}, {10 * time.Second, 3}, {3 * time.Second, 4}} {
			r.after(step.after)
			if n := r.containers("web"); n != step.starts {
				t.Errorf("started %d times, want %d", n, step.starts)
			}
		}
		if n := r.cluster.countEvents("Killing: Container main failed liveness probe, will be restarted"); n != 3 {
			t.Errorf("killed %d times: %q", n, r.cluster.events)
		}
	})
}
