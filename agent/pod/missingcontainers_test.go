package pod_test

import (
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/runtime/fake"
)

// loseRuntime restarts the agent with a runtime that has no pods. A restore from a backup looks the
// same to the agent for a pod that was deleted after the backup.
func (r *rig) loseRuntime() {
	r.end()
	r.runtime.Reboot()
	r.runtime = fake.New(busybox...)
	r.start()
	r.after(time.Minute)
}

func TestNeverPodDoesNotRunAgainWhenTheRuntimeLosesIt(t *testing.T) {
	for name, inits := range map[string][]corev1.Container{
		"main container": nil,
		"init container": {{Name: "migrate", Image: "busybox", Command: []string{"serve"}}},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, busybox, func(t *testing.T, r *rig) {
				r.apply(with(simple("once", "serve"), func(p *corev1.Pod) {
					p.Spec.RestartPolicy, p.Spec.InitContainers = corev1.RestartPolicyNever, inits
				}))
				r.loseRuntime()
				if pods, err := r.runtime.Pods(t.Context()); err != nil || len(pods) != 0 {
					t.Errorf("the runtime has %+v, %v; want no pod", pods, err)
				}
				s := r.pod("once").Status
				ended := append(s.InitContainerStatuses, s.ContainerStatuses...)[0].State.Terminated
				if s.Phase != corev1.PodFailed || ended == nil || ended.Reason != "ContainerStatusUnknown" || ended.ExitCode != 137 {
					t.Errorf("phase %s, container %+v", s.Phase, ended)
				}
				r.cluster.remove("once", 0)
				r.after(5 * time.Second)
				r.empty()
			})
		})
	}
}

func TestFinishedInitContainerOfANeverPodDoesNotRunAgain(t *testing.T) {
	for name, lose := range map[string]func(*rig){
		"runtime state lost": (*rig).loseRuntime,
		"reboot":             func(r *rig) { r.end(); r.runtime.Reboot(); r.start(); r.after(time.Minute) },
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, busybox, func(t *testing.T, r *rig) {
				r.apply(with(simple("once", "serve"), func(p *corev1.Pod) {
					p.Spec.RestartPolicy, p.Spec.Containers[0].Image = corev1.RestartPolicyNever, "unavailable"
					p.Spec.InitContainers = []corev1.Container{{Name: "migrate", Image: "busybox", Command: []string{"exit", "0"}}}
				}))
				r.after(time.Second)
				lose(r)
				if n := r.cluster.countEvents("Started: Started container migrate"); n != 1 {
					t.Errorf("the init container started %d times", n)
				}
				if p := r.pod("once"); p.Status.Phase != corev1.PodFailed || condition(p, corev1.DisruptionTarget) == nil {
					t.Errorf("status %+v, want Failed with DisruptionTarget", p.Status)
				}
			})
		})
	}
}

func TestOnlyUnfinishedContainersRestartWhenTheRuntimeLosesThem(t *testing.T) {
	inBubble(t, busybox, func(t *testing.T, r *rig) {
		r.apply(with(simple("job", "serve"), func(p *corev1.Pod) {
			p.Spec.RestartPolicy = corev1.RestartPolicyOnFailure
			p.Spec.Containers = append(p.Spec.Containers, corev1.Container{Name: "done", Image: "busybox", Command: []string{"exit", "0"}})
		}))
		r.after(time.Second)
		done := r.pod("job").Status.ContainerStatuses[1].State.Terminated
		r.loseRuntime()
		main := r.main("job")
		if last := main.LastTerminationState.Terminated; main.State.Running == nil || main.RestartCount != 1 || last == nil || last.Reason != "ContainerStatusUnknown" {
			t.Errorf("main is %+v, want it restarted once", main)
		}
		if now := r.pod("job").Status.ContainerStatuses[1].State.Terminated; now == nil || *now != *done {
			t.Errorf("the completed container is %+v, want %+v", now, done)
		}
		for range 2 {
			r.runtime.Kill("uid-job", "main", 1)
			r.after(time.Minute)
		}
		if main := r.main("job"); main.State.Running == nil || main.RestartCount != 3 {
			t.Errorf("main is %+v after two more failures", main)
		}
	})
}

func TestNeverPodDoesNotRunAgainWhenTheRuntimeForgetsItsStart(t *testing.T) {
	inBubble(t, busybox, func(t *testing.T, r *rig) {
		r.apply(with(simple("once", "serve"), func(p *corev1.Pod) { p.Spec.RestartPolicy = corev1.RestartPolicyNever }))
		r.end()
		r.runtime.Unstart("uid-once", "main")
		r.start()
		r.after(time.Minute)
		if s := r.pod("once").Status; s.Phase != corev1.PodFailed {
			t.Errorf("the pod is %s: %+v", s.Phase, s.ContainerStatuses)
		}
	})
}
