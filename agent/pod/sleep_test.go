package pod_test

import (
	"slices"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/agent/pod"
	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/internal/model/podsleep"
)

// traps is the network namespace of a rig's only sleeping pod. Like the kernel's rule, armed outlives an agent.
type traps struct {
	mu sync.Mutex
	trapState
	wake func()
}

type trapState struct {
	armed, deaf, raced bool
	opened, held       int
	lastUse            time.Time
}

func (t *traps) open(_ string, wake func()) pod.Trap {
	t.with(func(s *trapState) { t.wake = wake; s.opened++ })
	return t
}

func (t *traps) with(change func(*trapState)) trapState {
	t.mu.Lock()
	defer t.mu.Unlock()
	change(&t.trapState)
	return t.trapState
}

func (t *traps) state() trapState { return t.with(func(*trapState) {}) }

func (t *traps) connect() {
	t.with(func(s *trapState) {
		s.lastUse = time.Now()
		if s.armed {
			s.held++
			t.wake()
		}
	})
}

func (t *traps) IdleSince(time.Time) (time.Time, error) { return t.state().lastUse, nil }
func (t *traps) Listening() (bool, error)               { return !t.state().deaf, nil }
func (t *traps) Remove() error                          { return t.Release() }
func (t *traps) Close()                                 {}

func (t *traps) Arm() (bool, error) {
	return t.with(func(s *trapState) { s.armed = !s.raced }).armed, nil
}

func (t *traps) Adopt() error {
	t.with(func(s *trapState) { s.armed = true })
	return nil
}

func (t *traps) Release() error {
	t.with(func(s *trapState) { s.armed, s.held = false, 0 })
	return nil
}

func sleepy(command ...string) *corev1.Pod {
	return with(simple("web", command...), func(p *corev1.Pod) { p.Annotations = map[string]string{podsleep.Annotation: "1m"} })
}

func readyProbe() *corev1.Probe {
	return &corev1.Probe{Exec: &corev1.ExecAction{Command: []string{"ready"}}, InitialDelaySeconds: 5}
}

func (r *rig) runningContainers() (names []string) {
	p, _ := r.runtime.Pod(r.t.Context(), "uid-web")
	for _, c := range p.Containers {
		if c.State == runtime.Running {
			names = append(names, c.Name)
		}
	}
	slices.Sort(names)
	return names
}

// expectSleep checks a ready pod that has never restarted. reason is that of its condition.
func (r *rig) expectSleep(reason string, running ...string) {
	r.t.Helper()
	p, dormant := r.pod("web"), reason != podsleep.ReasonAwake
	if c := condition(p, podsleep.Condition); c == nil || c.Reason != reason || podsleep.Sleeping(p) != dormant || r.traps.state().armed != dormant {
		r.t.Fatalf("condition %+v, trap %+v, want %s", c, r.traps.state(), reason)
	}
	if got := r.runningContainers(); !slices.Equal(got, running) {
		r.t.Fatalf("running %v, want %v", got, running)
	}
	if p.Status.Phase != corev1.PodRunning || condition(p, corev1.PodReady).Status != corev1.ConditionTrue || condition(p, corev1.PodInitialized).Status != corev1.ConditionTrue {
		r.t.Fatalf("not ready: %+v", p.Status)
	}
	for _, c := range slices.Concat(p.Status.InitContainerStatuses, p.Status.ContainerStatuses) {
		if c.RestartCount != 0 || c.LastTerminationState.Terminated != nil {
			r.t.Fatalf("restarted: %+v", c)
		}
	}
}

func (r *rig) connect() {
	r.traps.connect()
	r.after(50 * time.Millisecond)
}

func (r *rig) change(edit func(*corev1.Pod)) {
	p := with(r.pod("web"), edit)
	p.Generation++
	r.apply(p)
}

// whileAsleep runs a test on a pod that has just fallen asleep.
func whileAsleep(t *testing.T, p *corev1.Pod, test func(t *testing.T, r *rig)) {
	inBubble(t, busybox, func(t *testing.T, r *rig) {
		r.runtime.SetReady(true)
		r.apply(p)
		r.after(80 * time.Second)
		r.expectSleep(podsleep.ReasonIdle)
		test(t, r)
	})
}

