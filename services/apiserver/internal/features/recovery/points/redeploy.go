package points

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/internal/model/application"
	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/services/apiserver/internal/features/recovery/stored"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// deploymentTimeout keeps the workloads of a client that has died from staying stopped.
const deploymentTimeout = 10 * time.Minute

// redeploy is a workload whose present version must not see the restored data, because it could migrate that data again.
type redeploy struct {
	Resource string `json:"resource"`
	ref
	// Fingerprint and Replicas are what the workload had when it was stopped.
	Fingerprint string `json:"fingerprint,omitempty"`
	Replicas    int32  `json:"replicas,omitempty"`
}

// workload is a Deployment or a StatefulSet.
type workload struct {
	registry.Object
	replicas **int32
	selector *metav1.LabelSelector
	template *corev1.PodTemplateSpec
}

func workloadOf(view state.View, resource, namespace, name string) (workload, bool) {
	if resource == "deployments.apps" {
		if d := stored.Get[appsv1.Deployment](view, resource, namespace, name); d != nil {
			return workload{d, &d.Spec.Replicas, d.Spec.Selector, &d.Spec.Template}, true
		}
	} else if set := stored.Get[appsv1.StatefulSet](view, resource, namespace, name); set != nil {
		return workload{set, &set.Spec.Replicas, set.Spec.Selector, &set.Spec.Template}, true
	}
	return workload{}, false
}

// pods returns the workload's pods that have not finished.
func (w workload) pods(view state.View) (found []*corev1.Pod) {
	selector, err := metav1.LabelSelectorAsSelector(w.selector)
	if err != nil {
		return nil
	}
	for pod := range stored.List[corev1.Pod](view, pods, w.GetNamespace()) {
		owner := metav1.GetControllerOf(pod)
		isOwn := owner != nil && strings.HasPrefix(owner.Name, w.GetName()) && selector.Matches(labels.Set(pod.Labels))
		if isOwn && !podstate.Terminal(pod) {
			found = append(found, pod)
		}
	}
	return found
}

// deletesClaims reports whether scaling the workload down would delete its PVCs.
func (w workload) deletesClaims() bool {
	set, isSet := w.Object.(*appsv1.StatefulSet)
	if !isSet || set.Spec.PersistentVolumeClaimRetentionPolicy == nil {
		return false
	}
	return set.Spec.PersistentVolumeClaimRetentionPolicy.WhenScaled == appsv1.DeletePersistentVolumeClaimRetentionPolicyType
}

// planRedeploys authorizes the stop of workloads, and omits those that do not run, such as finished tasks.
func (m *momentJob) planRedeploys(ctx context.Context, view state.View, namespace string, names []string) (all []redeploy, _ error) {
	m.inheritID(replacements(view, namespace))
	for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
		kind, name, _ := strings.Cut(name, "/")
		if kind != "deployment" && kind != "statefulset" {
			return nil, status.Error(codes.InvalidArgument, "redeploys must have the form deployment/NAME or statefulset/NAME")
		}
		resource := kind + "s.apps"
		if err := m.Objects.Authorize(ctx, "patch", m.target(resource, namespace, name)); err != nil {
			return nil, err
		}
		w, exists := workloadOf(view, resource, namespace, name)
		if !exists {
			continue
		}
		if d, isStopped := stoppedBy(replacements(view, namespace), w); isStopped {
			all = append(all, d) // The client of an earlier restore has died.
		} else if len(w.pods(view)) > 0 {
			all = append(all, redeploy{Resource: resource, ref: ref{name, w.GetUID()}})
		}
	}
	return all, nil
}

// inheritID makes the reversal of a repeated restore return to the state before the interrupted restore of the same PVCs.
func (m *momentJob) inheritID(all []*replacement) {
	for _, r := range all {
		awaitsDeployment := r.Failure == "" && !r.Ended.IsZero()
		isOther := func(j *job) bool {
			return j.present == nil || r.partOf(j.present.Name) == nil || !r.concerns(j.present)
		}
		if awaitsDeployment && !slices.ContainsFunc(m.jobs, isOther) {
			m.replacement.ID = r.ID
			m.replacement.Repeats = true
		}
	}
}

// stoppedBy returns the entry of a workload that one of the replacements keeps stopped.
func stoppedBy(all []*replacement, w workload) (redeploy, bool) {
	for _, r := range all {
		for _, d := range r.Redeploys {
			if d.UID == w.GetUID() && d.Replicas > 0 {
				return d, true
			}
		}
	}
	return redeploy{}, false
}

func (s *step) workload(d redeploy) (workload, bool) {
	w, exists := workloadOf(s.view, d.Resource, s.r.Namespace, d.Name)
	return w, exists && w.GetUID() == d.UID
}

// scale leaves the managed fields unchanged, so that the next deployment has no conflict.
func (s *step) scale(d redeploy, w workload, replicas int32) {
	*w.replicas = &replicas
	w.SetGeneration(w.GetGeneration() + 1)
	s.write(d.Resource, w.Object)
}

func (s *step) stopWorkloads() {
	var stopped []redeploy
	for _, d := range s.r.Redeploys {
		w, exists := s.workload(d)
		if !exists || w.deletesClaims() {
			continue
		}
		d.Replicas = cmp.Or(ptr.Deref(*w.replicas, 1), d.Replicas)
		d.Fingerprint = application.Fingerprint(w.template)
		s.scale(d, w, 0)
		stopped = append(stopped, d)
	}
	s.r.Redeploys = stopped
}

// awaitWorkloads waits for the pods of the stopped workloads. It does not fight a client that has started one again.
func (s *step) awaitWorkloads() {
	for _, d := range s.r.Redeploys {
		w, exists := s.workload(d)
		if !exists || ptr.Deref(*w.replicas, 1) != 0 {
			continue
		}
		for _, pod := range w.pods(s.view) {
			s.waiting = terminating(pod)
		}
	}
}

// startWorkloads scales up the stopped workloads that are due, and forgets those that a client has started or deleted.
func (s *step) startWorkloads(isDue func(redeploy, workload) bool) {
	s.r.Redeploys = slices.DeleteFunc(s.r.Redeploys, func(d redeploy) bool {
		w, exists := s.workload(d)
		isStopped := exists && d.Replicas > 0 && ptr.Deref(*w.replicas, 1) == 0
		if isStopped && !isDue(d, w) {
			return false
		}
		if isStopped {
			s.scale(d, w, d.Replicas)
		}
		s.changed = true
		return true
	})
}

// awaitDeployment reports a failure if it has to start a workload's present version, which may migrate the restored data.
func (s *step) awaitDeployment() {
	s.startWorkloads(func(d redeploy, w workload) bool { return application.Fingerprint(w.template) != d.Fingerprint })
	if len(s.r.Redeploys) > 0 && s.now.After(s.r.Ended.Add(deploymentTimeout)) {
		s.fail("the earlier revision was not deployed in time, so the workloads have started with their present version")
		return
	}
	s.endUnlessStopped()
}

// endUnlessStopped ends a replacement whose data is restored, or shows that its workloads wait.
func (s *step) endUnlessStopped() {
	if len(s.r.Redeploys) == 0 {
		s.end()
		return
	}
	s.waiting = "The data is restored. The stopped workloads start when they have their earlier version."
	s.inform(localvolume.Restoring{Waiting: s.waiting + " If `muster restore` was interrupted, repeat it."})
}
