package batch

import (
	"fmt"
	"slices"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	metav1validation "k8s.io/apimachinery/pkg/apis/meta/v1/validation"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/apimachinery/pkg/util/validation/field"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/services/apiserver/internal/registry/supportedfields"
	"github.com/musterhq/muster/services/apiserver/internal/registry/validators"
	"github.com/musterhq/muster/services/apiserver/internal/registry/workload"
)

// Limits of a Job's spec. Most apply to Indexed Jobs, whose status lists indexes.
const (
	maxParallelism                     = 100_000
	maxFailedIndexes                   = 100_000
	highCompletions                    = 100_000
	maxParallelismForHighCompletions   = 10_000
	maxFailedIndexesForHighCompletions = 10_000
	maxManagedByLength                 = 63
	maxIndexesLength                   = 64 * 1024
	maxPolicyRules                     = 20
	maxExitCodes                       = 255
	maxPodConditions                   = 20
	maxCronJobNameLength               = validation.DNS1035LabelMaxLength - 11 // the controller appends a suffix
)

func validateJob(obj *batchv1.Job) field.ErrorList {
	errs := validateGeneratedSelector(obj)
	path, spec := field.NewPath("spec"), &obj.Spec
	errs = append(errs, validateJobSpec(spec, path)...)
	if spec.Selector == nil {
		errs = append(errs, field.Required(path.Child("selector"), ""))
	} else {
		errs = append(errs, metav1validation.ValidateLabelSelector(spec.Selector, metav1validation.LabelSelectorValidationOptions{}, path.Child("selector"))...)
	}
	if selector, err := metav1.LabelSelectorAsSelector(spec.Selector); err == nil && !selector.Matches(labels.Set(spec.Template.Labels)) {
		errs = append(errs, field.Invalid(path.Child("template", "metadata", "labels"), spec.Template.Labels, workload.SelectorMismatch))
	}
	if indexed(spec) && ptr.Deref(spec.Completions, 0) > 0 {
		last := fmt.Sprintf("%s-%d", obj.Name, *spec.Completions-1) // the longest host name
		if len(validation.IsDNS1123Label(last)) > 0 {
			errs = append(errs, field.Invalid(field.NewPath("metadata", "name"), obj.Name, "will not able to create pod with invalid DNS label: "+last))
		}
	}
	return errs
}

func indexed(spec *batchv1.JobSpec) bool {
	return ptr.Deref(spec.CompletionMode, batchv1.NonIndexedCompletion) == batchv1.IndexedCompletion
}

// validateGeneratedSelector checks that no user-provided label conflicts with the generated labels.
func validateGeneratedSelector(obj *batchv1.Job) field.ErrorList {
	if ptr.Deref(obj.Spec.ManualSelector, false) || obj.Spec.Selector == nil {
		return nil
	}
	var errs field.ErrorList
	if obj.UID == "" {
		errs = append(errs, field.Required(field.NewPath("metadata", "uid"), ""))
	}
	want := generatedLabels(obj)
	have, path := obj.Spec.Template.Labels, field.NewPath("spec", "template", "metadata", "labels")
	for _, name := range []string{oldControllerUID, oldJobName, batchv1.ControllerUidLabel, batchv1.JobNameLabel} {
		switch value, ok := have[name]; {
		case !ok:
			errs = append(errs, field.Required(path.Key(name), fmt.Sprintf("must be '%s'", want[name])))
		case value != want[name]:
			errs = append(errs, field.Invalid(path.Key(name), have, fmt.Sprintf("must be '%s'", want[name])))
		}
	}
	if selector, err := metav1.LabelSelectorAsSelector(obj.Spec.Selector); err == nil && !selector.Matches(labels.Set(want)) {
		errs = append(errs, field.Invalid(field.NewPath("spec", "selector"), obj.Spec.Selector, "`selector` not auto-generated"))
	}
	return errs
}

// validateJobSpec checks the spec of a Job, or of a CronJob's job template.
func validateJobSpec(spec *batchv1.JobSpec, path *field.Path) field.ErrorList {
	var errs field.ErrorList
	for _, n := range []struct {
		field string
		value *int32
	}{
		{"parallelism", spec.Parallelism}, {"completions", spec.Completions}, {"backoffLimit", spec.BackoffLimit},
		{"ttlSecondsAfterFinished", spec.TTLSecondsAfterFinished}, {"backoffLimitPerIndex", spec.BackoffLimitPerIndex},
		{"maxFailedIndexes", spec.MaxFailedIndexes},
	} {
		errs = append(errs, validators.NonNegative(path.Child(n.field), n.value)...)
	}
	errs = append(errs, validators.NonNegative(path.Child("activeDeadlineSeconds"), spec.ActiveDeadlineSeconds)...)
	if spec.MaxFailedIndexes != nil && spec.BackoffLimitPerIndex == nil {
		errs = append(errs, field.Required(path.Child("backoffLimitPerIndex"), "when maxFailedIndexes is specified"))
	}
	if spec.ManagedBy != nil {
		errs = append(errs, validation.IsDomainPrefixedPath(path.Child("managedBy"), *spec.ManagedBy)...)
		if len(*spec.ManagedBy) > maxManagedByLength {
			errs = append(errs, field.TooLong(path.Child("managedBy"), *spec.ManagedBy, maxManagedByLength))
		}
	}
	errs = append(errs, validateCompletionMode(spec, path)...)
	errs = append(errs, validateFailurePolicy(spec, path.Child("podFailurePolicy"))...)
	errs = append(errs, validateSuccessPolicy(spec, path.Child("successPolicy"))...)
	errs = append(errs, validateReplacementPolicy(spec, path.Child("podReplacementPolicy"))...)
	if spec.Scheduling != nil {
		errs = append(errs, field.Forbidden(path.Child("scheduling"), supportedfields.NotSupported))
	}
	errs = append(errs, workload.ValidateTemplate(&spec.Template, path.Child("template"))...)
	return append(errs, validateJobRestart(spec, path.Child("template", "spec", "restartPolicy"))...)
}