func TestSleepAndWakeAreNoRestarts(t *testing.T) {
	whileAsleep(t, sleepy("serve"), func(t *testing.T, r *rig) {
		before, log := r.pod("web"), r.runtime.Config("uid-web", "main").LogPath
		for range 5 {
			r.connect()
			r.expectSleep(podsleep.ReasonAwake, "main")
			r.after(50 * time.Second)
			r.connect()
			r.after(50 * time.Second)
			r.expectSleep(podsleep.ReasonAwake, "main")
			r.after(time.Hour)
			r.expectSleep(podsleep.ReasonIdle)
		}
		p := r.pod("web")
		if *condition(p, corev1.PodReady) != *condition(before, corev1.PodReady) || p.Status.PodIP != before.Status.PodIP || r.runtime.Config("uid-web", "main").LogPath != log {
			t.Errorf("readiness, IP or log changed: %+v", p.Status)
		}
	})
}

func TestPodsThatStayAwake(t *testing.T) {
	for name, setUp := range map[string]func(*rig, *corev1.Pod){
		"no annotation":     func(_ *rig, p *corev1.Pod) { p.Annotations = nil },
		"invalid":           func(_ *rig, p *corev1.Pod) { p.Annotations[podsleep.Annotation] = "soon" },
		"hostNetwork":       func(_ *rig, p *corev1.Pod) { p.Spec.HostNetwork = true },
		"OnFailure":         func(_ *rig, p *corev1.Pod) { p.Spec.RestartPolicy = corev1.RestartPolicyOnFailure },
		"unready":           func(_ *rig, p *corev1.Pod) { p.Spec.Containers[0].ReadinessProbe = readyProbe() },
		"connection at Arm": func(r *rig, _ *corev1.Pod) { r.traps.with(func(s *trapState) { s.raced = true }) },
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, busybox, func(t *testing.T, r *rig) {
				p := sleepy("serve")
				setUp(r, p)
				r.apply(p)
				r.after(10 * time.Minute)
				c, counts := condition(r.pod("web"), podsleep.Condition), name == "unready" || name == "connection at Arm"
				if r.main("web").State.Running == nil || r.traps.state().armed || (r.traps.state().opened > 0) != counts ||
					(c == nil) != (p.Annotations == nil) || (c != nil && (c.Reason == podsleep.ReasonAwake) != counts) {
					t.Errorf("container %+v, condition %+v, trap %+v", r.main("web"), c, r.traps.state())
				}
			})
		})
	}
}

func TestWakeWaitsForSidecarsProbesAndPorts(t *testing.T) {
	p := sleepy("serve")
	p.Spec.InitContainers = []corev1.Container{
		{Name: "side", Image: "busybox", RestartPolicy: ptr.To(corev1.ContainerRestartPolicyAlways), StartupProbe: readyProbe(), LivenessProbe: readyProbe()},
		{Name: "init", Image: "busybox", Command: []string{"sleep", "1"}},
	}
	whileAsleep(t, p, func(t *testing.T, r *rig) {
		r.runtime.SetReady(false)
		r.traps.with(func(s *trapState) { s.deaf = true })
		r.after(time.Hour)
		r.connect()
		r.expectSleep(podsleep.ReasonWaking, "side")
		r.runtime.SetReady(true)
		r.after(20 * time.Millisecond)
		r.expectSleep(podsleep.ReasonWaking, "main", "side")
		r.traps.with(func(s *trapState) { s.deaf = false })
		r.after(20 * time.Millisecond)
		r.expectSleep(podsleep.ReasonAwake, "main", "side")
	})
}

func TestConnectionWhileStopping(t *testing.T) {
	inBubble(t, busybox, func(t *testing.T, r *rig) {
		r.apply(sleepy("ignore-term"))
		r.after(65 * time.Second)
		r.connect()
		r.expectSleep(podsleep.ReasonIdle, "main")
		r.after(26 * time.Second)
		r.expectSleep(podsleep.ReasonAwake, "main")
	})
}

