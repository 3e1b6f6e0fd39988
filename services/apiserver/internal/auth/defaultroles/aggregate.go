package defaultroles

import (
	"fmt"
	"slices"
	"strings"

	rbacv1 "k8s.io/api/rbac/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
)

func same[T any](a T) func(T) bool {
	return func(b T) bool { return equality.Semantic.DeepEqual(a, b) }
}

// Aggregate returns the aggregated ClusterRoles whose rules are out of date, with their new rules. It
// processes roles by name, so a role that aggregates a later one may need another pass.
func Aggregate(all []*rbacv1.ClusterRole) []*rbacv1.ClusterRole {
	all = slices.SortedFunc(slices.Values(all), func(a, b *rbacv1.ClusterRole) int { return strings.Compare(a.Name, b.Name) })
	var changed []*rbacv1.ClusterRole
	for i, role := range all {
		if role.AggregationRule == nil {
			continue
		}
		if rules := aggregated(role, all); !equality.Semantic.DeepEqual(rules, role.Rules) {
			all[i] = role.DeepCopy()
			all[i].Rules = rules
			changed = append(changed, all[i])
		}
	}
	return changed
}

// aggregated returns the rules of the roles that the role selects, each once.
func aggregated(role *rbacv1.ClusterRole, all []*rbacv1.ClusterRole) []rbacv1.PolicyRule {
	var rules []rbacv1.PolicyRule
	taken := map[*rbacv1.ClusterRole]bool{role: true}
	seen := map[string]bool{}
	for i := range role.AggregationRule.ClusterRoleSelectors {
		selector, err := metav1.LabelSelectorAsSelector(&role.AggregationRule.ClusterRoleSelectors[i])
		if err != nil {
			continue // Validation rejects invalid selectors.
		}
		for _, from := range all {
			if taken[from] || !selector.Matches(labels.Set(from.Labels)) {
				continue
			}
			taken[from] = true
			for _, rule := range from.Rules {
				key := fmt.Sprintf("%q", rule)
				if !seen[key] {
					rules = append(rules, rule)
				}
				seen[key] = true
			}
		}
	}
	return rules
}
