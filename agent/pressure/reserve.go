package pressure

import (
	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/internal/model/diskpolicy"
)

// defaultImageDir is where containerd keeps its images by default.
const defaultImageDir = "/var/lib/containerd"

// Reserve returns how much of a resource must stay free so that the signal causes no eviction.
func (m *Monitor) Reserve(signal Signal, capacity int64) int64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	return reserveOf(m.tracker.thresholds, signal, capacity)
}

func reserveOf(thresholds []Threshold, signal Signal, capacity int64) (reserve int64) {
	for _, t := range thresholds {
		if t.Signal == signal {
			reserve = max(reserve, t.Below.Of(capacity))
		}
	}
	return reserve
}

// DiskThreshold returns the higher of the nodefs and imagefs thresholds. Invalid settings yield the defaults.
func (s Settings) DiskThreshold() diskpolicy.Threshold {
	thresholds, err := s.Thresholds()
	if err != nil {
		return nil
	}
	return func(capacity int64) int64 {
		return max(reserveOf(thresholds, NodeDisk, capacity), reserveOf(thresholds, ImageDisk, capacity))
	}
}

// DiskReserve returns how many bytes of dir's file system must stay free so that the node with this data directory
// evicts no pod. It is 0 if there is no such node, or if the node does not use that file system. It needs no running
// agent, and therefore assumes that the images may be on either of the node's file systems.
func (s Settings) DiskReserve(dataDir, dir string) int64 {
	var disk, node, images unix.Statfs_t
	thresholds, err := s.Thresholds()
	if err != nil || unix.Statfs(dir, &disk) != nil || unix.Statfs(dataDir, &node) != nil {
		return 0
	}
	// The subvolumes of one btrfs differ in their device numbers, and in the second half of their IDs.
	same := func(other *unix.Statfs_t) bool {
		return other.Type == disk.Type && other.Fsid.Val[0] == disk.Fsid.Val[0]
	}
	capacity := int64(disk.Blocks-disk.Bfree+disk.Bavail) * disk.Bsize
	switch {
	case same(&node):
		return s.DiskThreshold().Floor(capacity)
	case unix.Statfs(defaultImageDir, &images) == nil && same(&images):
		return reserveOf(thresholds, ImageDisk, capacity)
	}
	return 0
}
