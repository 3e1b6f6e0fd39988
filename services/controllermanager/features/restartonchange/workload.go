package restartonchange

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/internal/model/configrestart"
	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/internal/model/rollout"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/services/controllermanager/daemonset"
	"github.com/musterhq/muster/services/controllermanager/deployment"
	"github.com/musterhq/muster/services/controllermanager/internal/setrollout"
	"github.com/musterhq/muster/services/controllermanager/statefulset"
)

const (
	kindDeployment  = "Deployment"
	kindDaemonSet   = "DaemonSet"
	kindStatefulSet = "StatefulSet"

	holdOnDelete = "the update strategy is OnDelete, so you have to delete them"
)

// workload is a Deployment, DaemonSet or StatefulSet with its pods and the limits of its update strategy.
type workload struct {
	sdk.Object
	kind     string
	selector *metav1.LabelSelector
	template *corev1.PodTemplateSpec
	// owners are the objects that control the workload's pods.
	owners []types.UID
	// pods are in the order of replacement.
	pods []*corev1.Pod

	desired, surge, unavailable int
	minReadySeconds             int32
	// recreate replaces all pods together, and ordered waits for all pods to be available before each step.
	recreate, ordered bool
	// hold is why no pod may be replaced, or empty.
	hold string
	// A StatefulSet keeps as many pods as partition says, counted from firstOrdinal.
	firstOrdinal, partition int
	// rolling is true while there are several revisions or no pod has the template yet, and busy while the controller is about to act.
	// That controller then uses the availability limits.
	rolling, busy bool
	// rejected is true while a ReplicaSet cannot create pods, as under a quota.
	rejected bool
	// failed is when the checked rollout of the template failed, or zero.
	failed time.Time
}

// follow reads the state of a checked rollout from one of the workload's conditions.
func (w *workload) follow(kind, reason string, since metav1.Time) {
	if state := (&rollout.State{Phase: rollout.Phase(strings.TrimPrefix(reason, "Rollout"))}); !state.Failed() {
		w.rolling = w.rolling || setrollout.Unsettled(kind, reason)
	} else if kind == "Stalled" {
		w.failed = since.Time
	}
}

func (w *workload) selection() configrestart.Selection {
	selection, _ := configrestart.Parse(w.GetAnnotations()[configrestart.Annotation])
	return selection
}

func ofDeployment(d *appsv1.Deployment, sets []*appsv1.ReplicaSet) *workload {
	w := &workload{
		Object: d, kind: kindDeployment, selector: d.Spec.Selector, template: &d.Spec.Template,
		desired: int(ptr.Deref(d.Spec.Replicas, 1)), minReadySeconds: d.Spec.MinReadySeconds,
		recreate: d.Spec.Strategy.Type == appsv1.RecreateDeploymentStrategyType, busy: d.Status.ObservedGeneration < d.Generation,
	}
	surge, unavailable := deployment.Limits(d)
	w.surge, w.unavailable = int(surge), int(unavailable)
	if d.Spec.Paused {
		w.hold = "the Deployment is paused"
	}
	for _, c := range d.Status.Conditions {
		w.follow(string(c.Type), c.Reason, c.LastTransitionTime)
		w.rejected = w.rejected || c.Type == appsv1.DeploymentReplicaFailure
	}
	active := 0
	for _, rs := range sets {
		if !metav1.IsControlledBy(rs, d) {
			continue
		}
		w.owners = append(w.owners, rs.UID)
		if size := int(ptr.Deref(rs.Spec.Replicas, 0)); size > 0 || rs.Status.Replicas > 0 {
			active++
			w.busy = w.busy || size != w.desired || rs.Status.ObservedGeneration < rs.Generation
		}
	}
	w.rolling = active > 1 || w.failed.IsZero() && d.Status.Replicas > 0 && d.Status.UpdatedReplicas == 0
	return w
}

