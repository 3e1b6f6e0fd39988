package runtime

import "path"

// The levels of kubelet's cgroup tree. Guaranteed pods are directly below Kubepods.
const (
	Kubepods   = "kubepods"
	Burstable  = "burstable"
	BestEffort = "besteffort"
)

// KubepodsCgroup returns the kubepods level below a parent cgroup, or the parent itself if it has that name.
func KubepodsCgroup(parent string) string {
	parent = path.Join("/", parent)
	if path.Base(parent) == Kubepods {
		return parent
	}
	return path.Join(parent, Kubepods)
}
