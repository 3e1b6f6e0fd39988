package admission

import (
	"strconv"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	autoscalingv2 "k8s.io/api/autoscaling/v2"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
)

// endedPods returns a test for the pods that an update or a deletion may remove, or nil if it removes none.
func endedPods(r *Request) func(*corev1.Pod) bool {
	owned := func(pod *corev1.Pod) bool { return controls(r, r.Kind.GVK.Kind, r.Name, pod) }
	if r.Operation == Delete {
		return deletedWith(r, owned)
	}
	switch old := r.Old.(type) {
	case *appsv1.Deployment:
		now := r.Object.(*appsv1.Deployment).Spec
		rolls := !now.Paused && (old.Spec.Paused || differ(&old.Spec.Template, &now.Template))
		return when(rolls || shrinks(old.Spec.Replicas, now.Replicas), owned)
	case *appsv1.StatefulSet:
		return endedOrdinals(&old.Spec, &r.Object.(*appsv1.StatefulSet).Spec, owned)
	case *appsv1.DaemonSet:
		now := r.Object.(*appsv1.DaemonSet).Spec
		changed := differ(&old.Spec.Template, &now.Template) || old.Spec.UpdateStrategy.Type != now.UpdateStrategy.Type
		return when(changed && now.UpdateStrategy.Type != appsv1.OnDeleteDaemonSetStrategyType, owned)
	case *appsv1.ReplicaSet:
		return when(shrinks(old.Spec.Replicas, r.Object.(*appsv1.ReplicaSet).Spec.Replicas), owned)
	case *corev1.ReplicationController:
		return when(shrinks(old.Spec.Replicas, r.Object.(*corev1.ReplicationController).Spec.Replicas), owned)
	case *batchv1.Job:
		now := r.Object.(*batchv1.Job).Spec
		suspends := ptr.Deref(now.Suspend, false) && !ptr.Deref(old.Spec.Suspend, false)
		return when(suspends || shrinks(old.Spec.Parallelism, now.Parallelism), owned)
	case *autoscalingv2.HorizontalPodAutoscaler:
		now := r.Object.(*autoscalingv2.HorizontalPodAutoscaler).Spec
		scaled := func(pod *corev1.Pod) bool { return controls(r, now.ScaleTargetRef.Kind, now.ScaleTargetRef.Name, pod) }
		return when(now.MaxReplicas < min(old.Spec.MaxReplicas, old.Status.CurrentReplicas), scaled)
	}
	return nil
}

func deletedWith(r *Request, owned func(*corev1.Pod) bool) func(*corev1.Pod) bool {
	switch old := r.Old.(type) {
	case *corev1.Pod:
		return when(old.DeletionTimestamp == nil, func(pod *corev1.Pod) bool { return pod.UID == old.UID })
	case *corev1.Node:
		return func(pod *corev1.Pod) bool { return pod.Spec.NodeName == old.Name }
	}
	options, _ := r.Options.(*metav1.DeleteOptions)
	orphans := options != nil && ptr.Deref(options.PropagationPolicy, r.Kind.DefaultPropagation) == metav1.DeletePropagationOrphan
	return when(r.Kind.Template != nil && !orphans, owned)
}

// endedOrdinals selects the pods of a StatefulSet that are rolled out again or leave its range of ordinals.
func endedOrdinals(old, now *appsv1.StatefulSetSpec, owned func(*corev1.Pod) bool) func(*corev1.Pod) bool {
	changed := differ(&old.Template, &now.Template) || !equality.Semantic.DeepEqual(old.UpdateStrategy, now.UpdateStrategy)
	rolls := changed && now.UpdateStrategy.Type != appsv1.OnDeleteStatefulSetStrategyType
	partition := ptr.Deref(ptr.Deref(now.UpdateStrategy.RollingUpdate, appsv1.RollingUpdateStatefulSetStrategy{}).Partition, 0)
	first := ptr.Deref(now.Ordinals, appsv1.StatefulSetOrdinals{}).Start
	return when(rolls || shrinks(old.Replicas, now.Replicas) || !ptr.Equal(old.Ordinals, now.Ordinals), func(pod *corev1.Pod) bool {
		ordinal, _ := strconv.Atoi(pod.Name[strings.LastIndex(pod.Name, "-")+1:])
		index := ordinal - int(first)
		leaves := index < 0 || index >= int(ptr.Deref(now.Replicas, 1))
		return (leaves || (rolls && index >= int(partition))) && owned(pod)
	})
}

// controls reports whether a workload controls the pod, directly or through a ReplicaSet or a Job.
func controls(r *Request, kind, name string, pod *corev1.Pod) bool {
	owner := metav1.GetControllerOfNoCopy(pod)
	switch {
	case owner == nil:
	case owner.Kind == "ReplicaSet" && kind != owner.Kind:
		if set := decodeFound[appsv1.ReplicaSet](r.View.Peek("replicasets.apps", pod.Namespace, owner.Name)); set != nil {
			owner = metav1.GetControllerOfNoCopy(set)
		}
	case owner.Kind == "Job" && kind != owner.Kind:
		if job := decodeFound[batchv1.Job](r.View.Peek("jobs.batch", pod.Namespace, owner.Name)); job != nil {
			owner = metav1.GetControllerOfNoCopy(job)
		}
	}
	return owner != nil && owner.Kind == kind && owner.Name == name
}

func when(applies bool, test func(*corev1.Pod) bool) func(*corev1.Pod) bool {
	if !applies {
		return nil
	}
	return test
}

func shrinks(old, now *int32) bool { return ptr.Deref(now, 1) < ptr.Deref(old, 1) }

func differ(old, now *corev1.PodTemplateSpec) bool { return !equality.Semantic.DeepEqual(old, now) }