func ofDaemonSet(set *appsv1.DaemonSet) *workload {
	w := &workload{
		Object: set, kind: kindDaemonSet, selector: set.Spec.Selector, template: &set.Spec.Template, owners: []types.UID{set.UID},
		desired: int(set.Status.DesiredNumberScheduled), minReadySeconds: set.Spec.MinReadySeconds,
		busy: set.Status.ObservedGeneration < set.Generation,
	}
	w.surge, w.unavailable = daemonset.Limits(set)
	if set.Spec.UpdateStrategy.Type == appsv1.OnDeleteDaemonSetStrategyType {
		w.hold = holdOnDelete
	}
	for _, c := range set.Status.Conditions {
		w.follow(string(c.Type), c.Reason, c.LastTransitionTime)
	}
	w.rolling = w.rolling || w.failed.IsZero() && set.Status.CurrentNumberScheduled > 0 && set.Status.UpdatedNumberScheduled == 0
	return w
}

func ofStatefulSet(set *appsv1.StatefulSet) *workload {
	w := &workload{
		Object: set, kind: kindStatefulSet, selector: set.Spec.Selector, template: &set.Spec.Template, owners: []types.UID{set.UID},
		desired: int(ptr.Deref(set.Spec.Replicas, 1)), minReadySeconds: set.Spec.MinReadySeconds,
		ordered: set.Spec.PodManagementPolicy != appsv1.ParallelPodManagement, busy: set.Status.ObservedGeneration < set.Generation,
	}
	w.unavailable, w.partition = statefulset.Limits(set)
	w.firstOrdinal = int(ptr.Deref(set.Spec.Ordinals, appsv1.StatefulSetOrdinals{}).Start)
	if set.Spec.UpdateStrategy.Type == appsv1.OnDeleteStatefulSetStrategyType {
		w.hold = holdOnDelete
	}
	for _, c := range set.Status.Conditions {
		w.follow(string(c.Type), c.Reason, c.LastTransitionTime)
	}
	w.rolling = w.rolling || w.failed.IsZero() && set.Status.Replicas > 0 && set.Status.UpdatedReplicas == 0
	return w
}

// setPods completes the workload with its pods, and takes ownership of the slice.
func (w *workload) setPods(pods []*corev1.Pod) {
	w.pods = slices.DeleteFunc(pods, podstate.Spent)
	slices.SortFunc(w.pods, func(a, b *corev1.Pod) int {
		if w.kind == kindStatefulSet {
			return cmp.Compare(ordinal(b), ordinal(a))
		}
		return cmp.Or(a.CreationTimestamp.Compare(b.CreationTimestamp.Time), cmp.Compare(a.Name, b.Name))
	})
	if w.kind == kindDeployment {
		return
	}
	revisions := map[string]bool{}
	for _, pod := range w.pods {
		if w.replaceable(pod) && pod.DeletionTimestamp == nil {
			revisions[pod.Labels[appsv1.ControllerRevisionHashLabelKey]] = true
		}
	}
	w.rolling = w.rolling || len(revisions) > 1
	w.busy = w.busy || w.kind == kindStatefulSet && len(w.pods) > w.desired
}

// excessSurge returns the pods that must withdraw their request for a replacement, because a rollout needs maxSurge or
// because maxSurge has become 0.
func (w *workload) excessSurge() []*corev1.Pod {
	if !w.rolling && w.surge > 0 {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(w.pods), func(pod *corev1.Pod) bool {
		return !podstate.Replica(pod) || configrestart.StateOf(pod) != configrestart.Surge
	})
}

// podsUse reports whether a pod has the use of that name.
func (w *workload) podsUse(name string) bool {
	return slices.ContainsFunc(w.pods, func(pod *corev1.Pod) bool {
		return slices.ContainsFunc(usesOf(&pod.Spec), func(u use) bool { return u.String() == name })
	})
}

func (w *workload) replaceable(pod *corev1.Pod) bool {
	return w.partition == 0 || ordinal(pod) >= w.firstOrdinal+w.partition
}

// keepsRevision reports whether the pod can be replaced during a rollout without advancing that rollout.
func (w *workload) keepsRevision(pod *corev1.Pod) bool {
	set, ok := w.Object.(*appsv1.StatefulSet)
	return !ok || pod.Labels[appsv1.StatefulSetRevisionLabel] == set.Status.UpdateRevision
}

func ordinal(pod *corev1.Pod) int {
	n, _ := strconv.Atoi(pod.Name[strings.LastIndex(pod.Name, "-")+1:])
	return n
}
