package pod

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/validate/content"
	apivalidation "k8s.io/apimachinery/pkg/api/validation"
	"k8s.io/apimachinery/pkg/util/diff"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/apimachinery/pkg/util/validation/field"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/internal/model/dockercompat"
	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/internal/model/restart"
	"github.com/musterhq/muster/services/apiserver/internal/registry/validators"
)

// updatable lists the mutable fields of a pod, as in Kubernetes' error message.
var updatable = []string{
	"`spec.containers[*].image`",
	"`spec.initContainers[*].image`",
	"`spec.activeDeadlineSeconds`",
	"`spec.tolerations` (only additions to existing tolerations)",
	"`spec.terminationGracePeriodSeconds` (allow it to be set to 1 if it was previously negative)",
}

func validateUpdate(obj, old *corev1.Pod) field.ErrorList {
	path := field.NewPath("spec")
	if len(obj.Spec.Containers) != len(old.Spec.Containers) {
		return field.ErrorList{field.Forbidden(path.Child("containers"), "pod updates may not add or remove containers")}
	}
	if len(obj.Spec.InitContainers) != len(old.Spec.InitContainers) {
		return field.ErrorList{field.Forbidden(path.Child("initContainers"), "pod updates may not add or remove containers")}
	}
	errs := append(validateDeletionCost(obj, old), validateImmutableAnnotations(obj.Annotations, old.Annotations)...)
	errs = append(errs, validateAddedTolerations(obj.Spec.Tolerations, old.Spec.Tolerations, path.Child("tolerations"))...)
	errs = append(errs, validateRemovedGates(obj.Spec.SchedulingGates, old.Spec.SchedulingGates, path.Child("schedulingGates"))...)
	errs = append(errs, validateDeadlineUpdate(obj.Spec.ActiveDeadlineSeconds, old.Spec.ActiveDeadlineSeconds, path.Child("activeDeadlineSeconds"))...)

	// After the mutable fields are reverted, the specs must be equal.
	rest := obj.Spec.DeepCopy()
	for i := range rest.Containers {
		rest.Containers[i].Image = old.Spec.Containers[i].Image
	}
	for i := range rest.InitContainers {
		rest.InitContainers[i].Image = old.Spec.InitContainers[i].Image
	}
	rest.Tolerations = old.Spec.Tolerations
	rest.ActiveDeadlineSeconds = old.Spec.ActiveDeadlineSeconds
	if ptr.Deref(old.Spec.TerminationGracePeriodSeconds, 0) < 0 && ptr.Deref(rest.TerminationGracePeriodSeconds, 0) == 1 {
		rest.TerminationGracePeriodSeconds = old.Spec.TerminationGracePeriodSeconds
	}
	rest.SchedulingGates = old.Spec.SchedulingGates
	if len(old.Spec.SchedulingGates) > 0 {
		errs = append(errs, validateNarrowed(rest, &old.Spec, path)...)
	}
	if !validators.Equal(*rest, old.Spec) {
		errs = append(errs, field.Forbidden(path, fmt.Sprintf("pod updates may not change fields other than %s\n%v",
			strings.Join(updatable, ","), diff.Diff(old.Spec, *rest))))
	}
	return errs
}

// validateDeadlineUpdate only lets a deadline be set or shortened.
func validateDeadlineUpdate(now, old *int64, path *field.Path) field.ErrorList {
	switch {
	case old == nil:
		return nil
	case now == nil:
		return field.ErrorList{field.Invalid(path, now, "must not update from a positive integer to nil value")}
	case *now > *old:
		return field.ErrorList{field.Invalid(path, *now, "must be less than or equal to previous value")}
	}
	return nil
}

func validateAddedTolerations(list, old []corev1.Toleration, path *field.Path) field.ErrorList {
	var errs field.ErrorList
	kept := make(map[corev1.Toleration]bool, len(list))
	for _, t := range list {
		t.TolerationSeconds = nil
		kept[t] = true
	}
	for _, before := range old {
		before.TolerationSeconds = nil
		if !kept[before] {
			errs = append(errs, field.Forbidden(path, "existing toleration can not be modified except its tolerationSeconds"))
		}
	}
	return errs
}

