package points

import (
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/nodestate"
	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/services/apiserver/internal/features/recovery/stored"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// step is what a replacement needs next: to stop pods, or one transaction.
type step struct {
	// waiting is a sentence that says what the replacement waits for.
	waiting string
	stop    []*corev1.Pod

	// next is the changed record, and ended deletes the record.
	next  *replacement
	ended bool
	// claims and volumes are stored, and remove is deleted.
	claims  []*claim
	volumes []*corev1.PersistentVolume
	remove  *claim
	// trashes is the volume whose data the step sends to the trash.
	trashes *corev1.PersistentVolume
}

func (r replacement) fail(why string) step {
	r.Failure = why
	return step{next: &r}
}

// decide returns the next step of a replacement.
func decide(view state.View, r replacement, now time.Time) step {
	target := r.find(view, r.Claim)
	copied := r.find(view, r.Copy)
	switch {
	case target == nil: // Stopping the pods would complete the PVC's deletion.
		return step{ended: true}
	case r.Exchanged:
		return finish(view, r, target, copied)
	case copied == nil, r.Failure != "" && now.After(r.Deadline.Add(copyTimeout)):
		return step{ended: true}
	case r.Failure != "":
		return step{}
	case now.After(r.Deadline):
		return r.fail("the data was not complete within a day")
	case awaitsPod(view, copied):
		return r.fail("PVC " + copied.Name + " could not get a volume")
	}
	pv := stored.BoundVolume(view, copied)
	if pv == nil || awaitsData(copied, pv) {
		return step{waiting: "PVC " + copied.Name + " is waiting for the data."}
	}
	if err := checkReplaceable(view, target); err != nil {
		return r.fail(err.Error())
	}
	switch {
	case volumebinding.LocalHost(pv) == "", pv.DeletionTimestamp != nil, localvolume.DataLost(pv) != "":
		return r.fail("the volume of PVC " + copied.Name + " is deleted, lost or not local")
	case len(users(view, copied)) > 0:
		return r.fail("a pod uses PVC " + copied.Name)
	}
	return place(view, r, target, copied, pv)
}

// place brings the complete volume pv to the node that suits the target's pods and their other volumes.
func place(view state.View, r replacement, target, copied *claim, pv *corev1.PersistentVolume) step {
	host := podsHost(view, target)
	problem := localvolume.PlacementOf(pv).Problem
	switch {
	case isMoving(stored.BoundVolume(view, target)):
		return step{waiting: "PVC " + target.Name + " is moving to another node."}
	case isMoving(pv):
		return step{waiting: "The data is moving to the node of PVC " + target.Name + ". " + problem}
	case host == "" && usableHost(view, copied) == "":
		return r.fail("the node of PVC " + copied.Name + " is cordoned or not ready")
	case host == "", host == volumebinding.LocalHost(pv):
		return exchange(view, r, target, copied, pv)
	case r.MovedTo == host:
		return r.fail("the data could not be moved to node " + host + ". " + problem)
	}
	r.MovedTo = host
	metav1.SetMetaDataAnnotation(&pv.ObjectMeta, localvolume.AnnotationMoveTo, host)
	return step{next: &r, volumes: []*corev1.PersistentVolume{pv}}
}

func isMoving(pv *corev1.PersistentVolume) bool {
	if pv == nil {
		return false
	}
	requested := pv.Annotations[localvolume.AnnotationMoveTo] != "" || pv.Annotations[localvolume.AnnotationPromote] != ""
	return requested || localvolume.PlacementOf(pv).Move != nil
}

// podsHost returns the usable host of a PVC, or else that of another PVC of its pods, or "".
func podsHost(view state.View, c *claim) string {
	host := usableHost(view, c)
	for _, pod := range users(view, c) {
		for _, name := range volumebinding.ClaimNames(pod) {
			other := claimOf(view, c.Namespace, name)
			if host == "" && other != nil {
				host = usableHost(view, other)
			}
		}
	}
	return host
}

// usableHost returns the hostname label of the node of a PVC's volume, or "" if no new pod can start there.
func usableHost(view state.View, c *claim) string {
	pv := stored.BoundVolume(view, c)
	if pv == nil {
		return ""
	}
	host := volumebinding.LocalHost(pv)
	node := stored.NodeOf(view, host)
	if node == nil || !nodestate.Ready(node) || node.Spec.Unschedulable {
		return ""
	}
	return host
}

// exchange gives the target the volume pv, and the copy the target's volume.
func exchange(view state.View, r replacement, target, copied *claim, pv *corev1.PersistentVolume) step {
	r.Exchanged = true
	s := step{next: &r}
	former := stored.BoundVolume(view, target)
	if former == nil {
		s.remove = copied
		s.ended = len(running(view, target)) == 0
	} else {
		inheritSettings(pv, former)
		leaveGroup(former)
		s.bind(view, copied, former)
	}
	pv.Spec.StorageClassName = volumebinding.ClaimClass(target)
	pv.Spec.AccessModes = target.Spec.AccessModes
	s.bind(view, target, pv)
	return s
}

func inheritSettings(pv, former *corev1.PersistentVolume) {
	pv.Spec.PersistentVolumeReclaimPolicy = former.Spec.PersistentVolumeReclaimPolicy
	pv.Spec.MountOptions = former.Spec.MountOptions
	for _, key := range localvolume.PolicyAnnotations() {
		delete(pv.Annotations, key)
		if value, ok := former.Annotations[key]; ok {
			metav1.SetMetaDataAnnotation(&pv.ObjectMeta, key, value)
		}
	}
}

// leaveGroup keeps a replaced volume from moving and failing over with the other volumes of its former pods.
func leaveGroup(pv *corev1.PersistentVolume) {
	if placement := localvolume.PlacementOf(pv); placement.Group != "" {
		placement.Group = ""
		localvolume.SetPlacement(pv, placement)
	}
}

func (s *step) bind(view state.View, c *claim, pv *corev1.PersistentVolume) {
	c.Status = corev1.PersistentVolumeClaimStatus{} // It describes the other volume.
	delete(c.Annotations, volumebinding.AnnotationSelectedNode)
	c, pv = volumebinding.Bind(c, pv)
	pv.Spec.ClaimRef.ResourceVersion = stored.Revision(view, claims, c) // By this, the namespace owns the data in the trash.
	if volumebinding.Size(pv.Spec.Capacity) > volumebinding.Size(c.Spec.Resources.Requests) {
		c.Status.AllocatedResources = pv.Spec.Capacity // Quotas count this.
	}
	s.claims = append(s.claims, c)
	s.volumes = append(s.volumes, pv)
}

// finish stops the pods that may have the replaced volume, and then releases that volume. copied may be nil.
func finish(view state.View, r replacement, target, copied *claim) step {
	var s step
	for _, pod := range running(view, target) {
		e, _ := view.Get(state.Key{Resource: pods, Namespace: pod.Namespace, Name: pod.Name})
		if e.CreateRevision > r.revision {
			continue
		}
		s.waiting = "Pod " + pod.Name + " is terminating on node " + pod.Spec.NodeName + "."
		if err := checkRestartable(view, pod); err != nil {
			s.waiting = "The restore waits, because " + err.Error() + "."
		} else if pod.DeletionTimestamp == nil {
			s.stop = append(s.stop, pod)
		}
	}
	if s.waiting != "" {
		return s
	}
	if copied == nil || r.KeepFormer || len(users(view, copied)) > 0 {
		return step{ended: true}
	}
	former := stored.BoundVolume(view, copied)
	held := slices.ContainsFunc(copied.Finalizers, func(f string) bool { return f != volumebinding.ClaimProtection })
	if former == nil || held || !goesToTrash(former) {
		return step{ended: true}
	}
	former.Spec.ClaimRef.Name = target.Name // The trash lists the data under this name. The UID is still the copy's.
	return step{ended: true, remove: copied, trashes: former, volumes: []*corev1.PersistentVolume{former}}
}
