package setrollout_test

import (
	"fmt"
	"maps"

	"github.com/fluxcd/cli-utils/pkg/kstatus/status"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/musterhq/muster/internal/model/rollout"
	"github.com/musterhq/muster/sdk"
)

// workload describes a DaemonSet or StatefulSet that keeps no old revisions.
type workload struct {
	daemon, surge, parallel, onDelete, stateless bool
	size, limit, partition                       int
	image                                        string
	annotations                                  map[string]string
	// down is the slot whose new pods never become ready.
	down       string
	generation int
}

// checked returns the workload with defaults and annotations. onFailure may be "".
func checked(w workload, onFailure string) workload {
	w.image, w.limit, w.annotations = "v1", max(w.limit, 1), map[string]string{rollout.StrategyAnnotation: "rolling"}
	if w.size == 0 {
		w.size = 3
	}
	if onFailure != "" {
		w.annotations[rollout.OnFailureAnnotation] = onFailure
	}
	return w
}

// apply stores the workload with an image.
func (c *cluster) apply(image string) {
	w := &c.set
	if image != w.image {
		w.image, w.generation = image, w.generation+1
	}
	labels, limit := map[string]string{"app": "a"}, new(intstr.FromInt(w.limit))
	template := corev1.PodTemplateSpec{Labels: labels, Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: "c", Image: image}}}}
	if !w.stateless {
		template.Spec.Volumes = []corev1.Volume{{Name: "data", HostPath: &corev1.HostPathVolumeSource{Path: "/data"}}}
	}
	if w.daemon {
		strategy := appsv1.DaemonSetUpdateStrategy{Type: appsv1.RollingUpdateDaemonSetStrategyType, RollingUpdate: &appsv1.RollingUpdateDaemonSet{MaxUnavailable: limit}}
		if w.surge {
			strategy.RollingUpdate = &appsv1.RollingUpdateDaemonSet{MaxSurge: limit}
		}
		if w.onDelete {
			strategy = appsv1.DaemonSetUpdateStrategy{Type: appsv1.OnDeleteDaemonSetStrategyType}
		}
		store(c, &appsv1.DaemonSet{}, func(set *appsv1.DaemonSet) {
			metav1.SetMetaDataAnnotation(&set.ObjectMeta, appsv1.DeprecatedTemplateGeneration, fmt.Sprint(w.generation))
			set.Spec = appsv1.DaemonSetSpec{Selector: &metav1.LabelSelector{MatchLabels: labels}, Template: template, UpdateStrategy: strategy, RevisionHistoryLimit: new(int32)}
		})
		return
	}
	spec := appsv1.StatefulSetSpec{Selector: &metav1.LabelSelector{MatchLabels: labels}, Template: template, Replicas: new(int32(w.size)), RevisionHistoryLimit: new(int32),
		UpdateStrategy: appsv1.StatefulSetUpdateStrategy{Type: appsv1.RollingUpdateStatefulSetStrategyType,
			RollingUpdate: &appsv1.RollingUpdateStatefulSetStrategy{MaxUnavailable: limit, Partition: new(int32(w.partition))}}}
	if w.parallel {
		spec.PodManagementPolicy = appsv1.ParallelPodManagement
	}
	if w.onDelete {
		spec.UpdateStrategy = appsv1.StatefulSetUpdateStrategy{Type: appsv1.OnDeleteStatefulSetStrategyType}
	}
	store(c, &appsv1.StatefulSet{}, func(set *appsv1.StatefulSet) { set.Spec = spec })
}

func store[T sdk.Object](c *cluster, set T, edit func(T)) {
	write := sdk.Create[T]
	if stored := list[T](c); len(stored) > 0 {
		set, write = stored[0], sdk.Update[T]
	}
	set.SetNamespace("default")
	set.SetName("a")
	set.SetAnnotations(maps.Clone(c.set.annotations))
	edit(set)
	if _, err := write(c.t.Context(), c.client, set); apierrors.IsConflict(err) {
		store(c, set, edit)
	} else if err != nil {
		c.t.Fatal(err)
	}
	c.settle()
}

// scale sets the replicas, or adds nodes.
func (c *cluster) scale(size int) {
	if !c.set.daemon {
		c.set.size = size
		c.apply(c.set.image)
		return
	}
	for n := len(list[*corev1.Node](c)); n < size; n++ {
		must(sdk.Create(c.t.Context(), c.client, &corev1.Node{Name: fmt.Sprint("n", n)}))
		c.set.size = n + 1
		c.settle()
	}
}

// outcome is what clients conclude from the set's status.
type outcome string

const (
	waiting outcome = "waiting"
	// success means that kubectl rollout status or kstatus reports success.
	success outcome = "success"
	// failure means that kstatus fails, and kubectl rollout status keeps waiting.
	failure outcome = "failure"
)

func (c *cluster) outcome() outcome {
	var set sdk.Object
	var kind string
	var kubectl bool
	if c.set.daemon {
		d := list[*appsv1.DaemonSet](c)[0]
		set, kind, kubectl = d, "DaemonSet", min(d.Status.UpdatedNumberScheduled, d.Status.NumberAvailable) >= d.Status.DesiredNumberScheduled
	} else {
		s := list[*appsv1.StatefulSet](c)[0]
		set, kind, kubectl = s, "StatefulSet", s.Status.ReadyReplicas >= *s.Spec.Replicas && s.Status.UpdatedReplicas >= *s.Spec.Replicas-int32(c.set.partition)
	}
	u := &unstructured.Unstructured{Object: must(runtime.DefaultUnstructuredConverter.ToUnstructured(set))}
	u.SetGroupVersionKind(appsv1.SchemeGroupVersion.WithKind(kind))
	result := must(status.Compute(u)).Status
	kstatus := result == status.CurrentStatus && !c.set.onDelete // kstatus does not wait for an OnDelete StatefulSet.
	switch {
	case kubectl || kstatus:
		return success
	case result == status.FailedStatus:
		return failure
	}
	return waiting
}
