package translate

import (
	"cmp"
	"strings"

	"github.com/containerd/platforms"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/project"
)

func affinityOf(p *pod) *corev1.Affinity {
	p.Spec.Affinity = cmp.Or(p.Spec.Affinity, &corev1.Affinity{})
	return p.Spec.Affinity
}

// requireNode returns the term that the pod's node must match.
func requireNode(p *pod) *corev1.NodeSelectorTerm {
	affinity := affinityOf(p)
	if affinity.NodeAffinity == nil {
		selector := &corev1.NodeSelector{NodeSelectorTerms: make([]corev1.NodeSelectorTerm, 1)}
		affinity.NodeAffinity = &corev1.NodeAffinity{RequiredDuringSchedulingIgnoredDuringExecution: selector}
	}
	return &affinity.NodeAffinity.RequiredDuringSchedulingIgnoredDuringExecution.NodeSelectorTerms[0]
}

func (c *container) setPlatform() {
	if c.spec.Platform == "" {
		return
	}
	platform, err := platforms.Parse(c.spec.Platform)
	namesOtherOS := platform.OS != "linux" && strings.Contains(c.spec.Platform, "/")
	if err != nil || namesOtherOS {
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
	switch attribute {
	case "node.hostname":
		return corev1.LabelHostname
	case "node.platform.os":
		return corev1.LabelOSStable
	case "node.platform.arch":
		return corev1.LabelArchStable
	}
	return ""
}

var constraintSyntax = pattern(`^\s*(\S+?)\s*(==|!=)\s*(\S+)\s*$`)

// addConstraint adds an entry of deploy.placement.constraints to a pod's node affinity.
func (t *translator) addConstraint(p *pod, at project.Path, constraint string) {
	attribute, operator, value := parseConstraint(constraint)
	if attribute == "node.role" {
		t.warn(at, "the constraint on node.role has no effect; label the nodes, and use node.labels.NAME")
		return
	}
	label := nodeLabel(attribute)
	if label == "" || len(validation.IsValidLabelValue(value)) > 0 {
		t.reject(at, "the constraint %q is not supported; use node.hostname or node.labels.NAME", constraint)
		return
	}
	switch label {
	case corev1.LabelHostname, corev1.LabelOSStable: // Swarm ignores case.
		value = strings.ToLower(value)
	case corev1.LabelArchStable:
		value = platforms.Normalize(platforms.Platform{OS: "linux", Architecture: value}).Architecture
	}
	requirement := corev1.NodeSelectorRequirement{Key: label, Operator: corev1.NodeSelectorOpIn, Values: []string{value}}
	if operator == "!=" {
		requirement.Operator = corev1.NodeSelectorOpNotIn
	}
	term := requireNode(p)
	term.MatchExpressions = append(term.MatchExpressions, requirement)
}

// parseConstraint returns empty strings if the syntax is invalid.
func parseConstraint(constraint string) (attribute, operator, value string) {
	found := constraintSyntax().FindStringSubmatch(constraint)
	if found == nil {
		return "", "", ""
	}
	return found[1], found[2], found[3]
}

func (t *translator) place(s *service) {
	placement := deployOf(s).Placement
	at := s.at.At("deploy", "placement")
	for i, constraint := range placement.Constraints {
		t.addConstraint(s.pod, at.At("constraints", index(i)), constraint)
	}
	for _, preference := range placement.Preferences {
		if preference.Spread == "node.id" {
			preference.Spread = "node.hostname"
		}
		if nodeLabel(preference.Spread) == "" {
			t.reject(at.At("preferences"), "spread: %s is not supported; use node.labels.NAME", preference.Spread)
		}
		s.pod.Spec.TopologySpreadConstraints = append(s.pod.Spec.TopologySpreadConstraints, corev1.TopologySpreadConstraint{
			MaxSkew:           1,
			TopologyKey:       nodeLabel(preference.Spread),
			WhenUnsatisfiable: corev1.ScheduleAnyway,
			LabelSelector:     t.selector(s.pod),
		})
	}
	switch {
	case placement.MaxReplicas == 1:
		term := corev1.PodAffinityTerm{LabelSelector: t.selector(s.pod), TopologyKey: corev1.LabelHostname}
		affinityOf(s.pod).PodAntiAffinity = &corev1.PodAntiAffinity{
			RequiredDuringSchedulingIgnoredDuringExecution: []corev1.PodAffinityTerm{term},
		}
	case placement.MaxReplicas > 1:
		t.warn(at.At("max_replicas_per_node"), "max_replicas_per_node has no effect above 1; the scheduler spreads the replicas")
	}
}

// pin keeps the pod on the machine that stands for Docker's host. A global service uses each of its nodes.
func (c *container) pin(at []string, subject string) {
	if deployOf(c.pod.first()).Mode == "global" {
		return
	}
	for _, constraint := range deployOf(c.pod.first()).Placement.Constraints {
		attribute, operator, _ := parseConstraint(constraint)
		if attribute == "node.hostname" && operator == "==" {
			return
		}
	}
	c.pod.node = c.useNode(at, subject)
}

// fitsOnlyNode reports whether the pod's mode and hostname constraints let it run on just Options.Node.
func (c *container) fitsOnlyNode() bool {
	deploy := deployOf(c.pod.first())
	for _, constraint := range deploy.Placement.Constraints {
		attribute, operator, value := parseConstraint(constraint)
		namesNode := strings.EqualFold(value, c.options.Node)
		if attribute == "node.hostname" && namesNode != (operator == "==") {
			return false
		}
	}
	return deploy.Mode != "global"
}
