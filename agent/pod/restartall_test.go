package pod_test

import (
	"slices"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
)

// ruled gives a container the restartPolicy Never and one rule.
func ruled(c *corev1.Container, action corev1.ContainerRestartRuleAction, op corev1.ContainerRestartRuleOnExitCodesOperator, code int32) {
	c.RestartPolicy = new(corev1.ContainerRestartPolicyNever)
	c.RestartPolicyRules = []corev1.ContainerRestartRule{{Action: action, ExitCodes: &corev1.ContainerRestartRuleOnExitCodes{Operator: op, Values: []int32{code}}}}
}

func program(name string, command ...string) corev1.Container {
	return corev1.Container{Name: name, Image: "busybox", Command: command, ImagePullPolicy: corev1.PullIfNotPresent}
}

// shows checks the pod's phase and the restart counts of its init and regular containers.
func (r *rig) shows(name string, phase corev1.PodPhase, restarts ...int32) {
	r.t.Helper()
	s := r.pod(name).Status
	var got []int32
	for _, c := range slices.Concat(s.InitContainerStatuses, s.ContainerStatuses) {
		got = append(got, c.RestartCount)
	}
	if s.Phase != phase || !slices.Equal(got, restarts) {
		r.t.Fatalf("%s is %s with restarts %v, want %s with %v: %+v", name, s.Phase, got, phase, restarts, s)
	}
}

func (r *rig) crash(name, container string, code int) {
	r.runtime.Kill("uid-"+name, container, code)
	r.after(time.Millisecond)
}

func TestContainerRestartPolicyOverridesThePods(t *testing.T) {
	inBubble(t, busybox, func(t *testing.T, r *rig) {
		never, always, init := simple("never", "exit", "1"), simple("always", "exit", "0"), simple("init", "serve")
		never.Spec.Containers[0].RestartPolicy = new(corev1.ContainerRestartPolicyNever)
		always.Spec.RestartPolicy, always.Spec.Containers[0].RestartPolicy = corev1.RestartPolicyNever, new(corev1.ContainerRestartPolicyAlways)
		init.Spec.InitContainers = []corev1.Container{program("init", "exit", "1")}
		init.Spec.InitContainers[0].RestartPolicy = new(corev1.ContainerRestartPolicyNever)
		retried := simple("retried", "serve")
		retried.Spec.RestartPolicy, retried.Spec.InitContainers = corev1.RestartPolicyNever, []corev1.Container{program("init", "exit", "1")}
		retried.Spec.InitContainers[0].RestartPolicy = new(corev1.ContainerRestartPolicyOnFailure)
		for _, p := range []*corev1.Pod{never, always, init, retried} {
			r.apply(p)
		}
		r.after(5 * time.Second)
		r.shows("never", corev1.PodFailed, 0)
		r.shows("always", corev1.PodRunning, 1)
		r.shows("init", corev1.PodFailed, 0, 0)
		r.shows("retried", corev1.PodPending, 1, 0)
	})
}

func TestRestartRuleAppliesToItsExitCodes(t *testing.T) {
	inBubble(t, busybox, func(t *testing.T, r *rig) {
		p := simple("job", "serve")
		ruled(&p.Spec.Containers[0], corev1.ContainerRestartRuleActionRestart, corev1.ContainerRestartRuleOnExitCodesOpIn, 42)
		r.apply(p)
		r.crash("job", "main", 42)
		r.shows("job", corev1.PodRunning, 1)
		r.crash("job", "main", 1)
		r.shows("job", corev1.PodFailed, 1)
	})
}

func TestImageChangeRestartsOnlyARunningContainerWithPolicyNever(t *testing.T) {
	inBubble(t, busybox, func(t *testing.T, r *rig) {
		p := simple("job", "serve")
		p.Spec.RestartPolicy = corev1.RestartPolicyNever
		p.Spec.Containers = append(p.Spec.Containers, program("done", "exit", "0"))
		r.apply(p)
		r.after(time.Second)
		p = r.pod("job")
		p.Spec.Containers[0].Image, p.Spec.Containers[1].Image = "other", "other"
		p.Generation++
		r.apply(p)
		r.after(time.Minute)
		r.shows("job", corev1.PodRunning, 1, 0)
	})
}