func TestWakeWithoutAPIOrRegistry(t *testing.T) {
	inBubble(t, busybox, func(t *testing.T, r *rig) {
		r.runtime.Publish("app")
		r.cluster.maps["settings"] = &corev1.ConfigMap{Data: map[string]string{"A": "b"}}
		r.apply(with(sleepy("serve"), func(p *corev1.Pod) {
			c := &p.Spec.Containers[0]
			c.Image, c.ImagePullPolicy = "app", corev1.PullAlways
			c.EnvFrom = []corev1.EnvFromSource{{ConfigMapRef: &corev1.ConfigMapEnvSource{Name: "settings"}}}
		}))
		r.after(2 * time.Minute)
		r.end()
		r.start()
		r.after(time.Second)
		r.cluster.setDown(true)
		r.connect()
		if len(r.runningContainers()) != 1 || r.traps.state().armed || r.runtime.Pulls() != 1 {
			t.Errorf("running %v, trap %+v, %d pulls", r.runningContainers(), r.traps.state(), r.runtime.Pulls())
		}
	})
}

func TestFailedWakeMakesThePodUnready(t *testing.T) {
	for name, fail := range map[string]func(*rig){
		"timeout": func(r *rig) { r.after(podsleep.WakeTimeout) },
		"three crashes": func(r *rig) {
			for range 3 {
				r.runtime.Kill("uid-web", "main", 1)
				r.after(time.Second)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			whileAsleep(t, with(sleepy("serve"), func(p *corev1.Pod) { p.Spec.Containers[0].ReadinessProbe = readyProbe() }), func(t *testing.T, r *rig) {
				r.runtime.SetReady(false)
				r.connect()
				r.expectSleep(podsleep.ReasonWaking, "main")
				fail(r)
				if p := r.pod("web"); condition(p, corev1.PodReady).Status != corev1.ConditionFalse || podsleep.Sleeping(p) || r.traps.state().armed {
					t.Fatalf("status %+v, trap %+v", p.Status, r.traps.state())
				}
				r.runtime.SetReady(true)
				r.after(3 * time.Minute)
				if !podsleep.Sleeping(r.pod("web")) {
					t.Errorf("the recovered pod is awake: %+v", r.pod("web").Status)
				}
			})
		})
	}
}

func TestHoldWakesAndKeepsAwake(t *testing.T) {
	whileAsleep(t, sleepy("serve"), func(t *testing.T, r *rig) {
		release := r.manager.Hold(t.Context(), "uid-web")
		if len(r.runningContainers()) != 1 {
			t.Error("Hold returned before the container ran")
		}
		r.after(time.Hour)
		release()
		r.after(50 * time.Second)
		r.expectSleep(podsleep.ReasonAwake, "main")
		r.after(20 * time.Second)
		r.expectSleep(podsleep.ReasonIdle)
	})
}

