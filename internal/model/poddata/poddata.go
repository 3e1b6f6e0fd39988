// Package poddata says where a pod keeps the data that outlives it.
package poddata

import (
	"path"
	"strings"

	corev1 "k8s.io/api/core/v1"
)

// Kind is a kind of storage.
type Kind string

// The kinds of storage that outlive a pod. Generic ephemeral volumes are deleted with their pod.
const (
	Claim    Kind = "PersistentVolumeClaim"
	HostPath Kind = "HostPath"
	NFS      Kind = "NFS"
)

// Location is storage that at least one of a pod's containers mounts.
type Location struct {
	Kind Kind
	// Volume is the name of the pod's volume.
	Volume string
	// Name is the name of the PVC, or the NFS server. It is empty for a host path.
	Name string
	// Path is the host path or the NFS export, cleaned. It is empty for a PVC.
	Path string
	// Writable is true if a container can write to the location.
	Writable bool
}

// Of returns the locations of a pod or a template, in the order of its volumes.
func Of(spec *corev1.PodSpec) []Location {
	var locations []Location
	var used map[string]bool
	for i := range spec.Volumes {
		location, ok := locate(&spec.Volumes[i])
		if !ok {
			continue
		}
		if used == nil { // Most pods have no such volume.
			used = usage(spec)
		}
		writable, mounted := used[location.Volume]
		if mounted {
			location.Writable = location.Writable && writable
			locations = append(locations, location)
		}
	}
	return locations
}

// Overlaps reports whether two locations have files in common. It assumes that PVCs are in the same namespace, and
// that host paths are on the same node.
func (l Location) Overlaps(other Location) bool {
	return l.Kind == other.Kind && l.Name == other.Name && (contains(l.Path, other.Path) || contains(other.Path, l.Path))
}

func contains(dir, file string) bool {
	return dir == file || strings.HasPrefix(file, strings.TrimSuffix(dir, "/")+"/")
}

func locate(v *corev1.Volume) (Location, bool) {
	switch {
	case v.PersistentVolumeClaim != nil:
		return Location{Kind: Claim, Volume: v.Name, Name: v.PersistentVolumeClaim.ClaimName, Writable: !v.PersistentVolumeClaim.ReadOnly}, true
	case v.HostPath != nil:
		return Location{Kind: HostPath, Volume: v.Name, Path: path.Clean(v.HostPath.Path), Writable: true}, true
	case v.NFS != nil:
		return Location{Kind: NFS, Volume: v.Name, Name: v.NFS.Server, Path: path.Clean(v.NFS.Path), Writable: !v.NFS.ReadOnly}, true
	}
	return Location{}, false
}

// usage returns an entry for each volume that a container mounts, which is true if any container mounts it for writing.
func usage(spec *corev1.PodSpec) map[string]bool {
	writable := map[string]bool{}
	for _, containers := range [][]corev1.Container{spec.InitContainers, spec.Containers} {
		for i := range containers {
			for _, d := range containers[i].VolumeDevices {
				writable[d.Name] = true
			}
			for _, m := range containers[i].VolumeMounts {
				writable[m.Name] = writable[m.Name] || !m.ReadOnly
			}
		}
	}
	return writable
}
