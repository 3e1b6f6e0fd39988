package translate

import (
	"cmp"
	"strings"

	"github.com/containerd/platforms"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/validation"
)

func affinityOf(p *pod) *corev1.Affinity {
	p.Spec.Affinity = cmp.Or(p.Spec.Affinity, &corev1.Affinity{})
	return p.Spec.Affinity
}

// requireNode returns the term that the pod's node must match.
func requireNode(p *pod) *corev1.NodeSelectorTerm {
	affinity := affinityOf(p)
	affinity.NodeAffinity = cmp.Or(affinity.NodeAffinity, &corev1.NodeAffinity{
		RequiredDuringSchedulingIgnoredDuringExecution: &corev1.NodeSelector{NodeSelectorTerms: make([]corev1.NodeSelectorTerm, 1)},
	})
	return &affinity.NodeAffinity.RequiredDuringSchedulingIgnoredDuringExecution.NodeSelectorTerms[0]
}

func (c *container) setPlatform() {
	if c.spec.Platform == "" {
		return
	}
	platform, err := platforms.Parse(c.spec.Platform)
	if err != nil || platform.OS != "linux" && strings.Contains(c.spec.Platform, "/") {
		c.reject(c.at.At("platform"), "the platform %s is not supported; nodes run linux/amd64 or linux/arm64", c.spec.Platform)
	} else if c.spec.Platform != "linux" { // That would parse as the client's architecture.
		c.pod.Spec.NodeSelector = map[string]string{corev1.LabelArchStable: platform.Architecture}
	}
}

// nodeLabel returns the label for an attribute of a Swarm node, or "".
func nodeLabel(attribute string) string {
	if label, ok := strings.CutPrefix(attribute, "node.labels."); ok && len(validation.IsQualifiedName(label)) == 0 {
		return label
	}
	return map[string]string{
		"node.hostname": corev1.LabelHostname, "node.platform.os": corev1.LabelOSStable, "node.platform.arch": corev1.LabelArchStable,
	}[attribute]
}

var constraintSyntax = pattern(`^\s*(\S+?)\s*(==|!=)\s*(\S+)\s*$`)

func (t *translator) place(s *service) {
	placement, at := deployOf(s).Placement, s.at.At("deploy", "placement")
	for i, constraint := range placement.Constraints {
		found := constraintSyntax().FindStringSubmatch(constraint)
		if found != nil && found[1] == "node.role" {
			t.warn(at.At("constraints", index(i)), "the constraint on node.role has no effect; label the nodes, and use node.labels.NAME")
			continue
		}
		if found == nil || nodeLabel(found[1]) == "" || len(validation.IsValidLabelValue(found[3])) > 0 {
			t.reject(at.At("constraints", index(i)),
				"the constraint %q is not supported; use node.hostname or node.labels.NAME", constraint)
			continue
		}
		requirement := corev1.NodeSelectorRequirement{Key: nodeLabel(found[1]), Operator: corev1.NodeSelectorOpIn, Values: found[3:]}
		if found[2] == "!=" {
			requirement.Operator = corev1.NodeSelectorOpNotIn
		}
		switch requirement.Key {
		case corev1.LabelHostname, corev1.LabelOSStable: // Swarm ignores case.
			requirement.Values[0] = strings.ToLower(found[3])
		case corev1.LabelArchStable:
			requirement.Values[0] = platforms.Normalize(platforms.Platform{OS: "linux", Architecture: found[3]}).Architecture
		}
		term := requireNode(s.pod)
		term.MatchExpressions = append(term.MatchExpressions, requirement)
	}
	for _, preference := range placement.Preferences {
		if preference.Spread == "node.id" {
			preference.Spread = "node.hostname"
		}
		if nodeLabel(preference.Spread) == "" {
			t.reject(at.At("preferences"), "spread: %s is not supported; use node.labels.NAME", preference.Spread)
		}
		s.pod.Spec.TopologySpreadConstraints = append(s.pod.Spec.TopologySpreadConstraints, corev1.TopologySpreadConstraint{
			MaxSkew: 1, TopologyKey: nodeLabel(preference.Spread), WhenUnsatisfiable: corev1.ScheduleAnyway, LabelSelector: t.selector(s.pod),
		})
	}
	switch limit := placement.MaxReplicas; {
	case limit == 1:
		apart := corev1.PodAffinityTerm{LabelSelector: t.selector(s.pod), TopologyKey: corev1.LabelHostname}
		affinityOf(s.pod).PodAntiAffinity = &corev1.PodAntiAffinity{
			RequiredDuringSchedulingIgnoredDuringExecution: []corev1.PodAffinityTerm{apart},
		}
	case limit > 1:
		t.warn(at.At("max_replicas_per_node"), "max_replicas_per_node has no effect above 1; the scheduler spreads the replicas")
	}
}

// pin keeps the pod on the machine that stands for Docker's host. A global service uses each of its nodes.
func (c *container) pin(at []string, subject string) {
	if deployOf(c.pod.first()).Mode == "global" {
		return
	}
	for _, constraint := range deployOf(c.pod.first()).Placement.Constraints {
		if found := constraintSyntax().FindStringSubmatch(constraint); found != nil && found[1] == "node.hostname" && found[2] == "==" {
			return
		}
	}
	c.pod.node = c.useNode(at, subject)
}
