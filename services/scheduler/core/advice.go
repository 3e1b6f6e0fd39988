package core

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	helpers "k8s.io/component-helpers/scheduling/corev1"
	"k8s.io/klog/v2"

	"github.com/musterhq/muster/internal/model/nodefeatures"
	"github.com/musterhq/muster/internal/model/ports"
)

// obstacle is one reason why a pod cannot run on a node.
type obstacle struct {
	// kind is equal for nodes that need the same remedy.
	kind string
	// size is the shortfall. The advice names the nodes with the smallest one.
	size int64
	// change is the remedy and other an alternative; %s stands for the nodes.
	change, other string
	// elsewhere is true if only a different node or a different pod spec would help.
	elsewhere bool
}

// otherNodeWeight is the number of ordinary obstacles that equal one with elsewhere set.
const otherNodeWeight = 3

// maxAdvice limits the number of suggestions.
const maxAdvice = 5

// Advise suggests, in the imperative, changes that would let an unschedulable pod run. It only considers the
// nodes with the fewest obstacles.
func (pl *Placer) Advise(p *Pod, nodes []*Node) []string {
	if p.remedy != "" {
		return []string{p.remedy}
	}
	if p.Blocked != "" {
		return nil
	}
	type option struct {
		obstacles []obstacle
		nodes     []string
		size      int64
	}
	options, fewest := map[string]*option{}, 0
	counts := countTopology(p, nodes)
	for _, n := range p.eligible(nodes) {
		all := p.obstacles(n, counts)
		count := len(all)
		if i := slices.IndexFunc(all, func(o obstacle) bool { return o.elsewhere }); i >= 0 {
			all, count = all[i:i+1], otherNodeWeight
		}
		if count == 0 || (fewest > 0 && count > fewest) {
			continue
		}
		if count < fewest || fewest == 0 {
			fewest = count
			clear(options)
		}
		key, size := "", int64(0)
		for _, o := range all {
			key += o.kind + "\n"
			size += o.size
		}
		w := options[key]
		if w == nil || size < w.size {
			w = &option{obstacles: all, size: size}
			options[key] = w
		}
		if size == w.size {
			w.nodes = append(w.nodes, n.Name)
		}
	}
	var out []string
	for _, key := range slices.SortedFunc(maps.Keys(options), func(a, b string) int {
		return cmp.Or(cmp.Compare(len(options[b].nodes), len(options[a].nodes)), cmp.Compare(a, b))
	}) {
		var changes []string
		for _, o := range options[key].obstacles {
			changes = append(changes, o.change)
		}
		text := strings.Join(changes, ", and ")
		if all := options[key].obstacles; len(all) == 1 && all[0].other != "" {
			text += ", or " + all[0].other
		}
		out = append(out, strings.ReplaceAll(text, "%s", anyOf(options[key].nodes)))
	}
	return out[:min(len(out), maxAdvice)]
}

// anyOf names the first few of some nodes.
func anyOf(nodes []string) string {
	const few = 3
	switch n := len(nodes); {
	case n == 1:
		return nodes[0]
	case n > few+1:
		return fmt.Sprintf("%s or %d others", strings.Join(nodes[:few], ", "), n-few)
	}
	return strings.Join(nodes[:len(nodes)-1], ", ") + " or " + nodes[len(nodes)-1]
}

// obstacles returns every reason why the pod cannot run on a node, whereas Place stops at the first. It
// returns nil if any of them has no remedy.
func (p *Pod) obstacles(n *Node, counts *topologyCounts) []obstacle {
	defer n.reserve(p)()
	out := slices.Concat(p.nodeObstacles(n), p.labelObstacles(n), p.resourceObstacles(n))
	if len(nodePorts(p, n)) > 0 {
		var names []string
		for _, want := range p.ports {
			for have := range n.ports {
				if ports.Conflict(want, have) {
					names = append(names, fmt.Sprintf("%d/%s", want.HostPort, cmp.Or(want.Protocol, corev1.ProtocolTCP)))
					break
				}
			}
		}
		list := strings.Join(names, ", ")
		out = append(out, obstacle{kind: "ports " + list, change: "delete the pod that uses host port " + list + " on %s", other: "choose another hostPort"})
	}
	if len(p.Claims.Filter(n.Object)) > 0 {
		_, change := p.Claims.Explain(n.Object)
		if change == "" {
			return nil // The pod's volumes are on other nodes.
		}
		out = append(out, obstacle{kind: change, change: change})
	}
	if _, change := p.Devices.Explain(n.Object); change != "" {
		out = append(out, obstacle{kind: change, change: change})
	}
	for _, reason := range counts.reject(n) {
		change, other, _ := strings.Cut(changes[reason], ", or ")
		out = append(out, obstacle{kind: reason, change: change, other: other})
	}
	return out
}

