package pod_test

import (
	"slices"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
)

func (r *rig) ready(name string) bool {
	return condition(r.pod(name), corev1.PodReady).Status == corev1.ConditionTrue
}

// Load balancer controllers set such gates, and rollouts wait for them.
func TestReadinessGateTakesEffectImmediately(t *testing.T) {
	inBubble(t, busybox, func(t *testing.T, r *rig) {
		const gate = "example.com/registered"
		r.apply(with(simple("gated", "serve"), func(p *corev1.Pod) {
			p.Spec.ReadinessGates = []corev1.PodReadinessGate{{ConditionType: gate}}
		}))
		if r.ready("gated") {
			t.Fatal("ready before its gate is open")
		}
		for _, status := range []corev1.ConditionStatus{corev1.ConditionTrue, corev1.ConditionFalse, corev1.ConditionTrue} {
			p := r.pod("gated")
			if condition(p, gate) == nil {
				p.Status.Conditions = append(p.Status.Conditions, corev1.PodCondition{Type: gate})
			}
			condition(p, gate).Status = status
			r.apply(p)
			if got := r.ready("gated"); got != (status == corev1.ConditionTrue) {
				t.Errorf("the gate is %s, and ready is %t", status, got)
			}
		}
		p := r.pod("gated")
		p.Status.Conditions = slices.DeleteFunc(p.Status.Conditions, func(c corev1.PodCondition) bool { return c.Type == gate })
		r.apply(p)
		if r.ready("gated") || condition(r.pod("gated"), gate) != nil {
			t.Errorf("after the gate's condition was removed, the conditions are %+v", r.pod("gated").Status.Conditions)
		}
	})
}

func TestTerminatingPodIsProbedOnlyForReadiness(t *testing.T) {
	inBubble(t, busybox, func(t *testing.T, r *rig) {
		r.runtime.SetReady(true)
		r.apply(with(simple("ending", "ignore-term"), func(p *corev1.Pod) {
			probe := &corev1.Probe{PeriodSeconds: 1, Exec: &corev1.ExecAction{Command: []string{"ready"}}}
			p.Spec.Containers[0].ReadinessProbe, p.Spec.Containers[0].LivenessProbe = probe, probe
		}))
		r.after(5 * time.Second)
		r.cluster.remove("ending", 300)
		for _, want := range []bool{true, false, true} {
			r.runtime.SetReady(want)
			r.after(5 * time.Second)
			if got := r.ready("ending"); got != want {
				t.Errorf("ready is %t, want %t", got, want)
			}
		}
		if r.cluster.countEvents("Liveness") > 0 {
			t.Errorf("events %q", r.cluster.events)
		}
		r.cluster.remove("ending", 20) // A shorter grace still counts.
		r.after(10 * time.Second)
		r.empty()
	})
}