// training has an init container that takes 3 seconds, a sidecar, and two containers whose failure restarts
// all four. The container "slow" ignores SIGTERM.
func training() *corev1.Pod {
	p := simple("job", "serve")
	p.Spec.RestartPolicy = corev1.RestartPolicyNever
	p.Spec.InitContainers = []corev1.Container{program("init", "sleep", "3"), program("side", "serve")}
	p.Spec.InitContainers[1].RestartPolicy = new(corev1.ContainerRestartPolicyAlways)
	p.Spec.Containers = append(p.Spec.Containers, program("slow", "ignore-term"))
	for i := range p.Spec.Containers {
		ruled(&p.Spec.Containers[i], corev1.ContainerRestartRuleActionRestartAllContainers, corev1.ContainerRestartRuleOnExitCodesOpNotIn, 0)
	}
	return p
}

func (r *rig) conditionIs(name string, t corev1.PodConditionType, want corev1.ConditionStatus) {
	r.t.Helper()
	if c := condition(r.pod(name), t); c == nil || c.Status != want {
		r.t.Errorf("condition %s is %+v, want %s", t, c, want)
	}
}

func TestRestartAllContainers(t *testing.T) {
	inBubble(t, busybox, func(t *testing.T, r *rig) {
		r.apply(training())
		r.after(10 * time.Second)
		ip := r.pod("job").Status.PodIP
		r.crash("job", "main", 42)
		r.conditionIs("job", corev1.AllContainersRestarting, corev1.ConditionTrue)
		r.conditionIs("job", corev1.PodReady, corev1.ConditionFalse)
		r.after(3 * time.Second) // "slow" was killed after 2 seconds, and "init" runs.
		r.conditionIs("job", corev1.AllContainersRestarting, corev1.ConditionFalse)
		r.conditionIs("job", corev1.PodInitialized, corev1.ConditionTrue)
		if s := r.main("job"); s.State.Waiting == nil || s.State.Waiting.Reason != "RestartingAllContainers" || s.LastTerminationState.Terminated.ExitCode != 42 {
			t.Errorf("while the init container runs, main is %+v", s)
		}
		r.after(time.Minute)
		r.shows("job", corev1.PodRunning, 1, 1, 1, 1)
		r.conditionIs("job", corev1.PodReady, corev1.ConditionTrue)
		if now := r.pod("job").Status.PodIP; now != ip {
			t.Errorf("the IP changed from %s to %s", ip, now)
		}
		r.crash("job", "main", 0)
		r.crash("job", "slow", 0)
		r.shows("job", corev1.PodSucceeded, 1, 1, 1, 1)
	})
}

func TestRestartAllContainersSurvivesAnAgentRestart(t *testing.T) {
	// The agent stops before the exit, while it stops the containers, while "init" runs, and afterwards.
	for _, at := range []time.Duration{0, time.Second, 3 * time.Second, 20 * time.Second} {
		inBubble(t, busybox, func(t *testing.T, r *rig) {
			r.apply(training())
			r.after(10 * time.Second)
			if at == 0 {
				r.end()
			}
			r.crash("job", "main", 42)
			r.after(at)
			if at > 0 {
				r.end()
			}
			r.start()
			r.after(time.Minute)
			r.shows("job", corev1.PodRunning, 1, 1, 1, 1)
			r.conditionIs("job", corev1.PodReady, corev1.ConditionTrue)
		})
	}
}

func TestRestartAllContainersAtMostOncePerSecond(t *testing.T) {
	inBubble(t, busybox, func(t *testing.T, r *rig) {
		p := simple("job", "serve")
		p.Spec.InitContainers = []corev1.Container{program("init", "exit", "42")}
		ruled(&p.Spec.InitContainers[0], corev1.ContainerRestartRuleActionRestartAllContainers, corev1.ContainerRestartRuleOnExitCodesOpIn, 42)
		r.apply(p)
		r.after(10*time.Second + time.Millisecond)
		r.shows("job", corev1.PodPending, 10, 0)
	})
}
