package restartonchange

import (
	"cmp"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/internal/model/configrestart"
	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/services/controllermanager/deployment"
	"github.com/musterhq/muster/services/controllermanager/internal/replacement"
	"github.com/musterhq/muster/services/controllermanager/internal/setrollout"
	"github.com/musterhq/muster/services/controllermanager/statefulset"
)

const (
	kindDeployment  = "Deployment"
	kindDaemonSet   = "DaemonSet"
	kindStatefulSet = "StatefulSet"
)

// workload is a Deployment, DaemonSet or StatefulSet with its pods.
type workload struct {
	sdk.Object
	// Gate explains delays. The pods' controller has its own, so nothing depends on this one being up to date.
	replacement.Gate
	kind     string
	selector *metav1.LabelSelector
	template *corev1.PodTemplateSpec
	// owners are the objects that control the workload's pods.
	owners []types.UID
	// pods are sorted by age, the newest first.
	pods []*corev1.Pod

	desired         int
	minReadySeconds int32
}

func (w *workload) selection() configrestart.Selection {
	selection, _ := configrestart.Parse(w.GetAnnotations()[configrestart.Annotation])
	return selection
}

func ofDeployment(d *appsv1.Deployment, sets []*appsv1.ReplicaSet) *workload {
	w := &workload{
		Object:          d,
		Gate:            deployment.RestartGate(d, sets),
		kind:            kindDeployment,
		selector:        d.Spec.Selector,
		template:        &d.Spec.Template,
		desired:         int(ptr.Deref(d.Spec.Replicas, 1)),
		minReadySeconds: d.Spec.MinReadySeconds,
	}
	for _, rs := range sets {
		w.owners = append(w.owners, rs.UID)
	}
	return w
}

func ofDaemonSet(set *appsv1.DaemonSet) *workload {
	w := &workload{
		Object:          set,
		kind:            kindDaemonSet,
		selector:        set.Spec.Selector,
		template:        &set.Spec.Template,
		owners:          []types.UID{set.UID},
		desired:         int(set.Status.DesiredNumberScheduled),
		minReadySeconds: set.Spec.MinReadySeconds,
	}
	if set.Spec.UpdateStrategy.Type == appsv1.OnDeleteDaemonSetStrategyType {
		w.Hold = replacement.HoldOnDelete
	}
	for _, c := range set.Status.Conditions {
		w.follow(string(c.Type), c.Reason, c.LastTransitionTime)
	}
	return w
}

func ofStatefulSet(set *appsv1.StatefulSet) *workload {
	w := &workload{
		Object:          set,
		kind:            kindStatefulSet,
		selector:        set.Spec.Selector,
		template:        &set.Spec.Template,
		owners:          []types.UID{set.UID},
		desired:         int(ptr.Deref(set.Spec.Replicas, 1)),
		minReadySeconds: set.Spec.MinReadySeconds,
	}
	if set.Spec.UpdateStrategy.Type == appsv1.OnDeleteStatefulSetStrategyType {
		w.Hold = replacement.HoldOnDelete
	}
	for _, c := range set.Status.Conditions {
		w.follow(string(c.Type), c.Reason, c.LastTransitionTime)
	}
	return w
}

// follow reads the state of a set's checked rollout from one of its conditions.
func (w *workload) follow(kind, reason string, since metav1.Time) {
	if setrollout.Stalled(kind, reason) {
		w.Failed = since.Time
	}
	if setrollout.Undecided(kind, reason) {
		w.Rolling = true
	}
}

// setPods completes the workload with its pods, and takes ownership of the slice.
func (w *workload) setPods(pods []*corev1.Pod) {
	w.pods = slices.DeleteFunc(pods, podstate.Spent)
	slices.SortFunc(w.pods, func(a, b *corev1.Pod) int {
		return cmp.Or(b.CreationTimestamp.Compare(a.CreationTimestamp.Time), cmp.Compare(a.Name, b.Name))
	})
	revisions := map[string]bool{}
	for _, pod := range w.pods {
		if w.replaceable(pod) && pod.DeletionTimestamp == nil {
			revisions[pod.Labels[appsv1.ControllerRevisionHashLabelKey]] = true
		}
	}
	if w.kind != kindDeployment && len(revisions) > 1 {
		w.Rolling = true
	}
}

// outdated returns the replicas whose configuration has changed.
func (w *workload) outdated() []*corev1.Pod {
	return slices.DeleteFunc(slices.Clone(w.pods), func(pod *corev1.Pod) bool {
		return !podstate.Replica(pod) || !configrestart.Marked(pod)
	})
}

// podsUse reports whether a pod has the use of that name.
func (w *workload) podsUse(name string) bool {
	return slices.ContainsFunc(w.pods, func(pod *corev1.Pod) bool {
		return slices.ContainsFunc(usesOf(&pod.Spec), func(u use) bool { return u.String() == name })
	})
}

// replaceable reports whether the pod is not below a StatefulSet's partition.
func (w *workload) replaceable(pod *corev1.Pod) bool {
	set, ok := w.Object.(*appsv1.StatefulSet)
	return !ok || !statefulset.BelowPartition(set, pod)
}
