package core

import (
	"fmt"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
	helpers "k8s.io/component-helpers/scheduling/corev1"
	"k8s.io/klog/v2"

	"github.com/musterhq/muster/internal/model/nodefeatures"
	"github.com/musterhq/muster/internal/model/ports"
)

// These reasons copy kube-scheduler's; users and tools match on them.
const (
	reasonUnschedulable = "node(s) were unschedulable"
	reasonNotReady      = "node(s) were not ready"
	reasonNodeName      = "node(s) didn't match the requested node name"
	reasonAffinity      = "node(s) didn't match Pod's node affinity/selector"
	reasonPorts         = "node(s) didn't have free ports for the requested pod ports"
	reasonOutdated      = "node(s) ran a version of Muster before v0.6.0, which needs an upgrade"
	reasonFeatures      = "node(s) didn't match Pod's required features"
	reasonPods          = "Too many pods"
	// reasonInsufficient precedes the name of a resource.
	reasonInsufficient = "Insufficient "
)

// filter returns the reasons why a pod cannot run on a node, or nil.
type filter struct {
	check func(p *Pod, n *Node) []string
	// resolvable is true if preemption may change the result.
	resolvable bool
}

// filters run in this order. As in Kubernetes, the first failing filter provides the reasons.
func filters() []filter {
	return []filter{
		{check: nodeUnschedulable},
		{check: nodeName},
		{check: taints},
		{check: nodeReady},
		{check: nodeAffinity},
		{check: nodeFeatures},
		{check: nodePorts, resolvable: true},
		{check: resourcesFit, resolvable: true},
	}
}

// providedByDRA reports whether devices must be allocated for an extended resource on the node.
func providedByDRA(p *Pod, n *Node, name corev1.ResourceName) bool {
	return n.allocatable.Extended[name] == 0 && p.Devices.Provides(name)
}

func reject(reason string) []string { return []string{reason} }

func nodeUnschedulable(p *Pod, n *Node) []string {
	if n.unschedulable && !tolerates(p, corev1.TaintNodeUnschedulable) {
		return reject(reasonUnschedulable)
	}
	return nil
}

// nodeReady rejects a NotReady node even before it is tainted, unless the pod tolerates that taint, as
// DaemonSet pods do.
func nodeReady(p *Pod, n *Node) []string {
	if !n.ready && !tolerates(p, corev1.TaintNodeNotReady) {
		return reject(reasonNotReady)
	}
	return nil
}

func tolerates(p *Pod, key string) bool {
	taint := corev1.Taint{Key: key, Effect: corev1.TaintEffectNoSchedule}
	return helpers.TolerationsTolerateTaint(klog.Logger{}, p.Object.Spec.Tolerations, &taint, false)
}

func nodeName(p *Pod, n *Node) []string {
	if want := p.Object.Spec.NodeName; want != "" && want != n.Name {
		return reject(reasonNodeName)
	}
	return nil
}

func nodeFeatures(p *Pod, n *Node) []string {
	if n.outdated {
		return reject(reasonOutdated)
	}
	if len(p.features) > 0 && len(nodefeatures.Missing(p.features, n.Object)) > 0 {
		return reject(reasonFeatures)
	}
	return nil
}

func nodeAffinity(p *Pod, n *Node) []string {
	if p.affinity == nil {
		return nil
	}
	if ok, err := p.affinity.Match(n.Object); err != nil || !ok {
		return reject(reasonAffinity)
	}
	return nil
}

func taints(p *Pod, n *Node) []string {
	if !n.tainted {
		return nil
	}
	t, found := untoleratedTaint(p, n)
	if !found {
		return nil
	}
	return reject(taintReason(t))
}

func untoleratedTaint(p *Pod, n *Node) (corev1.Taint, bool) {
	return helpers.FindMatchingUntoleratedTaint(klog.Logger{}, n.Object.Spec.Taints, p.Object.Spec.Tolerations, func(t *corev1.Taint) bool {
		return t.Effect == corev1.TaintEffectNoSchedule || t.Effect == corev1.TaintEffectNoExecute
	}, false)
}

func taintReason(t corev1.Taint) string {
	return fmt.Sprintf("node(s) had untolerated taint {%s: %s}", t.Key, t.Value)
}

func nodePorts(p *Pod, n *Node) []string {
	for _, want := range p.ports {
		for have := range n.ports {
			if ports.Conflict(want, have) {
				return reject(reasonPorts)
			}
		}
	}
	return nil
}

// resourcesFit reports every insufficient resource, not just the first.
func resourcesFit(p *Pod, n *Node) []string {
	var out []string
	if n.requested.Pods+1 > n.allocatable.Pods {
		out = append(out, reasonPods)
	}
	short := func(want, used, all int64, reason string) {
		if want > 0 && want > all-used {
			out = append(out, reason)
		}
	}
	short(p.requests.MilliCPU, n.requested.MilliCPU, n.allocatable.MilliCPU, reasonInsufficient+"cpu")
	short(p.requests.Memory, n.requested.Memory, n.allocatable.Memory, reasonInsufficient+"memory")
	short(p.requests.Ephemeral, n.requested.Ephemeral, n.allocatable.Ephemeral, reasonInsufficient+"ephemeral-storage")
	if len(p.requests.Extended) > 0 {
		for _, name := range slices.Sorted(maps.Keys(p.requests.Extended)) {
			if !providedByDRA(p, n, name) {
				short(p.requests.Extended[name], n.requested.Extended[name], n.allocatable.Extended[name], reasonInsufficient+string(name))
			}
		}
	}
	return out
}

// runFilters runs the filters, and then the more expensive checks of volumes, inter-pod constraints and devices.
func runFilters(table []filter, counts *topologyCounts, p *Pod, n *Node) []string {
	if p.Blocked != "" {
		return reject(p.Blocked)
	}
	if len(n.nominated) > 0 {
		defer n.reserve(p)()
	}
	for _, f := range table {
		if reasons := f.check(p, n); len(reasons) > 0 {
			return reasons
		}
	}
	if p.Claims != nil {
		if reasons := p.Claims.Filter(n.Object); len(reasons) > 0 {
			return reasons
		}
	}
	if reasons := counts.reject(n); len(reasons) > 0 || p.Devices == nil {
		return reasons
	}
	return p.Devices.Filter(n.Object)
}

// Fits reports whether a pod could run on node n now. nodes must be all nodes.
func Fits(p *Pod, n *Node, nodes []*Node) bool {
	if n.Object == nil || len(runFilters(filters(), nil, p, n)) > 0 {
		return false
	}
	return len(countTopology(p, nodes).reject(n)) == 0
}