func TestChangesWhileAsleep(t *testing.T) {
	for name, test := range map[string]func(*testing.T, *rig){
		"deletion": func(t *testing.T, r *rig) {
			r.cluster.remove("web", 30)
			r.after(2 * time.Second)
			r.empty()
		},
		"annotation removed": func(t *testing.T, r *rig) {
			r.change(func(p *corev1.Pod) { p.Annotations = nil })
			r.after(time.Hour)
			if c := r.main("web"); c.State.Running == nil || c.RestartCount != 0 || condition(r.pod("web"), podsleep.Condition) != nil || r.traps.state().armed {
				t.Errorf("status %+v", r.pod("web").Status)
			}
		},
		"new image": func(t *testing.T, r *rig) {
			r.change(func(p *corev1.Pod) { p.Spec.Containers[0].Image = "other" })
			r.expectSleep(podsleep.ReasonAwake, "main")
			if got := r.main("web").Image; got != "docker.io/library/other:latest" {
				t.Errorf("image %s", got)
			}
		},
		"missing image": func(t *testing.T, r *rig) {
			r.change(func(p *corev1.Pod) { p.Spec.Containers[0].Image = "missing" })
			r.after(time.Second)
			if c := r.main("web"); c.Ready || c.State.Waiting == nil || c.State.Waiting.Reason == podsleep.WaitingReason {
				t.Errorf("container %+v", c)
			}
			r.change(func(p *corev1.Pod) { p.Spec.Containers[0].Image = "busybox" })
			r.expectSleep(podsleep.ReasonAwake, "main")
		},
		"resize": func(t *testing.T, r *rig) {
			r.change(func(p *corev1.Pod) {
				p.Spec.Containers[0].Resources.Limits = corev1.ResourceList{corev1.ResourceMemory: resource.MustParse("1Gi")}
			})
			r.expectSleep(podsleep.ReasonIdle)
			r.connect()
			if got := r.runtime.Limits("uid-web", "main").MemoryBytes; got != 1<<30 || condition(r.pod("web"), corev1.PodResizeInProgress) != nil {
				t.Errorf("limit %d, status %+v", got, r.pod("web").Status)
			}
		},
		"ephemeral container": func(t *testing.T, r *rig) {
			r.change(func(p *corev1.Pod) {
				p.Spec.EphemeralContainers = []corev1.EphemeralContainer{{TargetContainerName: "main", Name: "debug", Image: "busybox"}}
			})
			r.after(time.Hour)
			r.expectSleep(podsleep.ReasonAwake, "debug", "main")
		},
		"deadline": func(t *testing.T, r *rig) { // An eviction takes the same path.
			r.change(func(p *corev1.Pod) { p.Spec.ActiveDeadlineSeconds = ptr.To[int64](1) })
			if p := r.pod("web"); p.Status.Phase != corev1.PodFailed || podsleep.Sleeping(p) || r.main("web").State.Terminated == nil {
				t.Errorf("status %+v", p.Status)
			}
		},
		"reboot": func(t *testing.T, r *rig) {
			r.end()
			r.runtime.Reboot()
			r.start()
			r.after(time.Second)
			if r.main("web").State.Running == nil || r.traps.state().armed {
				t.Errorf("status %+v", r.pod("web").Status)
			}
			if exit := r.main("web").LastTerminationState.Terminated; exit == nil || exit.Reason != "Unknown" {
				t.Errorf("the last exit is %+v, want that of a reboot", exit)
			}
			r.after(2 * time.Minute)
			if !podsleep.Sleeping(r.pod("web")) {
				t.Errorf("status %+v", r.pod("web").Status)
			}
		},
	} {
		t.Run(name, func(t *testing.T) { whileAsleep(t, sleepy("serve"), test) })
	}
}

// The agent is replaced after each step of falling asleep and of waking.
func TestAgentRestartAtEachStepOfSleep(t *testing.T) {
	inBubble(t, busybox, func(t *testing.T, r *rig) {
		restart := func(meanwhile func()) {
			r.end()
			meanwhile()
			r.start()
			r.after(time.Second)
		}
		r.runtime.SetReady(true)
		r.apply(with(sleepy("ignore-term"), func(p *corev1.Pod) { p.Spec.Containers[0].ReadinessProbe = readyProbe() }))
		r.after(10 * time.Second)
		restart(func() { _ = r.traps.Adopt() }) // armed, but not recorded
		r.expectSleep(podsleep.ReasonAwake, "main")
		r.after(65 * time.Second)
		restart(func() {})
		r.expectSleep(podsleep.ReasonIdle, "main")
		r.after(time.Minute)
		restart(func() {})
		r.expectSleep(podsleep.ReasonIdle)
		r.runtime.SetReady(false)
		restart(func() { // removed, but not created again
			if err := r.runtime.Remove(t.Context(), "uid-web", "uid-web-main-0"); err != nil {
				t.Fatal(err)
			}
		})
		r.expectSleep(podsleep.ReasonWaking, "main")
		restart(func() {})
		r.expectSleep(podsleep.ReasonWaking, "main")
		restart(func() { r.runtime.SetReady(true) })
		r.expectSleep(podsleep.ReasonAwake, "main")
	})
}
