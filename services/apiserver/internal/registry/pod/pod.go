// Package pod defines Pod with its subresources, PodTemplate and Binding.
package pod

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	apivalidation "k8s.io/apimachinery/pkg/api/validation"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	metav1validation "k8s.io/apimachinery/pkg/apis/meta/v1/validation"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/util/validation/field"

	"github.com/musterhq/muster/internal/model/completion"
	"github.com/musterhq/muster/internal/model/dockercompat"
	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/internal/model/qos"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
	"github.com/musterhq/muster/services/apiserver/internal/registry/podspec"
)

// Pod defines the Pod kind.
func Pod() *registry.Kind {
	return registry.Define(corev1.SchemeGroupVersion, &corev1.PodList{}, registry.Definition[*corev1.Pod]{
		ShortNames: []string{"po"}, Categories: []string{"all"}, Namespaced: true,
		Status: true, Generation: true, StatusFromNodes: true,

		Admission: []string{"LimitRanger", "ServiceAccount", "PodSecurity", "NamespaceBoundary", "Priority", "DashboardPort",
			"DefaultTolerationSeconds", "RuntimeClass", "PodTopologyLabels", "NodeDeclaredFeatureValidator", "WorkloadAnnotations", "LargePods", "RestoredCopy"},

		Default:             defaultPod,
		PrepareCreate:       prepare,
		PrepareUpdate:       keepResources,
		PrepareStatusUpdate: updateStatus,
		StatusResetFields:   []string{"spec", "metadata.deletionTimestamp", "metadata.ownerReferences"},

		Validate: podspec.ValidatePod,
		ValidateCreate: func(obj *corev1.Pod) field.ErrorList {
			return append(podspec.NoEphemeral(&obj.Spec, field.NewPath("spec"), "cannot be set on create"),
				slices.Concat(validateDeletionCost(obj, nil), validateAppArmorAnnotations(obj))...)
		},
		Ratcheted: func(obj *corev1.Pod) field.ErrorList {
			errs := podspec.ValidateRatcheted(&obj.Spec, field.NewPath("spec"))
			return append(errs, dockercompat.ValidatePod(obj.Annotations, &obj.Spec, field.NewPath("metadata", "annotations"))...)
		},
		RatchetedStatus:      validateStatus,
		ValidateUpdate:       validateUpdate,
		ValidateStatusUpdate: validateStatusUpdate,

		Warnings: podspec.PodWarnings,

		Fields:      selectable,
		PlainFields: []string{"spec.restartPolicy", "spec.schedulerName", "spec.serviceAccountName", "status.phase", "status.nominatedNodeName"},
		Indexed:     []string{"spec.nodeName"},
		// The labels that commonly identify an application.
		IndexedLabels: []string{"app", "k8s-app", "app.kubernetes.io/name", "app.kubernetes.io/instance"},

		GracePeriod: gracePeriod,
		Columns:     columns(),
		Subresources: []registry.Subresource{{
			Name: "binding", GVK: corev1.SchemeGroupVersion.WithKind("Binding"), Verbs: []string{"create"}, Direct: true,
			Admission: []string{"PodTopologyLabels", "NodeDeclaredFeatureValidator"},
			NewObject: func() registry.Object { return &corev1.Binding{} },
			Apply:     func(obj, sub registry.Object) error { return bind(obj.(*corev1.Pod), sub.(*corev1.Binding)) },
		}, evictionSubresource(), {
			Name: "log", Verbs: []string{"get"}, Stream: true,
		}, registry.ConnectSubresource("exec", "PodExecOptions"), registry.ConnectSubresource("attach", "PodAttachOptions"), registry.ConnectSubresource("portforward", "PodPortForwardOptions"),
			registry.ProxySubresource("PodProxyOptions"), ephemeralContainersSubresource(), resizeSubresource()},
	})
}

// keepResources keeps the pod-level resources when an older client, which omits them, updates the pod.
func keepResources(obj, old *corev1.Pod) {
	if obj.Spec.Resources == nil {
		obj.Spec.Resources = old.Spec.Resources.DeepCopy()
	}
}

func prepare(obj *corev1.Pod) {
	podspec.DefaultResources(obj)
	obj.Status = corev1.PodStatus{Phase: corev1.PodPending, QOSClass: qos.Class(&obj.Spec)}
	completion.Inherit(obj)
	podspec.MergeLabelKeys(obj)
	if len(obj.Spec.SchedulingGates) > 0 {
		setCondition(obj, corev1.PodCondition{
			Type: corev1.PodScheduled, Status: corev1.ConditionFalse, Reason: corev1.PodReasonSchedulingGated,
			Message: "Scheduling is blocked due to non-empty scheduling gates",
		}, time.Now())
	}
}

func updateStatus(obj, old *corev1.Pod) {
	obj.DeletionTimestamp = old.DeletionTimestamp
	obj.DeletionGracePeriodSeconds = old.DeletionGracePeriodSeconds
	obj.OwnerReferences = old.OwnerReferences
	registry.OrValue(&obj.Status.QOSClass, old.Status.QOSClass)
	keepObserved(&obj.Status, &old.Status)
	keepClaimStatus(&obj.Status, &old.Status)
}

