// Package diskpolicy decides which writer gives way first as a disk fills up. A floor is the free space, in bytes,
// that a writer leaves to those after it.
//
// The trash of deleted volumes gives way before all others.
//
// Pods come before optional data: volume backups, the log archive, the change history, buffered request bodies, a
// server's metrics history and copies of volumes all stop at or above the eviction threshold. The Raft log comes
// before everything: the fixed floors protect it on a disk whose eviction threshold is small or disabled.
package diskpolicy

// LargeDisk is the capacity beyond which the defaults stop growing. Kubelet's 15% would keep 150 GB of 1 TB unused.
const LargeDisk = 100 << 30

// Share returns a default percentage of a disk in bytes. Percentages that a user has set are never capped.
func Share(capacity, percent int64) int64 { return min(capacity, LargeDisk) * percent / 100 }

// Kubelet's default eviction thresholds, as the Share of the filesystem that must stay free.
const (
	DefaultNodePercent  = 10 // nodefs.available
	DefaultImagePercent = 15 // imagefs.available
)

// ImageGC returns the free space below which image garbage collection starts, and at which it stops. threshold is the
// disk's eviction threshold in bytes. These are Kubernetes' 15% and 20%, raised so that unused images cause no warning.
func ImageGC(capacity, threshold int64) (start, stop int64) {
	start = max(Share(capacity, DefaultImagePercent), WarningFloor(capacity, threshold)+Share(capacity, marginPercent))
	return start, max(start, Share(capacity, 20))
}

// WarningFloor returns the free space below which a node warns that it will soon reject pods.
func WarningFloor(capacity, threshold int64) int64 {
	return threshold + max(Share(capacity, 4), threshold/4)
}

// WarningInodeFloor is WarningFloor for inodes.
func WarningInodeFloor(inodes, threshold int64) int64 { return threshold + inodes/20 }

// The fixed floors, in the order in which a filling disk reaches them.
const (
	// changeHistoryFloor is where the change history shrinks to almost nothing.
	changeHistoryFloor = 512 << 20
	// MetricsFloor is where a metrics history deletes its files, and writes no more.
	MetricsFloor = 256 << 20
	// BackupFloor is where backups to a directory fail.
	BackupFloor = 256 << 20
	// RaftFloor is where the cluster rejects image pushes and the writes that grow its state. Stops and deletions
	// continue below it, in the space that the Raft log has preallocated.
	RaftFloor = 96 << 20
)

// Margins above the eviction threshold.
const (
	// VolumeBackupMargin adds to BackupFloor. It is left to the backup of the cluster's state, and to pruning, which
	// writes before it deletes.
	VolumeBackupMargin = 512 << 20
	// LogArchiveMargin is where the log archive stops growing.
	LogArchiveMargin = 256 << 20
	// marginPercent is for the histories, buffered request bodies and unused images.
	marginPercent = 1
)

// Threshold returns the free space below which a node evicts pods, for a filesystem with a capacity in bytes that may
// hold both the node's data and its images. nil stands for the default thresholds.
type Threshold func(capacity int64) int64

// Floor returns the threshold in bytes. A server's metrics history shrinks there, because no agent can delete it.
func (t Threshold) Floor(capacity int64) int64 {
	if t == nil {
		return Share(capacity, max(DefaultNodePercent, DefaultImagePercent))
	}
	return t(capacity)
}

// ChangeHistoryLimit returns the size that the change history may have, given its current size and the free space.
// It keeps 16 MiB when it gives way to pods, and 1 MiB when it gives way to the Raft log.
func (t Threshold) ChangeHistoryLimit(size, free, capacity int64) int64 {
	usable := size + free
	floor := t.Floor(capacity) + Share(capacity, marginPercent)
	besidePods := max(usable-floor, 16<<20)
	besideRaft := max(usable-changeHistoryFloor, 1<<20)
	return min(besidePods, besideRaft)
}

// AuditFilesKept is how many rotated audit log files never give way, so that filling a disk erases no recent evidence.
const AuditFilesKept = 10

// AuditFloor returns where an audit log without limits deletes its oldest files. The warning comes first.
func (t Threshold) AuditFloor(capacity int64) int64 {
	return max(t.Floor(capacity)+Share(capacity, marginPercent), changeHistoryFloor)
}

// RequestBufferFloor returns where an ingress proxy stops buffering request bodies. The proxy is an unprivileged pod
// that cannot read its node's configuration, so it assumes the default threshold.
func RequestBufferFloor(capacity int64) int64 {
	return Share(capacity, DefaultNodePercent+marginPercent)
}

// VolumeCopyFloor returns what a copy of a volume leaves free even without an eviction threshold, so that pods can
// write while the copy is being deleted for them. Package agent/volume/space adds the space granted to volumes.
func VolumeCopyFloor(capacity int64) int64 { return min(capacity/20, 1<<30) }

// OverrunFloor returns where a node stops the pods of a volume that grows beyond its size. It is below the eviction threshold,
// so that everything else has given way, and the node accepts no replacement of those pods.
func OverrunFloor(capacity, threshold int64) int64 {
	return min(max(threshold/2, VolumeCopyFloor(capacity), 2*RaftFloor), capacity/4)
}

// TrashFloor returns where a node deletes volumes from its trash. threshold is the disk's eviction threshold in bytes.
// The margin exceeds all other margins, except on a disk so small that this would leave no trash.
func TrashFloor(capacity, threshold int64) int64 {
	return threshold + Share(capacity, marginPercent) + min(capacity/10, 1<<30)
}

// SpareFloor returns what a new copy for the trash leaves free. It exceeds TrashFloor, so that a copy that is still being
// written is deleted before any entry.
func SpareFloor(capacity, threshold int64) int64 {
	return TrashFloor(capacity, threshold) + VolumeCopyFloor(capacity)
}

// TrashGrantFloor is the free space below which the trash gives way to a new volume in advance. With more, there is
// time to wait until the volume is written to, and most volumes never reach their size.
const TrashGrantFloor = 4 << 30

// TrashInodeFloor is TrashFloor for inodes. It is twice kubelet's default eviction threshold.
func TrashInodeFloor(inodes int64) int64 { return inodes / 10 }
