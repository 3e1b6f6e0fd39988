package podspec

import (
	"fmt"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/validate/content"
	"k8s.io/apimachinery/pkg/util/validation/field"

	"github.com/musterhq/muster/services/apiserver/internal/registry/container"
	"github.com/musterhq/muster/services/apiserver/internal/registry/validators"
	"github.com/musterhq/muster/services/apiserver/internal/registry/volume"
)

// maxContainers bounds the containers of a pod. A container of 30 bytes decodes to more than 1 KiB, in each replica and each cache.
const maxContainers = 500

// ValidateRatcheted checks the rules that a stored object may violate.
func ValidateRatcheted(spec *corev1.PodSpec, path *field.Path) field.ErrorList {
	var errs field.ErrorList
	if len(spec.InitContainers)+len(spec.Containers) > maxContainers {
		// Without the actual count, the error stays the same while a stored template shrinks.
		errs = append(errs, field.Forbidden(path.Child("containers"), fmt.Sprintf("a pod may have at most %d containers and init containers", maxContainers)))
	}
	for _, s := range podSelectors(spec, path) {
		errs = append(errs, s.validateLabelKeys()...)
		errs = append(errs, validators.SelectorSize(s.selector, s.path.Child("labelSelector"))...)
		errs = append(errs, validators.SelectorSize(s.namespaces, s.path.Child("namespaceSelector"))...)
	}
	if a := spec.Affinity; a != nil && a.NodeAffinity != nil {
		errs = append(errs, ValidateNodeSelectorValues(a.NodeAffinity.RequiredDuringSchedulingIgnoredDuringExecution,
			path.Child("affinity", "nodeAffinity", required))...)
		for i := range a.NodeAffinity.PreferredDuringSchedulingIgnoredDuringExecution {
			term := &a.NodeAffinity.PreferredDuringSchedulingIgnoredDuringExecution[i].Preference
			errs = append(errs, validateTermSize(term, path.Child("affinity", "nodeAffinity", preferred).Index(i).Child("preference"))...)
		}
	}
	for c, p := range containers(spec, path) {
		for i := range c.Env {
			if from := c.Env[i].ValueFrom; from != nil {
				errs = append(errs, container.ValidateFieldRefVersion(from.FieldRef, p.Child("env").Index(i).Child("valueFrom"))...)
			}
		}
	}
	for i := range spec.Volumes {
		errs = append(errs, volume.ValidateRatcheted(&spec.Volumes[i], path.Child("volumes").Index(i))...)
	}
	return errs
}

// maxExpressions bounds one node selector term. Kubernetes' parser sorts a term's expressions again for each one that it adds.
const maxExpressions = 256

func validateTermSize(t *corev1.NodeSelectorTerm, path *field.Path) field.ErrorList {
	if len(t.MatchExpressions) > maxExpressions {
		// Without the actual count, the error stays the same while a stored term shrinks.
		return field.ErrorList{field.TooMany(path.Child("matchExpressions"), -1, maxExpressions)}
	}
	return nil
}

// ValidateNodeSelectorValues checks that a selector, which may be nil, has valid label values, and not too many expressions.
func ValidateNodeSelectorValues(s *corev1.NodeSelector, path *field.Path) field.ErrorList {
	if s == nil {
		return nil
	}
	var errs field.ErrorList
	for i := range s.NodeSelectorTerms {
		errs = append(errs, validateTermValues(&s.NodeSelectorTerms[i], path.Child("nodeSelectorTerms").Index(i))...)
	}
	return errs
}

func validateTermValues(t *corev1.NodeSelectorTerm, path *field.Path) field.ErrorList {
	errs := validateTermSize(t, path)
	for i, r := range t.MatchExpressions {
		for j, value := range r.Values {
			errs = append(errs, validators.Invalid(path.Child("matchExpressions").Index(i).Child("values").Index(j), value, content.IsLabelValue(value))...)
		}
	}
	return errs
}
