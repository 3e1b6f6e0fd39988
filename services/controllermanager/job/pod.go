package job

import (
	"slices"
	"strconv"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/services/controllermanager/internal/podcontrol"
)

// indexEnv is the environment variable with a container's completion index.
const indexEnv = "JOB_COMPLETION_INDEX"

// newPod builds a pod from the Job's template.
func newPod(job *batchv1.Job, want Wanted) *corev1.Pod {
	pod := podcontrol.NewPod(job, kind, &job.Spec.Template)
	if !tracked(pod) {
		pod.Finalizers = append(pod.Finalizers, batchv1.JobTrackingFinalizer)
	}
	if want.Number > 0 {
		schemeOf(job).Assign(pod, want.Number)
	}
	if want.Index < 0 {
		return pod
	}
	index := strconv.Itoa(want.Index)
	podcontrol.NameAfter(pod, job.Name, "-"+index+"-")
	pod.Spec.Hostname = job.Name + "-" + index
	metav1.SetMetaDataLabel(&pod.ObjectMeta, batchv1.JobCompletionIndexAnnotation, index)
	metav1.SetMetaDataAnnotation(&pod.ObjectMeta, batchv1.JobCompletionIndexAnnotation, index)
	if job.Spec.BackoffLimitPerIndex != nil {
		metav1.SetMetaDataAnnotation(&pod.ObjectMeta, batchv1.JobIndexFailureCountAnnotation, strconv.Itoa(want.Failed))
		if want.Ignored > 0 {
			metav1.SetMetaDataAnnotation(&pod.ObjectMeta, batchv1.JobIndexIgnoredFailureCountAnnotation, strconv.Itoa(want.Ignored))
		}
	}
	for _, containers := range [][]corev1.Container{pod.Spec.InitContainers, pod.Spec.Containers} {
		for i := range containers {
			addIndexEnv(&containers[i])
		}
	}
	return pod
}

// addIndexEnv adds indexEnv, unless the container already defines it.
func addIndexEnv(c *corev1.Container) {
	if slices.ContainsFunc(c.Env, func(e corev1.EnvVar) bool { return e.Name == indexEnv }) {
		return
	}
	c.Env = append(c.Env, corev1.EnvVar{Name: indexEnv, ValueFrom: &corev1.EnvVarSource{
		FieldRef: &corev1.ObjectFieldSelector{FieldPath: "metadata.labels['" + batchv1.JobCompletionIndexAnnotation + "']"},
	}})
}

// failuresBefore returns the number of earlier failures of the pod's index. ignoredBefore counts those that
// the pod failure policy ignored.
func failuresBefore(pod *corev1.Pod) int { return number(pod, batchv1.JobIndexFailureCountAnnotation) }

func ignoredBefore(pod *corev1.Pod) int {
	return number(pod, batchv1.JobIndexIgnoredFailureCountAnnotation)
}

func attempts(pod *corev1.Pod) int { return failuresBefore(pod) + ignoredBefore(pod) }

// number parses an annotation, and returns 0 if it is invalid.
func number(pod *corev1.Pod, annotation string) int {
	n, err := strconv.ParseInt(pod.Annotations[annotation], 10, 32)
	if err != nil {
		return 0
	}
	return int(max(n, 0))
}
