package storage

import (
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1validation "k8s.io/apimachinery/pkg/apis/meta/v1/validation"
	"k8s.io/apimachinery/pkg/util/validation/field"
)

// validateTopologies checks allowedTopologies. Terms, keys and values must each be unique.
func validateTopologies(terms []corev1.TopologySelectorTerm, path *field.Path) field.ErrorList {
	var errs field.ErrorList
	seen := map[string]bool{}
	for i, term := range terms {
		expressions := path.Index(i).Child("matchLabelExpressions")
		values, termErrs := validateTopologyTerm(term, expressions)
		errs = append(errs, termErrs...)
		text := fmt.Sprintf("%q", values) // The keys are printed in order.
		if seen[text] {
			errs = append(errs, field.Duplicate(expressions, ""))
		}
		seen[text] = true
	}
	return errs
}

// validateTopologyTerm returns the sorted values by their keys.
func validateTopologyTerm(term corev1.TopologySelectorTerm, path *field.Path) (map[string][]string, field.ErrorList) {
	var errs field.ErrorList
	byKey := map[string][]string{}
	for i, e := range term.MatchLabelExpressions {
		p := path.Index(i)
		values := map[string]bool{}
		if len(e.Values) == 0 {
			errs = append(errs, field.Required(p.Child("values"), ""))
		}
		for j, v := range e.Values {
			if values[v] {
				errs = append(errs, field.Duplicate(p.Child("values").Index(j), v))
			}
			values[v] = true
		}
		errs = append(errs, metav1validation.ValidateLabelName(e.Key, p.Child("key"))...)
		if _, twice := byKey[e.Key]; twice {
			errs = append(errs, field.Duplicate(p.Child("key"), e.Key))
		}
		byKey[e.Key] = slices.Sorted(slices.Values(e.Values))
	}
	return byKey, errs
}

// validateEmptyTopologies rejects terms without expressions, which select no node.
func validateEmptyTopologies(obj *storagev1.StorageClass) field.ErrorList {
	var errs field.ErrorList
	for i, term := range obj.AllowedTopologies {
		if len(term.MatchLabelExpressions) == 0 {
			errs = append(errs, field.Required(field.NewPath("allowedTopologies").Index(i).Child("matchLabelExpressions"), ""))
		}
	}
	return errs
}