// validateCompletionMode checks the fields and limits of Indexed Jobs.
func validateCompletionMode(spec *batchv1.JobSpec, path *field.Path) field.ErrorList {
	var errs field.ErrorList
	if mode := spec.CompletionMode; mode != nil {
		errs = append(errs, validators.Among(path.Child("completionMode"), *mode, batchv1.NonIndexedCompletion, batchv1.IndexedCompletion)...)
	}
	refuse := func(bad bool, name string, value *int32, msg string) {
		if bad {
			errs = append(errs, field.Invalid(path.Child(name), *value, msg))
		}
	}
	if !indexed(spec) {
		refuse(spec.BackoffLimitPerIndex != nil, "backoffLimitPerIndex", spec.BackoffLimitPerIndex, "requires indexed completion mode")
		refuse(spec.MaxFailedIndexes != nil, "maxFailedIndexes", spec.MaxFailedIndexes, "requires indexed completion mode")
		return errs
	}
	if spec.Completions == nil {
		errs = append(errs, field.Required(path.Child("completions"), "when completion mode is Indexed"))
	}
	completions, parallel, failed := ptr.Deref(spec.Completions, 0), ptr.Deref(spec.Parallelism, 0), ptr.Deref(spec.MaxFailedIndexes, 0)
	refuse(parallel > maxParallelism, "parallelism", spec.Parallelism,
		fmt.Sprintf("must be less than or equal to %d when completion mode is Indexed", maxParallelism))
	refuse(spec.Completions != nil && failed > completions, "maxFailedIndexes", spec.MaxFailedIndexes, "must be less than or equal to completions")
	refuse(failed > maxFailedIndexes, "maxFailedIndexes", spec.MaxFailedIndexes, fmt.Sprintf("must be less than or equal to %d", maxFailedIndexes))
	if completions <= highCompletions || spec.BackoffLimitPerIndex == nil {
		return errs
	}
	if spec.MaxFailedIndexes == nil {
		errs = append(errs, field.Required(path.Child("maxFailedIndexes"), fmt.Sprintf("must be specified when completions is above %d", highCompletions)))
	}
	const many = "must be less than or equal to %d when completions are above %d and used with backoff limit per index"
	refuse(parallel > maxParallelismForHighCompletions, "parallelism", spec.Parallelism, fmt.Sprintf(many, maxParallelismForHighCompletions, highCompletions))
	refuse(failed > maxFailedIndexesForHighCompletions, "maxFailedIndexes", spec.MaxFailedIndexes, fmt.Sprintf(many, maxFailedIndexesForHighCompletions, highCompletions))
	return errs
}

func validateReplacementPolicy(spec *batchv1.JobSpec, path *field.Path) field.ErrorList {
	switch {
	case spec.PodReplacementPolicy == nil:
		return nil
	case spec.PodFailurePolicy != nil:
		return validators.Among(path, *spec.PodReplacementPolicy, batchv1.Failed)
	}
	return validators.Among(path, *spec.PodReplacementPolicy, batchv1.Failed, batchv1.TerminatingOrFailed)
}

// validateJobRestart requires OnFailure or Never. An omitted policy was defaulted to Always, and is reported
// as missing.
func validateJobRestart(spec *batchv1.JobSpec, path *field.Path) field.ErrorList {
	policies := []corev1.RestartPolicy{corev1.RestartPolicyOnFailure, corev1.RestartPolicyNever}
	switch policy := spec.Template.Spec.RestartPolicy; {
	case policy == corev1.RestartPolicyAlways || policy == "":
		return field.ErrorList{field.Required(path, fmt.Sprintf("valid values: %q, %q", policies[0], policies[1]))}
	case !slices.Contains(policies, policy):
		return field.ErrorList{field.NotSupported(path, policy, policies)}
	case spec.PodFailurePolicy != nil && policy != corev1.RestartPolicyNever:
		return field.ErrorList{field.Invalid(path, policy, fmt.Sprintf("only %q is supported when podFailurePolicy is specified", corev1.RestartPolicyNever))}
	}
	return nil
}

// containerNames returns the names that an exit code rule may refer to.
func containerNames(spec *corev1.PodSpec) map[string]bool {
	names := map[string]bool{}
	for _, c := range slices.Concat(spec.Containers, spec.InitContainers) {
		names[c.Name] = true
	}
	return names
}
