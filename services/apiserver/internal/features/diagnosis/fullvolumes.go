package diagnosis

import (
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/internal/model/volumebinding"
)

// A volume is almost full below the first share of free space or inodes, and full below the second.
const (
	almostFull = 0.1
	full       = 0.01
	// ampleSpace is how much free space makes up for a small share on a disk that others fill, in bytes.
	ampleSpace = 1 << 30
)

// fullVolumes reports the mounted PVCs that run out of space or inodes.
func (s *volumeRules) fullVolumes() {
	for _, v := range s.measured().Volumes {
		p := fullVolume(v)
		if p == nil || !s.mayMeasure(v.Namespace) {
			continue
		}
		claim, _ := get[corev1.PersistentVolumeClaim](s.scan, ref{claims, v.Namespace, v.Claim})
		if claim == nil || claim.CreationTimestamp.After(v.At) || readOnly(claim) || rawDevice(claim) {
			continue
		}
		p.subject, p.command = claims.of(claim), claims.of(claim).edit()
		if v.Used >= v.Capacity/2 || v.Available >= almostFull*v.Capacity {
			s.report(p)
			continue
		}
		// Other data fills the filesystem, so a larger request would not help, and its other volumes are full too.
		if node := s.nodes.troubled[v.Node]; node != nil && node.cause == finding.NodePressure && s.source.MayList(nodes.resource, "") {
			s.blame(node, p.subject)
		} else if v.Available < ampleSpace {
			p.id = identify(finding.VolumeFull, v.Node, fmt.Sprint(v.Capacity))
			p.plural = "A disk with volumes on node " + v.Node + " is running out of space"
			p.explanation += fmt.Sprintf(" The volume itself uses %s, and shares its disk on node %s with other data.", size(v.Used), v.Node)
			p.next, p.command = "Free space on the disk, or move the volume to another node.", claims.of(claim).describe()
			s.report(p)
		}
	}
}

// readOnly reports whether no pod writes to a PVC. A prepared dataset often fills its volume exactly.
func readOnly(claim *corev1.PersistentVolumeClaim) bool {
	return slices.Equal(claim.Spec.AccessModes, []corev1.PersistentVolumeAccessMode{corev1.ReadOnlyMany})
}

// rawDevice reports whether a PVC has no filesystem, so that its free space is unknown.
func rawDevice(claim *corev1.PersistentVolumeClaim) bool {
	return claim.Spec.VolumeMode != nil && *claim.Spec.VolumeMode == corev1.PersistentVolumeBlock
}

// fullVolume returns the problem of a volume without its subject, or nil.
func fullVolume(v VolumeUsage) *problem {
	p := &problem{cause: finding.VolumeFull, title: v.Claim + " is almost full"}
	var free float64
	switch {
	case v.Capacity > 0 && v.Available < almostFull*v.Capacity:
		free = v.Available / v.Capacity
		p.explanation = fmt.Sprintf("PersistentVolumeClaim %s has %s of %s free.", v.Claim, size(v.Available), size(v.Capacity))
		p.next = "Raise the PersistentVolumeClaim's storage request, or delete files in the volume."
	case v.Inodes > 0 && v.InodesFree >= 0 && v.InodesFree < almostFull*v.Inodes: // A filesystem without a limit may report -1.
		free = v.InodesFree / v.Inodes
		p.explanation = fmt.Sprintf("The filesystem of PersistentVolumeClaim %s has %.0f of %.0f inodes free.", v.Claim, v.InodesFree, v.Inodes)
		p.next = "Delete files in the volume. Every file needs an inode, however small it is."
	default:
		return nil
	}
	if (free < full && v.Available < ampleSpace) || (v.Inodes > 0 && v.InodesFree == 0) {
		p.health, p.title = failing, v.Claim+" is full"
	}
	return p
}

// size formats a number of bytes.
func size(bytes float64) string {
	unit := 0
	units := []string{"bytes", "KiB", "MiB", "GiB", "TiB"}
	for ; bytes >= 1000 && unit < len(units)-1; unit++ {
		bytes /= 1024
	}
	return fmt.Sprintf("%.3g %s", bytes, units[unit])
}

// fullVolumeOf returns the problem of a full volume that a crashing or unready pod mounts.
func (s *podRules) fullVolumeOf(p *podGroup) *problem {
	if p.name != crashing && p.name != "NotReady" {
		return nil
	}
	for _, name := range volumebinding.ClaimNames(p.pod) {
		if cause := s.blamed[ref{claims, p.pod.Namespace, name}]; cause != nil && cause.cause == finding.VolumeFull && cause.health == failing {
			return cause
		}
	}
	return nil
}
