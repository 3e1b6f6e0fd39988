package registry

import (
	"cmp"
	"regexp"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/validation/field"

	"github.com/musterhq/muster/internal/model/dockercompat"
	"github.com/musterhq/muster/services/apiserver/internal/registry/podspec"
	"github.com/musterhq/muster/services/apiserver/internal/registry/validators"
)

// anyFinalizer lists the API groups in which Kubernetes accepts finalizers without a domain.
var anyFinalizer = []string{
	"admissionregistration.k8s.io", "apiextensions.k8s.io", "apiregistration.k8s.io", "coordination.k8s.io", "node.k8s.io", "policy",
}

// addTemplateRules applies the ratcheted rules for pods to the pod template.
func (d *Definition[T]) addTemplateRules() {
	if d.Template == nil {
		return
	}
	template := cmp.Or(d.TemplatePath, field.NewPath("spec", "template"))
	spec, metadata := template.Child("spec"), template.Child("metadata")
	d.Ratcheted = chain(d.Ratcheted, func(obj T) field.ErrorList {
		t := d.Template(obj)
		if t == nil {
			return nil
		}
		errs := append(validateMetaCounts(t, nil, template), podspec.ValidateRatcheted(&t.Spec, spec)...)
		return append(errs, dockercompat.ValidatePod(t.Annotations, &t.Spec, metadata.Child("annotations"))...)
	})
}

// ratchet adds the ratcheted rules to the validation of creates and updates.
func (d *Definition[T]) ratchet(group string) {
	if !slices.Contains(anyFinalizer, group) {
		d.Ratcheted = chain(d.Ratcheted, validateFinalizers[T])
	}
	if rules := d.Ratcheted; rules != nil {
		d.ValidateCreate = chain(d.ValidateCreate, func(obj T) field.ErrorList {
			if fromTemplate(obj) {
				return nil
			}
			return rules(obj)
		})
	}
	d.ValidateUpdate = withRatcheted(d.ValidateUpdate, d.Ratcheted)
	d.ValidateStatusUpdate = withRatcheted(d.ValidateStatusUpdate, d.RatchetedStatus)
}

// fromTemplate reports whether a built-in workload controls obj. The workload's template may be
// older than a rule, and its pods must still be replaced.
func fromTemplate(obj Object) bool {
	owner := metav1.GetControllerOfNoCopy(obj)
	return owner != nil && (owner.APIVersion == "apps/v1" || owner.APIVersion == "batch/v1" || owner.Kind == "ReplicationController")
}

func validateFinalizers[T Object](obj T) field.ErrorList {
	var errs field.ErrorList
	for i, name := range obj.GetFinalizers() {
		errs = append(errs, validators.QualifiedFinalizer(field.NewPath("metadata", "finalizers").Index(i), name)...)
	}
	return errs
}

func chain[T Object](first, second func(T) field.ErrorList) func(T) field.ErrorList {
	if first == nil {
		return second
	}
	return func(obj T) field.ErrorList { return append(first(obj), second(obj)...) }
}

func withRatcheted[T Object](validate func(obj, old T) field.ErrorList, rules func(T) field.ErrorList) func(obj, old T) field.ErrorList {
	if rules == nil {
		return validate
	}
	return func(obj, old T) field.ErrorList {
		errs := rules(obj)
		if len(errs) > 0 {
			errs = newErrors(errs, rules(old))
		}
		if validate == nil {
			return errs
		}
		return append(validate(obj, old), errs...)
	}
}

var listIndex = regexp.MustCompile(`\[\d+\]`)

// newErrors returns the errors that are not in before. It ignores list indexes, because an update may move an
// item without changing it.
func newErrors(errs, before field.ErrorList) field.ErrorList {
	key := func(e *field.Error) string { return listIndex.ReplaceAllString(e.Field, "") + e.ErrorBody() }
	known := map[string]int{}
	for _, e := range before {
		known[key(e)]++
	}
	return slices.DeleteFunc(errs, func(e *field.Error) bool {
		k := key(e)
		known[k]--
		return known[k] >= 0
	})
}
