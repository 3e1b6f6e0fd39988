package statefulset

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/services/controllermanager/internal/ownership"
	"github.com/musterhq/muster/services/controllermanager/internal/podcontrol"
)

// hashLabel holds the hash of a revision.
const hashLabel = "controller.kubernetes.io/hash"

func podName(set *appsv1.StatefulSet, ordinal int) string {
	return fmt.Sprintf("%s-%d", set.Name, ordinal)
}

// ordinalOf parses the ordinal in a pod's name. ok is false if the name does not belong to the set.
func ordinalOf(set *appsv1.StatefulSet, name string) (ordinal int, ok bool) {
	suffix, ok := strings.CutPrefix(name, set.Name+"-")
	if !ok {
		return 0, false
	}
	n, err := strconv.ParseUint(suffix, 10, 32)
	return int(n), err == nil && strconv.FormatUint(n, 10) == suffix
}

// revisionOf returns the name of the pod's revision.
func revisionOf(pod *corev1.Pod) string { return pod.Labels[appsv1.StatefulSetRevisionLabel] }

// newPod builds the pod of an ordinal. Its hostname and the set's Service form its DNS name.
func newPod(set *appsv1.StatefulSet, revision Revision, ordinal int) *corev1.Pod {
	pod := podcontrol.NewPod(set, kind, revision.Template)
	pod.Name = podName(set, ordinal)
	pod.Spec.Hostname, pod.Spec.Subdomain = pod.Name, set.Spec.ServiceName
	metav1.SetMetaDataLabel(&pod.ObjectMeta, appsv1.StatefulSetRevisionLabel, revision.Name)
	pod.Spec.Volumes = podVolumes(set, pod.Spec.Volumes, ordinal)
	return identify(pod, ordinal)
}

// identify sets the pod's identity labels.
func identify(pod *corev1.Pod, ordinal int) *corev1.Pod {
	metav1.SetMetaDataLabel(&pod.ObjectMeta, appsv1.StatefulSetPodNameLabel, pod.Name)
	metav1.SetMetaDataLabel(&pod.ObjectMeta, appsv1.PodIndexLabel, strconv.Itoa(ordinal))
	return pod
}

func identified(pod *corev1.Pod, ordinal int) bool {
	return pod.Labels[appsv1.StatefulSetPodNameLabel] == pod.Name && pod.Labels[appsv1.PodIndexLabel] == strconv.Itoa(ordinal)
}

// podVolumes returns the pod's PVC volumes, plus the template's volumes that have other names.
func podVolumes(set *appsv1.StatefulSet, template []corev1.Volume, ordinal int) []corev1.Volume {
	out := slices.Grow([]corev1.Volume(nil), len(set.Spec.VolumeClaimTemplates)+len(template))
	taken := map[string]bool{}
	for _, t := range set.Spec.VolumeClaimTemplates {
		taken[t.Name] = true
		out = append(out, corev1.Volume{Name: t.Name,
			PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: claimName(set, t.Name, ordinal)}})
	}
	for _, v := range template {
		if !taken[v.Name] {
			taken[v.Name] = true
			out = append(out, v)
		}
	}
	return out
}

// hasClaims reports whether the pod uses the set's PVCs. A pod adopted from an earlier set may not.
func hasClaims(set *appsv1.StatefulSet, pod *corev1.Pod, ordinal int) bool {
	claims := map[string]string{}
	for i := range pod.Spec.Volumes {
		if v := &pod.Spec.Volumes[i]; v.PersistentVolumeClaim != nil {
			claims[v.Name] = v.PersistentVolumeClaim.ClaimName
		}
	}
	for _, t := range set.Spec.VolumeClaimTemplates {
		if claims[t.Name] != claimName(set, t.Name, ordinal) {
			return false
		}
	}
	return true
}

// membersOnly neither adopts nor keeps pods whose names do not belong to the set, even if its selector matches.
func membersOnly(set *appsv1.StatefulSet, pods ownership.Sorted[*corev1.Pod]) ownership.Sorted[*corev1.Pod] {
	stranger := func(pod *corev1.Pod) bool { _, ok := ordinalOf(set, pod.Name); return !ok }
	pods.Adopt = slices.DeleteFunc(pods.Adopt, stranger)
	for _, pod := range pods.Owned {
		if stranger(pod) && set.DeletionTimestamp == nil {
			pods.Release = append(pods.Release, pod)
		}
	}
	pods.Owned = slices.DeleteFunc(pods.Owned, stranger)
	return pods
}