// keepObserved keeps the observedGeneration fields when an older client, which omits them, writes the status.
func keepObserved(s, old *corev1.PodStatus) {
	registry.OrValue(&s.ObservedGeneration, old.ObservedGeneration)
	observed := map[corev1.PodConditionType]int64{}
	for _, before := range old.Conditions {
		if observed[before.Type] == 0 {
			observed[before.Type] = before.ObservedGeneration
		}
	}
	for i := range s.Conditions {
		registry.OrValue(&s.Conditions[i].ObservedGeneration, observed[s.Conditions[i].Type])
	}
}

func selectable(obj *corev1.Pod) fields.Set {
	ip := obj.Status.PodIP
	if len(obj.Status.PodIPs) > 0 {
		ip = obj.Status.PodIPs[0].IP
	}
	return fields.Set{
		"spec.nodeName":            obj.Spec.NodeName,
		"spec.host":                obj.Spec.NodeName, // its former name
		"status.podIPs":            "",                // Kubernetes accepts this selector and gives it no value.
		"spec.restartPolicy":       string(obj.Spec.RestartPolicy),
		"spec.schedulerName":       obj.Spec.SchedulerName,
		"spec.serviceAccountName":  obj.Spec.ServiceAccountName,
		"spec.hostNetwork":         strconv.FormatBool(obj.Spec.HostNetwork),
		"status.phase":             string(obj.Status.Phase),
		"status.podIP":             ip,
		"status.nominatedNodeName": obj.Status.NominatedNodeName,
	}
}

// gracePeriod returns 0 for a pod that is unscheduled or terminated.
func gracePeriod(obj *corev1.Pod, requested *int64) int64 {
	var grace int64
	switch {
	case requested != nil:
		grace = *requested
	case obj.Spec.TerminationGracePeriodSeconds != nil:
		grace = *obj.Spec.TerminationGracePeriodSeconds
	}
	if obj.Spec.NodeName == "" || podstate.Terminal(obj) {
		return 0
	}
	if grace < 0 {
		return 1
	}
	return grace
}

// bind assigns an unbound pod to a node.
func bind(obj *corev1.Pod, b *corev1.Binding) error {
	conflict := func(format string, args ...any) error {
		return apierrors.NewConflict(corev1.Resource("pods/binding"), obj.Name, fmt.Errorf(format, args...))
	}
	switch {
	case b.Target.Kind != "" && b.Target.Kind != "Node":
		return apierrors.NewBadRequest(fmt.Sprintf("target.kind: Unsupported value: %q: supported values: \"Node\", \"<empty>\"", b.Target.Kind))
	case b.Target.Name == "":
		return apierrors.NewBadRequest("target.name: Required value")
	case b.UID != "" && b.UID != obj.UID:
		return conflict("the UID in the binding (%s) does not match the UID in record (%s)", b.UID, obj.UID)
	case obj.DeletionTimestamp != nil:
		return conflict("pod %s is being deleted, cannot be assigned to a host", obj.Name)
	case obj.Spec.NodeName != "":
		return conflict("pod %s is already assigned to node %q", obj.Name, obj.Spec.NodeName)
	case len(obj.Spec.SchedulingGates) > 0:
		return conflict("pod %s has non-empty .spec.schedulingGates", obj.Name)
	}
	// The generation is not incremented, because it tracks only the client's changes.
	obj.Spec.NodeName, obj.Status.NominatedNodeName = b.Target.Name, ""
	before := maps.Clone(obj.Annotations)
	for key, value := range b.Annotations {
		metav1.SetMetaDataAnnotation(&obj.ObjectMeta, key, value)
	}
	for key, value := range b.Labels {
		metav1.SetMetaDataLabel(&obj.ObjectMeta, key, value)
	}
	// Validate here, because later updates assume that stored metadata is valid.
	errs := apivalidation.ValidateAnnotations(obj.Annotations, field.NewPath("metadata", "annotations"))
	errs = append(errs, validateImmutableAnnotations(obj.Annotations, before)...)
	errs = append(errs, metav1validation.ValidateLabels(b.Labels, field.NewPath("metadata", "labels"))...)
	if len(errs) > 0 {
		return apierrors.NewInvalid(corev1.SchemeGroupVersion.WithKind("Binding").GroupKind(), b.Name, errs)
	}
	setCondition(obj, corev1.PodCondition{Type: corev1.PodScheduled, Status: corev1.ConditionTrue}, time.Now())
	return nil
}

// setCondition sets a condition, and keeps its transition time if the status is unchanged.
func setCondition(obj *corev1.Pod, c corev1.PodCondition, now time.Time) {
	c.LastTransitionTime = metav1.NewTime(now)
	for i, before := range obj.Status.Conditions {
		if before.Type != c.Type {
			continue
		}
		if before.Status == c.Status {
			c.LastTransitionTime = before.LastTransitionTime
		}
		obj.Status.Conditions[i] = c
		return
	}
	obj.Status.Conditions = append(obj.Status.Conditions, c)
}
