package pod_test

import (
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
)

// A reboot loses the pod's files in memory, and possibly what its init containers set up.
func TestInitContainersRunAgainAfterAReboot(t *testing.T) {
	inBubble(t, busybox, func(t *testing.T, r *rig) {
		always := corev1.ContainerRestartPolicyAlways
		r.apply(with(simple("web", "serve"), func(p *corev1.Pod) {
			p.Spec.InitContainers = []corev1.Container{
				{Name: "side", Image: "busybox", Command: []string{"serve"}, RestartPolicy: &always},
				{Name: "init", Image: "busybox", Command: []string{"sleep", "5"}},
			}
		}))
		r.after(6 * time.Second)
		if r.main("web").State.Running == nil {
			t.Fatalf("status %+v", r.pod("web").Status)
		}
		r.end()
		r.runtime.Reboot()
		r.start()
		r.after(2 * time.Second)
		p := r.pod("web")
		if s := p.Status.InitContainerStatuses; s[0].State.Running == nil || s[1].State.Running == nil || s[1].RestartCount != 1 {
			t.Errorf("init containers %+v, want both to run", s)
		}
		main := r.main("web")
		if w := main.State.Waiting; w == nil || w.Reason != "PodInitializing" || main.LastTerminationState.Terminated == nil {
			t.Errorf("main is %+v, want it to wait for the init containers", main)
		}
		if c := condition(p, corev1.PodInitialized); p.Status.Phase != corev1.PodPending || c.Status != corev1.ConditionFalse {
			t.Errorf("phase %s, initialized %+v", p.Status.Phase, c)
		}
		r.after(5 * time.Second)
		if c := r.main("web"); c.State.Running == nil || c.RestartCount != 1 || r.pod("web").Status.Phase != corev1.PodRunning {
			t.Errorf("main is %+v after its init containers", c)
		}
		if n := r.cluster.countEvents("SandboxChanged: Pod sandbox changed, it will be killed and re-created."); n != 1 {
			t.Errorf("told %d times of the new sandbox", n)
		}
		r.after(10 * time.Minute)
		if c := r.main("web"); c.RestartCount != 1 {
			t.Errorf("main is %+v later", c)
		}
	})
}

func TestRestartPolicyAfterAReboot(t *testing.T) {
	for policy, want := range map[corev1.RestartPolicy]corev1.PodPhase{
		corev1.RestartPolicyNever: corev1.PodFailed, corev1.RestartPolicyOnFailure: corev1.PodRunning,
	} {
		t.Run(string(policy), func(t *testing.T) {
			inBubble(t, busybox, func(t *testing.T, r *rig) {
				r.apply(with(simple("job", "serve"), func(p *corev1.Pod) {
					p.Spec.RestartPolicy = policy
					p.Spec.InitContainers = []corev1.Container{{Name: "init", Image: "busybox", Command: []string{"sleep", "5"}}}
					p.Spec.Containers = append(p.Spec.Containers, corev1.Container{Name: "done", Image: "busybox", Command: []string{"exit", "0"}})
				}))
				r.after(10 * time.Second)
				r.end()
				r.runtime.Reboot()
				r.start()
				r.after(time.Second)
				if c := r.pod("job").Status.InitContainerStatuses[0]; c.State.Terminated == nil {
					t.Errorf("the API takes no init container that is %+v again", c.State)
				}
				r.after(20 * time.Second)
				s := r.pod("job").Status
				if s.Phase != want {
					t.Errorf("phase %s, want %s", s.Phase, want)
				}
				// A Job can use the condition to ignore the failure.
				if c := condition(r.pod("job"), corev1.DisruptionTarget); (c != nil && c.Reason == corev1.PodReasonTerminationByKubelet) != (want == corev1.PodFailed) {
					t.Errorf("condition %+v", c)
				}
				if c := s.ContainerStatuses[1]; c.RestartCount != 0 || c.State.Terminated == nil || c.State.Terminated.ExitCode != 0 {
					t.Errorf("the container that had succeeded is %+v", c)
				}
			})
		})
	}
}

// The previous agent was killed between creating the container and starting it.
func TestCreatedContainerIsStartedByTheNextAgent(t *testing.T) {
	inBubble(t, busybox, func(t *testing.T, r *rig) {
		r.apply(simple("web", "serve"))
		r.end()
		r.runtime.Unstart("uid-web", "main")
		r.start()
		r.after(time.Second)
		if c := r.main("web"); c.State.Running == nil || c.RestartCount != 0 {
			t.Errorf("container %+v, want it to run", c)
		}
	})
}
