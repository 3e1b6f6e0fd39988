package diagnosis

import (
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/advice"
	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/internal/model/volumebinding"
)

const (
	followRescue = "follow " + volumebinding.RescueGuide + "."
	setRetain    = "To keep the data, set the PersistentVolume's reclaim policy to Retain now, or ask an administrator to. "
)

// deletedClaim reports a deleted PVC that its pods keep. It has no grace period, because the data is lost with the
// next pod replacement.
func (s *volumeRules) deletedClaim(claim *corev1.PersistentVolumeClaim) {
	namespace, _ := get[corev1.Namespace](s.scan, ref{kind: namespaces, name: claim.Namespace})
	if claim.Status.Phase != corev1.ClaimBound || (namespace != nil && namespace.DeletionTimestamp != nil) {
		return
	}
	holders := s.holders(claim)
	if holders == "" {
		return
	}
	volume, _ := get[corev1.PersistentVolume](s.scan, ref{kind: volumes, name: claim.Spec.VolumeName})
	p := &problem{cause: finding.DeletedClaimInUse, subject: claims.of(claim), since: claim.DeletionTimestamp.Time,
		title:       claim.Name + " was deleted, but is still in use",
		explanation: fmt.Sprintf("PersistentVolumeClaim %s was deleted, and exists only because of %s. ", claim.Name, holders)}
	if !(volumebinding.Held{Claim: claim, Volume: volume}).Destroys() {
		p.explanation += fmt.Sprintf("The data is retained in PersistentVolume %s, but new pods do not get it.", volume.Name)
		p.next, p.command = "To bind the volume to a new PersistentVolumeClaim, "+followRescue, volumes.of(volume).describe()
		s.report(p)
		return
	}
	p.explanation += "A restart, a rollout or an eviction deletes the data"
	p.next = setRetain
	p.namesAdmin = true
	p.command = retain(claim.Spec.VolumeName)
	if volume == nil {
		p.explanation += ", unless the reclaim policy is Retain"
		p.next += "Until then, you can copy the data out of the pod with `kubectl cp`. "
	}
	p.explanation += "."
	p.next += "Then " + followRescue
	s.report(p)
}

// holders names the pods that hold a deleted PVC, or returns "". It omits pods that are terminating normally, because a
// client that deletes both a PVC and its pods means to discard the data.
func (s *volumeRules) holders(claim *corev1.PersistentVolumeClaim) string {
	if !s.source.MayList(pods.resource, claim.Namespace) {
		if slices.Contains(claim.Finalizers, volumebinding.ClaimProtection) && s.past(claim.DeletionTimestamp.Time, shortGrace) {
			return "the pods that use it"
		}
		return ""
	}
	if s.users == nil {
		s.users = map[string]map[string][]*corev1.Pod{}
	}
	if s.users[claim.Namespace] == nil {
		s.users[claim.Namespace] = s.podsByClaim(claim.Namespace)
	}
	var names []string
	for _, pod := range s.users[claim.Namespace][claim.Name] {
		if volumebinding.Holds(pod, claim) && (pod.DeletionTimestamp == nil || s.past(pod.DeletionTimestamp.Time, shortGrace)) {
			names = append(names, pod.Name)
		}
	}
	switch len(names) {
	case 0:
		return ""
	case 1:
		return "pod " + names[0]
	}
	return "the pods " + advice.Enumerate(names)
}

func (s *volumeRules) podsByClaim(namespace string) map[string][]*corev1.Pod {
	users := map[string][]*corev1.Pod{}
	for pod := range each[corev1.Pod](s.scan, pods, namespace) {
		for _, name := range volumebinding.ClaimNames(pod) {
			users[name] = append(users[name], pod)
		}
	}
	return users
}

// deletedVolumes reports the deleted PersistentVolumes that their PVCs keep. It runs after the rules for pods, because
// such a volume explains no failure.
func (s *volumeRules) deletedVolumes() {
	for volume := range each[corev1.PersistentVolume](s.scan, volumes, "", healthy) {
		to := volume.Spec.ClaimRef
		if volume.DeletionTimestamp == nil || volume.Status.Phase != corev1.VolumeBound || to == nil {
			continue
		}
		if s.namespace != "" && to.Namespace != s.namespace {
			continue
		}
		user := ref{claims, to.Namespace, to.Name}
		if claim, missing := get[corev1.PersistentVolumeClaim](s.scan, user); missing || (claim != nil && claim.DeletionTimestamp != nil) {
			if cause := s.blamed[user]; cause != nil {
				s.blame(cause, volumes.of(volume))
			}
			continue
		}
		p := &problem{cause: finding.DeletedVolumeInUse, subject: volumes.of(volume), since: volume.DeletionTimestamp.Time,
			title: "The volume of " + to.Name + " was deleted, but is still in use", command: volumes.of(volume).describe(),
			explanation: fmt.Sprintf("PersistentVolume %s was deleted, and exists only because PersistentVolumeClaim %s/%s is bound to it. ",
				volume.Name, to.Namespace, to.Name)}
		if volume.Spec.PersistentVolumeReclaimPolicy == corev1.PersistentVolumeReclaimDelete {
			p.explanation += "Pods can be replaced safely, but the data is deleted with the PersistentVolumeClaim."
			p.next = setRetain + "Then " + followRescue
			p.namesAdmin = true
			p.command = retain(volume.Name)
		} else {
			p.explanation += "The data is retained."
			p.next = "To create the PersistentVolume again, " + followRescue
		}
		s.report(p)
	}
}

func retain(volume string) command {
	return ref{kind: volumes, name: volume}.action(advice.Retain, "patch")
}
