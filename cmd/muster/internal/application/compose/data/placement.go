package data

import (
	"context"
	"fmt"
	"maps"
	"reflect"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/component-helpers/scheduling/corev1/nodeaffinity"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/translate"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/unit"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/update"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/watched"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/workload"
	"github.com/musterhq/muster/sdk"
)

// chooseNode returns the node for the new volumes of a group, or "" if the cluster may choose any node.
func (p *Planner) chooseNode(ctx context.Context, group []translate.Volume) (string, error) {
	if node := p.NodeOfData(ctx, group[0]); node != "" {
		return node, nil
	}
	node, podsDisagree := p.allowedNode(group)
	first := slices.IndexFunc(group, func(v translate.Volume) bool { return p.fills[v.Claim] != nil })
	copies := first >= 0
	switch {
	case copies && node == "" && !p.acceptsEveryNode(group):
		if claim := update.ClaimIn(p.Before, group[first].Claim); claim != nil && claim.Spec.VolumeName != "" {
			return "", nil // An interrupted copy continues on its node.
		}
		return p.scheduledNode(ctx, group)
	case copies:
		return node, nil
	case podsDisagree && !p.NoStart: // The first pod could choose a node that another pod does not accept.
		return node, nil
	}
	return "", nil
}

// allowedNode returns a node for the pods of a group of volumes. It returns "" if the pods accept every node, or if no
// such node is known. podsDisagree is true if only some of the pods accept a node.
func (p *Planner) allowedNode(group []translate.Volume) (name string, podsDisagree bool) {
	if group[0].Node != "" {
		return group[0].Node, false
	}
	specs := p.podSpecsOf(group)
	var allowed []*corev1.Node
	for _, node := range p.Nodes {
		accepting := countAccepting(specs, node)
		if accepting == len(specs) {
			allowed = append(allowed, node)
		} else if accepting > 0 {
			podsDisagree = true
		}
	}
	if len(allowed) == 0 { // The user may not list nodes, or the constraints name a missing node.
		podsDisagree = slices.ContainsFunc(specs, func(spec *corev1.PodSpec) bool {
			return !reflect.DeepEqual(nodeRequirements(spec), nodeRequirements(specs[0]))
		})
		return requiredHost(nodeRequirements(specs...)), podsDisagree
	}
	untainted := slices.IndexFunc(allowed, func(n *corev1.Node) bool { return len(n.Spec.Taints) == 0 })
	if untainted < 0 || len(allowed) == len(p.Nodes) {
		return "", false
	}
	return allowed[untainted].Name, podsDisagree
}

// acceptsEveryNode reports whether the pods of a group of volumes are known to accept all nodes.
func (p *Planner) acceptsEveryNode(group []translate.Volume) bool {
	specs := p.podSpecsOf(group)
	rejected := func(node *corev1.Node) bool { return countAccepting(specs, node) < len(specs) }
	return len(p.Nodes) > 0 && !slices.ContainsFunc(p.Nodes, rejected)
}

// podSpecsOf returns the pods that mount a group of volumes, also those of the services that are not selected.
func (p *Planner) podSpecsOf(group []translate.Volume) (specs []*corev1.PodSpec) {
	for _, s := range p.Plan.Services {
		if slices.ContainsFunc(group, func(v translate.Volume) bool { return slices.Contains(v.Services, s.Name) }) {
			m := p.Manifests[watched.Key{Kind: s.Workload.GetKind(), Name: s.Workload.GetName()}]
			specs = append(specs, &workload.Template(m.Typed).Spec)
		}
	}
	return specs
}

func countAccepting(specs []*corev1.PodSpec, node *corev1.Node) (count int) {
	for _, spec := range specs {
		if matches, _ := nodeaffinity.GetRequiredNodeAffinity(&corev1.Pod{Spec: *spec}).Match(node); matches {
			count++
		}
	}
	return count
}

// nodeRequirements returns what translated pods require of a node's labels. Such a pod has at most one selector term.
func nodeRequirements(specs ...*corev1.PodSpec) (requirements []corev1.NodeSelectorRequirement) {
	for _, spec := range specs {
		for _, label := range slices.Sorted(maps.Keys(spec.NodeSelector)) {
			requirements = append(requirements, corev1.NodeSelectorRequirement{
				Key:      label,
				Operator: corev1.NodeSelectorOpIn,
				Values:   []string{spec.NodeSelector[label]},
			})
		}
		if spec.Affinity != nil && spec.Affinity.NodeAffinity != nil {
			term := spec.Affinity.NodeAffinity.RequiredDuringSchedulingIgnoredDuringExecution.NodeSelectorTerms[0]
			requirements = append(requirements, term.MatchExpressions...)
		}
	}
	return requirements
}

// requiredHost returns the hostname that the requirements demand, or "" if they demand none or contradict each other.
func requiredHost(requirements []corev1.NodeSelectorRequirement) string {
	var required, excluded []string
	for _, r := range requirements {
		if r.Key != corev1.LabelHostname {
			continue
		}
		if r.Operator == corev1.NodeSelectorOpIn {
			required = append(required, r.Values...)
		} else {
			excluded = append(excluded, r.Values...)
		}
	}
	required = slices.Compact(required)
	if len(required) != 1 || slices.Contains(excluded, required[0]) {
		return ""
	}
	return required[0]
}

// scheduledNode has the scheduler find a node for the pods of a group of volumes, if the listed nodes show none.
// It returns "" if the pods accept every node.
func (p *Planner) scheduledNode(ctx context.Context, group []translate.Volume) (string, error) {
	requirements := nodeRequirements(p.podSpecsOf(group)...)
	if len(requirements) == 0 {
		return "", nil
	}
	user := p.Units[slices.IndexFunc(p.Units, func(u *unit.Unit) bool { return u.HasAny(group[0].Services) })]
	sample := user.Workload.DeepCopyObject().(sdk.Object)
	selector := &corev1.NodeSelector{NodeSelectorTerms: []corev1.NodeSelectorTerm{{MatchExpressions: requirements}}}
	workload.Template(sample).Spec.Affinity = &corev1.Affinity{
		NodeAffinity: &corev1.NodeAffinity{RequiredDuringSchedulingIgnoredDuringExecution: selector},
	}
	node, cause := p.FindNode(ctx, &unit.Unit{Workload: sample, Services: user.Services})
	if cause == nil {
		return node, nil
	}
	return "", fmt.Errorf("volume %s is not copied, because no node is known to meet the platform and placement constraints of its services: %w: "+
		"correct them, or name one node with node.hostname", group[0].Claim, cause)
}
