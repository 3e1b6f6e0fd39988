package problems

import (
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/internal/model/volumebinding"
	viewv1 "github.com/musterhq/muster/proto/muster/view/v1"
)

func (s *scan) claims() {
	for claim := range each[corev1.PersistentVolumeClaim](s, claims, s.namespace, healthy) {
		r := claims.of(claim)
		switch {
		case claim.DeletionTimestamp != nil:
			s.deletedClaim(claim)
		case claim.Status.Phase == corev1.ClaimLost:
			s.report(&problem{cause: "VolumeLost", subject: r, health: failing, title: claim.Name + " has lost its volume",
				explanation: fmt.Sprintf("PersistentVolume %s no longer exists, or is bound to another PersistentVolumeClaim.", claim.Spec.VolumeName),
				next: "Create the PersistentVolume again, or adopt its data with `muster volume adopt`. " +
					"Replace the PersistentVolumeClaim only after you have checked for a standby, snapshots and backups.", command: r.describe()})
		case claim.Status.Phase != corev1.ClaimBound && s.past(claim.CreationTimestamp.Time, shortGrace):
			s.pendingClaim(claim)
		}
	}
}

func (s *scan) pendingClaim(claim *corev1.PersistentVolumeClaim) {
	p := &problem{cause: "VolumePending", subject: claims.of(claim), since: claim.CreationTimestamp.Time, title: claim.Name + " has no volume",
		next: "Check the StorageClass and its provisioner, or create a matching PersistentVolume.", command: claims.of(claim).describe()}
	last := s.lastEvent(claims, claim, "ProvisioningFailed", "FailedBinding", "VolumeMismatch", "WaitForFirstConsumer", "WaitForPodScheduled")
	name := ptr.Deref(claim.Spec.StorageClassName, "")
	class, missing := get[storagev1.StorageClass](s, ref{kind: storageClasses, name: name})
	if class == nil && last != nil && strings.HasSuffix(last.Message, fmt.Sprintf("storageclass.storage.k8s.io %q not found", name)) {
		missing = true
	}
	switch {
	case missing && name != "" && claim.Spec.VolumeName == "":
		p.id, p.cause, p.title = identify("MissingStorageClass", name), "MissingStorageClass", "StorageClass "+name+" is missing"
		p.explanation = fmt.Sprintf("PersistentVolumeClaim %s gets no volume, because its StorageClass %s does not exist.", claim.Name, name)
		p.next, p.command = "Create the StorageClass, or create the PersistentVolumeClaim again with another storageClassName.", "kubectl get storageclasses"
	case last != nil && (last.Type == corev1.EventTypeWarning || last.Reason == "FailedBinding"):
		p.explanation = "The PersistentVolumeClaim is pending: " + quote(last.Message)
	case class != nil && ptr.Deref(class.VolumeBindingMode, "") != storagev1.VolumeBindingWaitForFirstConsumer && s.past(p.since, longGrace):
		p.explanation = fmt.Sprintf("The provisioner %s of StorageClass %s has not created a volume. It may not be installed.", class.Provisioner, name)
	default:
		return
	}
	s.report(p)
}

// terminations reports the objects other than pods whose deletion does not finish.
func (s *scan) terminations() {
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
		if first := inside[p.subject.namespace]; p.cause == "StuckTerminating" && (first == nil || p.id < first.id) {
			inside[p.subject.namespace] = p
		}
	}
	for ns := range each[corev1.Namespace](s, namespaces, "", healthy) {
		if !s.stuck(ns) || s.namespace != "" && ns.Name != s.namespace {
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

func (s *scan) stuck(obj metav1.Object) bool {
	return obj.GetDeletionTimestamp() != nil && s.past(obj.GetDeletionTimestamp().Time, longGrace)
}

func (s *scan) stuckObject(k kind, obj metav1.Object) {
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
	p := &problem{cause: "StuckTerminating", subject: k.of(obj), since: obj.GetDeletionTimestamp().Time, title: obj.GetName() + " is stuck terminating",
		explanation: fmt.Sprintf("The %s was deleted, but its deletion has not finished.", k.name), next: "Check its conditions and events.", command: k.of(obj).describe()}
	if finalizers := obj.GetFinalizers(); len(finalizers) > 0 {
		p.explanation = fmt.Sprintf("The %s was deleted, but no controller has removed its finalizer %s.", k.name, enumerate(finalizers))
		p.next = "Check the controller that owns the finalizer. Remove the finalizer yourself only if its cleanup is not needed."
	}
	return p
}
