package podspec

import (
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	metav1validation "k8s.io/apimachinery/pkg/apis/meta/v1/validation"
	"k8s.io/apimachinery/pkg/util/validation/field"
)

// podSelector is the part of an affinity term or a topology spread constraint that selects pods.
type podSelector struct {
	selector, namespaces *metav1.LabelSelector
	match, mismatch      []string
	path                 *field.Path
}

// podSelectors returns the pod selectors in a spec at path. They point to the spec's label selectors.
func podSelectors(spec *corev1.PodSpec, path *field.Path) []podSelector {
	var list []podSelector
	for i := range spec.TopologySpreadConstraints {
		c := &spec.TopologySpreadConstraints[i]
		list = append(list, podSelector{c.LabelSelector, nil, c.MatchLabelKeys, nil, path.Child("topologySpreadConstraints").Index(i)})
	}
	if spec.Affinity == nil {
		return list
	}
	add := func(a *corev1.PodAffinity, path *field.Path) {
		if a == nil {
			return
		}
		for i, t := range a.RequiredDuringSchedulingIgnoredDuringExecution {
			list = append(list, podSelector{t.LabelSelector, t.NamespaceSelector, t.MatchLabelKeys, t.MismatchLabelKeys, path.Child(required).Index(i)})
		}
		for i, w := range a.PreferredDuringSchedulingIgnoredDuringExecution {
			t := w.PodAffinityTerm
			list = append(list, podSelector{t.LabelSelector, t.NamespaceSelector, t.MatchLabelKeys, t.MismatchLabelKeys, path.Child(preferred).Index(i).Child("podAffinityTerm")})
		}
	}
	add(spec.Affinity.PodAffinity, path.Child("affinity", "podAffinity"))
	add((*corev1.PodAffinity)(spec.Affinity.PodAntiAffinity), path.Child("affinity", "podAntiAffinity"))
	return list
}

// MergeLabelKeys adds a new pod's values of matchLabelKeys and mismatchLabelKeys to its label selectors.
func MergeLabelKeys(pod *corev1.Pod) {
	for _, s := range podSelectors(&pod.Spec, nil) {
		merge := func(keys []string, operator metav1.LabelSelectorOperator) {
			for _, key := range keys {
				if value, ok := pod.Labels[key]; ok && s.selector != nil {
					s.selector.MatchExpressions = append(s.selector.MatchExpressions,
						metav1.LabelSelectorRequirement{Key: key, Operator: operator, Values: []string{value}})
				}
			}
		}
		merge(s.match, metav1.LabelSelectorOpIn)
		merge(s.mismatch, metav1.LabelSelectorOpNotIn)
	}
}

func (s podSelector) validateLabelKeys() field.ErrorList {
	errs := append(s.validateKeys(s.match, s.path.Child("matchLabelKeys")), s.validateKeys(s.mismatch, s.path.Child("mismatchLabelKeys"))...)
	if s.selector == nil || len(s.match) == 0 {
		return errs
	}
	uses, mismatched := map[string]int{}, map[string]bool{}
	for _, r := range s.selector.MatchExpressions {
		uses[r.Key]++
	}
	for _, key := range s.mismatch {
		mismatched[key] = true
	}
	for i, key := range s.match {
		// One expression is allowed, because MergeLabelKeys adds one.
		if _, labelled := s.selector.MatchLabels[key]; uses[key] > 1 || (uses[key] == 1 && labelled) {
			errs = append(errs, field.Invalid(s.path.Index(i), key, "exists in both matchLabelKeys and labelSelector"))
		}
		if mismatched[key] {
			errs = append(errs, field.Invalid(s.path.Child("matchLabelKeys").Index(i), key, "exists in both matchLabelKeys and mismatchLabelKeys"))
		}
	}
	return errs
}

func (s podSelector) validateKeys(keys []string, path *field.Path) field.ErrorList {
	if len(keys) > 0 && s.selector == nil {
		return field.ErrorList{field.Forbidden(path, "must not be specified when labelSelector is not set")}
	}
	var errs field.ErrorList
	for i, key := range keys {
		errs = append(errs, metav1validation.ValidateLabelName(key, path.Index(i))...)
	}
	return errs
}