// changes are the remedies for inter-pod affinity and topology spread failures.
var changes = map[string]string{
	reasonPodAffinity:  "start a pod that matches the podAffinity in the topology domain of %s, or change the podAffinity",
	reasonAntiAffinity: "delete the pods that match the podAntiAffinity in the topology domain of %s, or change the podAntiAffinity",
	reasonExistingAnti: "delete the pods in the topology domain of %s whose podAntiAffinity matches this pod, or change their podAntiAffinity",
	reasonSpread:       "add a node in a topology domain with fewer matching pods than that of %s, or change the pod's topologySpreadConstraints",
	reasonSpreadLabel:  "label %s with each topologyKey of the pod's topologySpreadConstraints",
}

// nodeObstacles reports whether a node is cordoned, not ready, too old or tainted.
func (p *Pod) nodeObstacles(n *Node) []obstacle {
	var out []obstacle
	if n.Object.Spec.Unschedulable && !tolerates(p, corev1.TaintNodeUnschedulable) {
		out = append(out, obstacle{kind: "cordoned", change: "kubectl uncordon %s"})
	}
	if len(nodeReady(p, n)) > 0 {
		out = append(out, obstacle{kind: "not ready", change: "restore %s (NotReady)"})
	}
	switch missing := strings.Join(nodefeatures.Missing(p.features, n.Object), ", "); {
	case n.outdated:
		out = append(out, obstacle{kind: "outdated", change: "upgrade Muster on %s"})
	case missing != "":
		out = append(out, obstacle{kind: missing, change: "upgrade %s to a version that supports " + missing})
	}
	for i := range n.Object.Spec.Taints {
		t := &n.Object.Spec.Taints[i]
		if t.Effect == corev1.TaintEffectPreferNoSchedule || helpers.TolerationsTolerateTaint(klog.Logger{}, p.Object.Spec.Tolerations, t, false) {
			continue
		}
		switch t.Key {
		case corev1.TaintNodeUnschedulable, corev1.TaintNodeNotReady, corev1.TaintNodeUnreachable: // handled above
		case corev1.TaintNodeMemoryPressure, corev1.TaintNodeDiskPressure, corev1.TaintNodePIDPressure, corev1.TaintNodeNetworkUnavailable:
			what := strings.TrimPrefix(t.Key, "node.kubernetes.io/")
			out = append(out, obstacle{kind: what, change: "resolve the " + what + " condition on %s"})
		default:
			out = append(out, obstacle{kind: "taint " + t.ToString(), change: "remove the taint " + t.ToString() + " from %s", other: "add a toleration to the pod"})
		}
	}
	return out
}

// resourceObstacles reports the resources that a node lacks.
func (p *Pod) resourceObstacles(n *Node) []obstacle {
	var out []obstacle
	if n.requested.Pods+1 > n.allocatable.Pods {
		out = append(out, obstacle{kind: "pods", change: fmt.Sprintf("delete a pod on %%s, which is limited to %d pods", n.allocatable.Pods)})
	}
	check := func(name corev1.ResourceName, want, used, all int64, quantity func(int64) *resource.Quantity) {
		missing := want - (all - used)
		if want <= 0 || missing <= 0 {
			return
		}
		o := obstacle{kind: string(name), size: missing, change: fmt.Sprintf("free %s of %s on %%s", quantity(missing), name)}
		if free := all - used; free > 0 {
			o.other = fmt.Sprintf("lower the pod's %s request from %s to %s (available on %%s)", name, quantity(want), quantity(free))
		}
		if want > all {
			o.kind, o.change = "more "+o.kind, fmt.Sprintf("add a node with %s allocatable %s", quantity(want), name)
			o.elsewhere = o.other == ""
			if !o.elsewhere {
				o.change, o.other = o.other, o.change
			}
		}
		out = append(out, o)
	}
	bytes := func(v int64) *resource.Quantity { return resource.NewQuantity(v, resource.BinarySI) }
	check(corev1.ResourceCPU, p.requests.MilliCPU, n.requested.MilliCPU, n.allocatable.MilliCPU, func(v int64) *resource.Quantity { return resource.NewMilliQuantity(v, resource.DecimalSI) })
	check(corev1.ResourceMemory, p.requests.Memory, n.requested.Memory, n.allocatable.Memory, bytes)
	check(corev1.ResourceEphemeralStorage, p.requests.Ephemeral, n.requested.Ephemeral, n.allocatable.Ephemeral, bytes)
	for _, name := range slices.Sorted(maps.Keys(p.requests.Extended)) {
		if providedByDRA(p, n, name) {
			continue
		}
		check(name, p.requests.Extended[name], n.requested.Extended[name], n.allocatable.Extended[name], func(v int64) *resource.Quantity { return resource.NewQuantity(v, resource.DecimalSI) })
	}
	return out
}
