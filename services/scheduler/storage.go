package scheduler

import (
	"cmp"
	"slices"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"

	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/services/scheduler/core"
	"github.com/musterhq/muster/services/scheduler/core/storage"
)

// watchStorage records changes in the volume cache, and retries the pods that they may help.
func (s *Scheduler) watchStorage() {
	s.others = append(s.others,
		watch(s, func(old, now *corev1.PersistentVolumeClaim) {
			s.cache.Record(func(b *storage.Cache) { b.SetClaim(old, now) })
			claim := cmp.Or(now, old)
			s.queue.Wake(func(p *core.Pod) bool { return uses(p.Object, claim.Namespace, claim.Name) })
		}),
		watch(s, s.volumeChanged),
		watch(s, func(old, now *storagev1.StorageClass) {
			s.record(func(b *storage.Cache) { b.SetClass(old, now) }, true)
		}),
		watch(s, func(old, now *storagev1.CSIDriver) {
			s.record(func(b *storage.Cache) { b.SetDriver(old, now) }, true)
		}),
		watch(s, func(old, now *storagev1.CSIStorageCapacity) {
			s.record(func(b *storage.Cache) { b.SetCapacity(old, now) }, volumebinding.Limit(now) > volumebinding.Limit(old))
		}),
		watch(s, func(old, now *storagev1.CSINode) {
			s.cache.Record(func(b *storage.Cache) { b.SetCSINode(old, now) })
			s.wakeForVolumes(cmp.Or(now, old).Name)
		}),
		watch(s, func(old, now *storagev1.VolumeAttachment) {
			s.cache.Record(func(b *storage.Cache) { b.SetAttachment(old, now) })
			if now == nil {
				s.wakeForVolumes(old.Spec.NodeName)
			}
		}),
	)
}

func (s *Scheduler) volumeChanged(old, now *corev1.PersistentVolume) {
	s.cache.Record(func(b *storage.Cache) { b.SetVolume(old, now) })
	freed := now == nil || (old != nil && !slices.Equal(volumebinding.LocalHosts(old), volumebinding.LocalHosts(now)))
	s.queue.Wake(func(p *core.Pod) bool {
		if freed || now.Spec.ClaimRef == nil { // Capacity was freed, or a volume is available.
			return storage.HasClaims(p.Object)
		}
		return uses(p.Object, now.Spec.ClaimRef.Namespace, now.Spec.ClaimRef.Name)
	})
}

// wakeForVolumes is wake for a change that only matters to pods with volumes.
func (s *Scheduler) wakeForVolumes(node string) {
	s.queue.Wake(func(p *core.Pod) bool { return storage.HasClaims(p.Object) && s.cache.Helps(p, node) })
}

// record applies a change to the volume cache. If helps is true, it retries all pods with PVCs.
func (s *Scheduler) record(change func(*storage.Cache), helps bool) {
	s.cache.Record(change)
	if helps {
		s.queue.Wake(func(p *core.Pod) bool { return storage.HasClaims(p.Object) })
	}
}

func uses(pod *corev1.Pod, namespace, claim string) bool {
	return pod.Namespace == namespace && slices.Contains(volumebinding.ClaimNames(pod), claim)
}

// wakeClaimUsers retries the pods that share a PVC with a pod that was removed or bound the PVC.
func (s *Scheduler) wakeClaimUsers(gone *corev1.Pod) {
	for _, name := range volumebinding.ClaimNames(gone) {
		s.queue.Wake(func(p *core.Pod) bool { return uses(p.Object, gone.Namespace, name) })
	}
}
