package replica

import (
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/volumebinding"
	volumev1 "github.com/musterhq/muster/proto/muster/volume/v1"
)

// localVolume is a local PersistentVolume with its decoded placement.
type localVolume struct {
	Volume
	localvolume.Placement
	pv      *corev1.PersistentVolume
	primary string
}

func decodeVolume(pv *corev1.PersistentVolume) localVolume {
	v := localVolume{pv: pv, Placement: localvolume.PlacementOf(pv), primary: volumebinding.LocalHost(pv)}
	if v.primary != "" {
		v.Volume = Volume{Handle: pv.Spec.CSI.VolumeHandle, Size: volumebinding.Size(pv.Spec.Capacity)}
	}
	return v
}

func (v localVolume) uid() string { return string(v.pv.UID) }

func (v localVolume) ref() *volumev1.ReplicaVolume {
	return &volumev1.ReplicaVolume{Name: v.pv.Name, Uid: v.uid(), Epoch: v.Epoch, Term: v.Term}
}

// targets returns the nodes that receive the volume's generations.
func (v localVolume) targets() []string {
	var hosts []string
	if v.Standby != "" {
		hosts = append(hosts, v.Standby)
	}
	if v.Move != nil && v.Move.To != v.Standby {
		hosts = append(hosts, v.Move.To)
	}
	return slices.DeleteFunc(hosts, func(host string) bool { return host == v.primary })
}

// optionalOn reports whether a node receives the volume only as its optional standby.
func (v localVolume) optionalOn(host string) bool {
	isMoveTarget := v.Move != nil && v.Move.To == host
	return v.Optional && v.Standby == host && !isMoveTarget
}

// formerIndex returns the index of a node in Former, or -1.
func (v localVolume) formerIndex(host string) int {
	return slices.IndexFunc(v.Former, func(f localvolume.Former) bool { return f.Node == host })
}

// awaitsData reports whether the volume still waits for its first data.
func (v localVolume) awaitsData() bool { return v.pv.Annotations[localvolume.AnnotationSource] != "" }

func each[T any](group []localVolume, of func(localVolume) T) []T {
	out := make([]T, len(group))
	for i, v := range group {
		out[i] = of(v)
	}
	return out
}

func handles(group []localVolume) []string {
	return each(group, func(v localVolume) string { return v.Handle })
}

func totalSize(group []localVolume) (sum int64) {
	const maxSize = 1 << 50 // The sum must not overflow.
	for _, v := range group {
		sum += min(v.Size, maxSize)
	}
	return sum
}
