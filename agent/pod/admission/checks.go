package admission

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/component-helpers/node/util/sysctl"
	helpers "k8s.io/component-helpers/scheduling/corev1"
	"k8s.io/component-helpers/scheduling/corev1/nodeaffinity"
	"k8s.io/klog/v2"

	"github.com/musterhq/muster/agent/pod/containerconfig"
	"github.com/musterhq/muster/agent/pod/podspec"
	"github.com/musterhq/muster/internal/model/dockercompat"
	"github.com/musterhq/muster/internal/model/ports"
)

// evaluate applies kubelet's admission checks to a new pod.
func (c *Config) evaluate(ctx context.Context, pod *corev1.Pod, admitted []*corev1.Pod) (v Result, err error) {
	if v := c.checkMachine(pod); !v.admits() {
		return v, nil
	}
	// The scheduler may have seen a newer Node than the cache has, so a rejection is confirmed.
	for _, cached := range []bool{true, false} {
		node := &corev1.Node{}
		if c.Node != nil {
			if node, err = c.Node(ctx, cached); err != nil {
				return Result{}, fmt.Errorf("admit pod %s/%s: %w", pod.Namespace, pod.Name, err)
			}
		}
		v = c.checkFit(pod, admitted, node)
		if v.admits() {
			break
		}
	}
	return v, nil
}

func (c *Config) checkSysctls(pod *corev1.Pod) Result {
	return Result{"SysctlForbidden", forbiddenSysctl(pod, c.UnsafeSysctls)}
}

// checkMachine has the checks that depend neither on the Node nor on other pods.
func (c *Config) checkMachine(pod *corev1.Pod) Result {
	if v := c.checkSysctls(pod); !v.admits() {
		return v
	}
	switch os, labelled := pod.Labels[corev1.LabelOSStable]; {
	case labelled && os != string(corev1.Linux):
		return Result{"PodOSSelectorNodeLabelDoesNotMatch", "Failed to admit pod as the `kubernetes.io/os` label doesn't match node label"}
	case pod.Spec.OS != nil && pod.Spec.OS.Name != corev1.Linux:
		return Result{"PodOSNotSupported", "Failed to admit pod as the OS field doesn't match node OS"}
	case !c.AppArmor && containerconfig.NeedsAppArmor(pod):
		return Result{"AppArmor", "Cannot enforce AppArmor: AppArmor is not enabled on the host"}
	case c.RejectReason != nil && !podspec.Critical(pod):
		return Result{"Evicted", c.RejectReason(pod)}
	}
	return Result{}
}

// checkFit repeats the scheduler's checks, which a pod with a nodeName has bypassed.
func (c *Config) checkFit(pod *corev1.Pod, admitted []*corev1.Pod, node *corev1.Node) Result {
	rivals := admitted
	if podspec.Critical(pod) { // kubelet would evict the other pods. Here the node is overcommitted instead.
		rivals = slices.DeleteFunc(slices.Clone(admitted), func(p *corev1.Pod) bool { return !podspec.Critical(p) })
	}
	if name, message := c.Ledger.Shortage(pod, rivals, c.unprovided(pod, node)); name != "" {
		return Result{"OutOf" + string(name), message}
	}
	failed := func(predicate, why string) Result {
		return Result{predicate, "Predicate " + predicate + " failed: " + why}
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
	return Result{}
}

// unprovided returns the Node's allocatable resources without those that the pod gets from a device provider.
func (c *Config) unprovided(pod *corev1.Pod, node *corev1.Node) corev1.ResourceList {
	out := maps.Clone(node.Status.Allocatable)
	for _, provider := range c.Devices {
		maps.DeleteFunc(out, func(name corev1.ResourceName, _ resource.Quantity) bool { return provider.Provides(pod, name) })
	}
	return out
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

// safeSysctls are namespaced and cannot affect other pods. The list is Kubernetes'.
var safeSysctls = strings.Fields(`kernel.shm_rmid_forced net.ipv4.ip_local_port_range net.ipv4.tcp_syncookies
	net.ipv4.ping_group_range net.ipv4.ip_unprivileged_port_start net.ipv4.ip_local_reserved_ports
	net.ipv4.tcp_keepalive_time net.ipv4.tcp_fin_timeout net.ipv4.tcp_keepalive_intvl net.ipv4.tcp_keepalive_probes
	net.ipv4.tcp_rmem net.ipv4.tcp_wmem`)

// forbiddenSysctl returns kubelet's message for the first sysctl that the pod may not set, or "". unsafe
// lists the allowed unsafe sysctls.
func forbiddenSysctl(pod *corev1.Pod, unsafe []string) string {
	if pod.Spec.SecurityContext == nil {
		return ""
	}
	_, likeDocker := pod.Annotations[dockercompat.ContainerOptions]
	for _, s := range pod.Spec.SecurityContext.Sysctls {
		name := sysctl.NormalizeName(s.Name)
		ns, ok := allowedSysctl(name, slices.Concat(safeSysctls, unsafe))
		if likeDocker && dockercompat.AllowsSysctl(name) {
			ns, ok = sysctl.NetNamespace, true
		}
		switch {
		case !ok:
			return fmt.Sprintf("forbidden sysctl: %q not allowlisted", name)
		case (ns == sysctl.NetNamespace || ns == sysctl.UTSNamespace) && pod.Spec.HostNetwork, ns == sysctl.IPCNamespace && pod.Spec.HostIPC:
			return fmt.Sprintf("forbidden sysctl: %q not allowed with host %s enabled", name, ns)
		}
	}
	return ""
}

// allowedSysctl returns the namespace of a sysctl that one of the patterns allows.
func allowedSysctl(name string, patterns []string) (sysctl.Namespace, bool) {
	for _, p := range patterns {
		ns, text, prefix := sysctl.GetNamespace(p)
		if name == text || (prefix && strings.HasPrefix(name, text)) {
			return ns, true
		}
	}
	return sysctl.UnknownNamespace, false
}
