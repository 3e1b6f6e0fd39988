package pod

import (
	"regexp"
	"strconv"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/validation/field"
)

// costPattern is the format that Kubernetes accepts: no plus sign, no leading zeros.
var costPattern = regexp.MustCompile(`^(0|[1-9][0-9]*|-[0-9]+)$`)

// validateDeletionCost rejects an invalid cost, unless the stored pod has one. Pods with a controller are
// exempt on create, because earlier releases accepted such templates, which must keep creating pods.
func validateDeletionCost(obj, old *corev1.Pod) field.ErrorList {
	if validCost(obj) || (old != nil && !validCost(old)) || (old == nil && metav1.GetControllerOfNoCopy(obj) != nil) {
		return nil
	}
	path := field.NewPath("metadata", "annotations").Key(corev1.PodDeletionCost)
	return field.ErrorList{field.Invalid(path, obj.Annotations[corev1.PodDeletionCost], "must be a 32bit integer")}
}

func validCost(pod *corev1.Pod) bool {
	value, ok := pod.Annotations[corev1.PodDeletionCost]
	_, err := strconv.ParseInt(value, 10, 32)
	return !ok || (err == nil && costPattern.MatchString(value))
}
