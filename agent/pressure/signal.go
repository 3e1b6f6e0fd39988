// Package pressure implements kubelet's node-pressure eviction. When the node runs low on memory, disk space,
// inodes or PIDs, it sets the Node's conditions, removes dead containers, unused images, archived logs and
// the metrics history, and then evicts pods one at a time. For a disk, it evicts only pods that use a significant part.
package pressure

import (
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/diskpolicy"
)

// Signal is an eviction signal, by its name in the settings.
type Signal string

// Kubernetes' eviction signals. nodefs holds volumes and logs, and imagefs holds images and writable layers.
// They may be the same filesystem.
const (
	Memory      Signal = "memory.available"
	NodeDisk    Signal = "nodefs.available"
	NodeInodes  Signal = "nodefs.inodesFree"
	ImageDisk   Signal = "imagefs.available"
	ImageInodes Signal = "imagefs.inodesFree"
	Processes   Signal = "pid.available"
)

// signalInfo describes a signal.
type signalInfo struct {
	signal    Signal
	condition corev1.NodeConditionType
	// resource is the name in eviction messages.
	resource corev1.ResourceName
	// defaultThreshold is kubelet's default, except for large disks and the memory of the smallest machines. Kubelet has none for PIDs.
	defaultThreshold Amount
	// what describes the resource in messages.
	what string
}

// signalTable is ordered by urgency, memory first.
var signalTable = []signalInfo{
	{Memory, corev1.NodeMemoryPressure, corev1.ResourceMemory, Amount{Number: 100 << 20, maxPercent: 25}, "memory"},
	{NodeDisk, corev1.NodeDiskPressure, corev1.ResourceEphemeralStorage, Amount{Percent: diskpolicy.DefaultNodePercent, capped: true},
		"space on the data directory's filesystem (pod volumes and logs)"},
	{ImageDisk, corev1.NodeDiskPressure, corev1.ResourceEphemeralStorage, Amount{Percent: diskpolicy.DefaultImagePercent, capped: true},
		"space on containerd's image filesystem"},
	{NodeInodes, corev1.NodeDiskPressure, "inodes", Amount{Percent: 5}, "inodes on the data directory's filesystem (pod volumes and logs)"},
	{ImageInodes, corev1.NodeDiskPressure, "inodes", Amount{Percent: 5}, "inodes on containerd's image filesystem"},
	{Processes, corev1.NodePIDPressure, "pids", Amount{Percent: 5}, "process IDs"},
}

// urgency returns the signal's index in signalTable.
func (s Signal) urgency() int {
	return slices.IndexFunc(signalTable, func(m signalInfo) bool { return m.signal == s })
}

// of looks up a signal, and returns false for an unknown one.
func of(s Signal) (signalInfo, bool) {
	if i := s.urgency(); i >= 0 {
		return signalTable[i], true
	}
	return signalInfo{}, false
}

// Resource returns the resource name in eviction messages.
func (s Signal) Resource() corev1.ResourceName {
	m, _ := of(s)
	return m.resource
}

// onDisk reports whether the signal is about a filesystem.
func (s Signal) onDisk() bool {
	m, _ := of(s)
	return m.condition == corev1.NodeDiskPressure
}

// ofImages reports whether the signal is about imagefs, and inodes whether it is about inodes.
func (s Signal) ofImages() bool { return s == ImageDisk || s == ImageInodes }
func (s Signal) inodes() bool   { return s == NodeInodes || s == ImageInodes }
