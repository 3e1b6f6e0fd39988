package pod

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	helpers "k8s.io/component-helpers/scheduling/corev1"
	"k8s.io/component-helpers/scheduling/corev1/nodeaffinity"
	"k8s.io/klog/v2"

	"github.com/musterhq/muster/agent/pod/podspec"
	"github.com/musterhq/muster/internal/model/ports"
)

// evaluate applies kubelet's admission checks to a new pod.
func (m *Manager) evaluate(ctx context.Context, pod *corev1.Pod, admitted []*corev1.Pod) (v admitResult, err error) {
	if v := m.cfg.checkMachine(pod); !v.admits() {
		return v, nil
	}
	// The scheduler may have seen a newer Node than the cache has, so a rejection is confirmed.
	for _, cached := range []bool{true, false} {
		node := &corev1.Node{}
		if m.cfg.Node != nil {
			if node, err = m.cfg.Node(ctx, cached); err != nil {
				return admitResult{}, fmt.Errorf("admit pod %s/%s: %w", pod.Namespace, pod.Name, err)
			}
		}
		if v = m.checkFit(pod, admitted, node); v.admits() {
			break
		}
	}
	return v, nil
}

func (c *Config) checkSysctls(pod *corev1.Pod) admitResult {
	return admitResult{"SysctlForbidden", forbiddenSysctl(pod, c.UnsafeSysctls)}
}

// checkMachine has the checks that depend neither on the Node nor on other pods.
func (c *Config) checkMachine(pod *corev1.Pod) admitResult {
	if v := c.checkSysctls(pod); !v.admits() {
		return v
	}
	switch os, labelled := pod.Labels[corev1.LabelOSStable]; {
	case labelled && os != string(corev1.Linux):
		return admitResult{"PodOSSelectorNodeLabelDoesNotMatch", "Failed to admit pod as the `kubernetes.io/os` label doesn't match node label"}
	case pod.Spec.OS != nil && pod.Spec.OS.Name != corev1.Linux:
		return admitResult{"PodOSNotSupported", "Failed to admit pod as the OS field doesn't match node OS"}
	case !c.AppArmor && needsAppArmor(pod):
		return admitResult{"AppArmor", "Cannot enforce AppArmor: AppArmor is not enabled on the host"}
	case c.RejectReason != nil && !podspec.Critical(pod):
		return admitResult{"Evicted", c.RejectReason(pod)}
	}
	return admitResult{}
}

// checkFit repeats the scheduler's checks, which a pod with a nodeName has bypassed.
func (m *Manager) checkFit(pod *corev1.Pod, admitted []*corev1.Pod, node *corev1.Node) admitResult {
	rivals := admitted
	if podspec.Critical(pod) { // kubelet would evict the other pods. Here the node is overcommitted instead.
		rivals = slices.DeleteFunc(slices.Clone(admitted), func(p *corev1.Pod) bool { return !podspec.Critical(p) })
	}
	if name, message := m.ledger.Shortage(pod, rivals, m.cfg.unprovided(pod, node)); name != "" {
		return admitResult{"OutOf" + string(name), message}
	}
	failed := func(predicate, why string) admitResult {
		return admitResult{predicate, "Predicate " + predicate + " failed: " + why}
	}
	if matches, err := nodeaffinity.GetRequiredNodeAffinity(pod).Match(node); err != nil || !matches {
		return failed("NodeAffinity", "node(s) didn't match Pod's node affinity/selector")
	}
	if portsTaken(pod, admitted) {
		return failed("NodePorts", "node(s) didn't have free ports for the requested pod ports")
	}
	noExecute := func(t *corev1.Taint) bool { return t.Effect == corev1.TaintEffectNoExecute }
	if _, found := helpers.FindMatchingUntoleratedTaint(klog.Logger{}, node.Spec.Taints, pod.Spec.Tolerations, noExecute, false); found {
		return failed("TaintToleration", "node(s) had taints that the pod didn't tolerate")
	}
	return admitResult{}
}

// portsTaken reports whether any of the other pods has a host port that the pod needs.
func portsTaken(pod *corev1.Pod, others []*corev1.Pod) bool {
	for _, wanted := range ports.OfPod(pod) {
		for _, other := range others {
			if slices.ContainsFunc(ports.OfPod(other), func(p corev1.ContainerPort) bool { return ports.Conflict(wanted, p) }) {
				return true
			}
		}
	}
	return false
}
