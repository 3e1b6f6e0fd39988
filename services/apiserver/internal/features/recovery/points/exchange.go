package points

import (
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/volumebinding"
	trashv1 "github.com/musterhq/muster/proto/muster/trash/v1"
	"github.com/musterhq/muster/services/apiserver/internal/features/recovery/stored"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// failureLifetime is for how long a failed replacement is reported. A copy that remains extends that.
const failureLifetime = time.Hour

// exchange keeps new pods off the volumes. A PVC whose node does not exchange the directories gets the other volume now.
func (s *step) exchange() {
	s.r.Exchanged = true
	s.changed = true
	for _, p := range s.pairs {
		if p.Directory == "" {
			s.rebind(p)
		}
		if s.r.ID != "" {
			metav1.SetMetaDataAnnotation(&p.volume.ObjectMeta, localvolume.AnnotationHeld, s.r.ID)
			s.write(volumes, p.volume)
		}
	}
	s.stopWorkloads()
}

// rebind gives the target the staged volume, and the copy the target's volume.
func (s *step) rebind(p *pair) {
	restored, former := p.staged, p.volume
	if former == nil {
		s.removed = append(s.removed, p.copied)
	} else {
		inheritSettings(restored, former)
		leaveGroup(former)
		p.copied, p.staged = s.bind(p.copied, former)
	}
	restored.Spec.StorageClassName = volumebinding.ClaimClass(p.target)
	restored.Spec.AccessModes = p.target.Spec.AccessModes
	p.target, p.volume = s.bind(p.target, restored)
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

func (s *step) bind(c *claim, pv *corev1.PersistentVolume) (*claim, *corev1.PersistentVolume) {
	c.Status = corev1.PersistentVolumeClaimStatus{} // It describes the other volume.
	delete(c.Annotations, volumebinding.AnnotationSelectedNode)
	c, pv = volumebinding.Bind(c, pv)
	pv.Spec.ClaimRef.ResourceVersion = stored.Revision(s.view, claims, c) // By this, the namespace owns the data in the trash.
	if volumebinding.Size(pv.Spec.Capacity) > volumebinding.Size(c.Spec.Resources.Requests) {
		c.Status.AllocatedResources = pv.Spec.Capacity // Quotas count this.
	}
	s.write(claims, c)
	s.write(volumes, pv)
	return c, pv
}

// finish stops the pods that may use the former data. Once all are gone, the nodes exchange the directories.
func (s *step) finish() {
	s.awaitWorkloads()
	for _, p := range s.pairs {
		s.stopPods(p.target)
	}
	if s.waiting != "" {
		return
	}
	for _, p := range s.pairs {
		if p.awaitsSwap() {
			s.callNode(p)
			return
		}
	}
	s.releases = true
}

func (s *step) stopPods(target *claim) {
	for _, pod := range running(s.view, target) {
		e, _ := s.view.Get(state.Key{Resource: pods, Namespace: pod.Namespace, Name: pod.Name})
		if e.CreateRevision > s.r.Cutoff {
			continue
		}
		s.waiting = terminating(pod)
		if err := checkRestartable(s.view, pod); err != nil {
			s.waiting = "The restore waits, because " + err.Error() + "."
		} else if pod.DeletionTimestamp == nil {
			s.stop = append(s.stop, pod)
		}
	}
}

func terminating(pod *corev1.Pod) string {
	return "Pod " + pod.Name + " is terminating on node " + pod.Spec.NodeName + "."
}

// release lets the pods start, and sends the replaced data to the trash as one moment. keeps reports whether the trash would
// keep a volume's data.
func (s *step) release(keeps func(*corev1.PersistentVolume) bool) {
	s.releaseVolumes()
	moment := s.formerMoment()
	for _, p := range s.pairs {
		if isDeleted(p.copied) || p.staged == nil || len(users(s.view, p.copied)) > 0 {
			continue
		}
		if p.Swapped && p.volume != nil {
			inheritSettings(p.staged, p.volume)
		}
		if s.r.ID != "" {
			localvolume.SetMoment(p.staged, moment)
			s.write(volumes, p.staged)
		}
		if !p.KeepFormer && isRemovable(p.copied) && goesToTrash(p.staged) && keeps(p.staged) {
			s.trash(p)
		} else if !canKeep(s.view, p.staged) { // The data may return, but its backups would fail until then.
			metav1.SetMetaDataAnnotation(&p.staged.ObjectMeta, localvolume.AnnotationBackup, "false")
			s.write(volumes, p.staged)
		}
	}
	s.endUnlessStopped()
}

func (s *step) trash(p *pair) {
	p.staged.Spec.ClaimRef.Name = p.Claim.Name // The trash lists the data under this name. The UID is still the copy's.
	s.write(volumes, p.staged)
	s.removed = append(s.removed, p.copied)
}

func isRemovable(c *claim) bool {
	return !slices.ContainsFunc(c.Finalizers, func(f string) bool { return f != volumebinding.ClaimProtection })
}

func (s *step) releaseVolumes() {
	s.changed = true
	if s.r.ID != "" {
		s.r.Ended = s.now
	}
	for pv := range stored.List[corev1.PersistentVolume](s.view, volumes, "") { // A held volume may have lost its PVC.
		if s.r.ID != "" && pv.Annotations[localvolume.AnnotationHeld] == s.r.ID {
			delete(pv.Annotations, localvolume.AnnotationHeld)
			s.write(volumes, pv)
		}
	}
}

// formerMoment describes the data that the copies have after the exchange.
func (s *step) formerMoment() *trashv1.Moment {
	was := s.r.Former
	m := &trashv1.Moment{Id: s.r.ID, Description: "Before a restore", Application: was.Application, Revision: was.Revision, Change: was.Change}
	if s.r.Repeats {
		m.Id = idOf(s.r.ID + s.r.Deadline.String())
		m.Description = "Before a repeated restore"
		m.Revision = 0 // The newest revision has not written this data.
	}
	if m.GetRevision() != 0 {
		m.RevisionTime = timestamppb.New(was.RevisionTime)
	}
	for _, p := range s.pairs {
		if canKeep(s.view, p.staged) {
			m.Claims = append(m.Claims, p.Claim.Name)
		}
	}
	return m
}

// fail ends the replacement early, and lets all pods start.
func (s *step) fail(why string) {
	s.r.Failure = strings.TrimRight(why, ". ")
	s.releaseVolumes()
	s.startWorkloads(func(redeploy, workload) bool { return true })
	for _, p := range s.pairs {
		if p.Disposable && !s.r.Exchanged {
			s.dispose(p)
		}
	}
	s.inform(localvolume.Restoring{Failure: s.describeFailure()})
}

// dispose deletes a copy that has only the restore point's data.
func (s *step) dispose(p *pair) {
	if isDeleted(p.copied) || !isRemovable(p.copied) || len(users(s.view, p.copied)) > 0 {
		return
	}
	s.removed = append(s.removed, p.copied)
	p.copied = nil
	if p.staged != nil {
		p.staged.Spec.PersistentVolumeReclaimPolicy = corev1.PersistentVolumeReclaimDelete
		metav1.SetMetaDataAnnotation(&p.staged.ObjectMeta, localvolume.AnnotationTrashDays, "0")
		s.write(volumes, p.staged)
	}
}

func (s *step) describeFailure() string {
	text := "The data was not replaced, because " + strings.TrimRight(s.r.Failure, ". ") + "."
	if s.r.Exchanged {
		text = "The restore has ended early, because " + s.r.Failure + ". Some PVCs may have the restored data: repeat the restore."
	}
	for _, p := range s.pairs {
		if !isDeleted(p.copied) {
			text += " PVC " + p.Copy.Name + " remains."
		}
	}
	return text
}

// expire forgets a failure.
func (s *step) expire() {
	deadline := s.r.Deadline.Add(copyTimeout)
	if !slices.ContainsFunc(s.pairs, func(p *pair) bool { return !isDeleted(p.copied) }) {
		deadline = s.r.Ended.Add(failureLifetime)
	}
	if s.now.After(deadline) {
		s.end()
	}
}
