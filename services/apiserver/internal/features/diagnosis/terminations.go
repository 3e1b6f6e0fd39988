package diagnosis

import (
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/advice"
	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/internal/model/volumebinding"
	viewv1 "github.com/musterhq/muster/proto/muster/view/v1"
)

// terminationRules finds deletions that are stuck.
type terminationRules struct{ *scan }

// run reports the objects other than pods whose deletion does not finish.
func (s *terminationRules) run() {
	for _, k := range []kind{deployments, statefulSets, daemonSets, jobs, cronJobs, services, ingresses, claims, volumes} {
		if k == volumes && s.namespace != "" {
			continue
		}
		for item := range s.source.Items(k.resource, s.namespace) {
			if item.Summary().Health != viewv1.Health_HEALTH_PROGRESSING {
				continue
			}
			if obj := item.Object(); obj != nil && s.stuck(obj) && s.blamed[k.of(obj)] == nil {
				s.stuckObject(k, obj)
			}
		}
	}
	inside := map[string]*problem{}
	for _, p := range s.found {
		if first := inside[p.subject.namespace]; p.cause == finding.StuckTerminating && (first == nil || p.id < first.id) {
			inside[p.subject.namespace] = p
		}
	}
	for ns := range each[corev1.Namespace](s.scan, namespaces, "", healthy) {
		if !s.stuck(ns) || (s.namespace != "" && ns.Name != s.namespace) {
			continue
		}
		if p := inside[ns.Name]; p != nil {
			s.blame(p, namespaces.of(ns))
			continue
		}
		p := finalizing(namespaces, ns)
		var reasons []string
		for _, c := range ns.Status.Conditions {
			if c.Status == corev1.ConditionTrue {
				reasons = append(reasons, sentence(c.Message))
			}
		}
		if len(reasons) > 0 {
			p.explanation, p.next = strings.Join(reasons, " "), "Check the controllers that own the remaining objects and their finalizers."
		}
		s.report(p)
	}
}

func (s *terminationRules) stuck(obj metav1.Object) bool {
	return obj.GetDeletionTimestamp() != nil && s.past(obj.GetDeletionTimestamp().Time, longGrace)
}

func (s *terminationRules) stuckObject(k kind, obj metav1.Object) {
	p := finalizing(k, obj)
	if slices.Contains(obj.GetFinalizers(), volumebinding.ClaimProtection) {
		p.explanation = "The PersistentVolumeClaim was deleted, but a pod or a clone still uses it."
		p.next = "Check the events and \"Used By\" in the description. " +
			"To keep the data, set the PersistentVolume's reclaim policy to Retain first."
	} else if volume := as[corev1.PersistentVolume](obj); volume != nil && volume.Status.Phase == corev1.VolumeBound && volume.Spec.ClaimRef != nil {
		if cause := s.blamed[ref{claims, volume.Spec.ClaimRef.Namespace, volume.Spec.ClaimRef.Name}]; cause != nil {
			s.blame(cause, p.subject)
		}
		return // The volume only waits for its deleted PVC.
	} else if volume != nil && slices.Contains(volume.Finalizers, volumebinding.LocalData) {
		p.next = "Check the agent of node " + volumebinding.LocalHost(volume) + ". To keep the data, set the reclaim policy to Retain first."
	}
	s.report(p)
}

// finalizing is the problem of a deleted object that waits for its finalizers.
func finalizing(k kind, obj metav1.Object) *problem {
	p := &problem{cause: finding.StuckTerminating, subject: k.of(obj), since: obj.GetDeletionTimestamp().Time, title: obj.GetName() + " is stuck terminating",
		explanation: fmt.Sprintf("The %s was deleted, but its deletion has not finished.", k.name), next: "Check its conditions and events.", command: k.of(obj).describe()}
	if finalizers := obj.GetFinalizers(); len(finalizers) > 0 {
		p.explanation = fmt.Sprintf("The %s was deleted, but no controller has removed its finalizer %s.", k.name, advice.Enumerate(finalizers))
		p.next = "Check the controller that owns the finalizer. Remove the finalizer yourself only if its cleanup is not needed."
	}
	return p
}