func validateStatusUpdate(obj, old *corev1.Pod) field.ErrorList {
	errs := validateImmutableAnnotations(obj.Annotations, old.Annotations)
	path := field.NewPath("status")
	if obj.Spec.NodeName != old.Spec.NodeName {
		errs = append(errs, field.Forbidden(path.Child("nodeName"), "may not be changed directly"))
	}
	if old.Status.QOSClass != "" {
		errs = append(errs, apivalidation.ValidateImmutableField(obj.Status.QOSClass, old.Status.QOSClass, path.Child("qosClass"))...)
	}
	for i, ip := range obj.Status.PodIPs {
		errs = append(errs, validation.IsValidIP(path.Child("podIPs").Index(i), ip.IP)...)
	}
	errs = append(errs, validateStateTransition(&old.Spec, old.Spec.Containers, obj.Status.ContainerStatuses, unrequested(old), path.Child("containerStatuses"))...)
	return append(errs, validateStateTransition(&old.Spec, old.Spec.InitContainers, obj.Status.InitContainerStatuses, old.Status.InitContainerStatuses, path.Child("initContainerStatuses"))...)
}

// validateStatus checks the fields of a status that do not depend on the previous status.
func validateStatus(obj *corev1.Pod) field.ErrorList {
	path, s := field.NewPath("status"), &obj.Status
	errs := validators.NonNegative(path.Child("observedGeneration"), &s.ObservedGeneration)
	for i := range s.Conditions {
		c, p := &s.Conditions[i], path.Child("conditions").Index(i)
		errs = append(errs, validators.NonNegative(p.Child("observedGeneration"), &c.ObservedGeneration)...)
		errs = append(errs, validators.Invalid(p.Child("Type"), c.Type, content.IsLabelKey(string(c.Type)))...) // as Kubernetes spells it
	}
	if name := s.NominatedNodeName; name != "" {
		errs = append(errs, validators.Invalid(path.Child("nominatedNodeName"), name, validation.IsDNS1123Subdomain(name))...)
	}
	for i, ip := range s.HostIPs {
		if i == 0 && ip.IP != s.HostIP {
			errs = append(errs, field.Invalid(path.Child("hostIPs").Index(0).Child("ip"), ip.IP, "must be equal to `hostIP`"))
		}
		errs = append(errs, validation.IsValidIPForLegacyField(path.Child("hostIPs").Index(i), ip.IP, true, nil)...)
	}
	errs = append(errs, validateClaimStatuses(obj, path)...)
	errs = append(errs, validateExtendedClaim(obj, path)...)
	errs = append(errs, validateDeviceHealth(obj, s.ContainerStatuses, path.Child("containerStatuses"))...)
	errs = append(errs, validateDeviceHealth(obj, s.InitContainerStatuses, path.Child("initContainerStatuses"))...)
	for i := range s.EphemeralContainerStatuses {
		if len(s.EphemeralContainerStatuses[i].AllocatedResourcesStatus) > 0 {
			errs = append(errs, field.Forbidden(path.Child("ephemeralContainerStatuses").Index(i).Child("allocatedResourcesStatus"),
				"must not be specified in container status"))
		}
	}
	return errs
}

// unrequested returns the statuses of the regular containers that no dockercompat.Request can have started again.
func unrequested(pod *corev1.Pod) []corev1.ContainerStatus {
	requests := dockercompat.Requests(pod.Annotations)
	if len(requests) == 0 || podstate.Terminal(pod) {
		return pod.Status.ContainerStatuses
	}
	return slices.DeleteFunc(slices.Clone(pod.Status.ContainerStatuses), func(c corev1.ContainerStatus) bool {
		_, requested := requests[c.Name]
		return requested
	})
}

// validateStateTransition rejects restarting a container that has terminated permanently.
func validateStateTransition(spec *corev1.PodSpec, containers []corev1.Container, list, old []corev1.ContainerStatus, path *field.Path) field.ErrorList {
	exitCodes := map[string]int32{}
	for i := range old {
		if t := old[i].State.Terminated; t != nil {
			exitCodes[old[i].Name] = t.ExitCode
		}
	}
	if len(exitCodes) == 0 || restart.AllPossible(spec) {
		return nil
	}
	var errs field.ErrorList
	known := byName(containers)
	for i := range list {
		code, exited := exitCodes[list[i].Name]
		if exited && list[i].State.Terminated == nil && restart.On(spec, cmp.Or(known[list[i].Name], &corev1.Container{}), code) == restart.None {
			errs = append(errs, field.Forbidden(path.Index(i).Child("state"), "may not be transitioned to non-terminated state"))
		}
	}
	return errs
}
