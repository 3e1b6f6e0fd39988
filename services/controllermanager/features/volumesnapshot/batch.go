package volumesnapshot

import (
	"cmp"
	"slices"
	"time"

	snapshotv1 "github.com/kubernetes-csi/external-snapshotter/client/v8/apis/volumesnapshot/v1"

	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/internal/model/volumebinding"
)

const (
	// settleTime is how long after its creation a content waits for others to be taken with it. Timestamps are
	// rounded down to seconds, so the wait is between one and two seconds.
	settleTime = 2 * time.Second
	// maxBatch limits the snapshots of one pause. Their status is written in one transaction.
	maxBatch = 64
)

// batchOf returns the pending contents that are taken in one pause with the given content, sorted by name. If
// they are not complete yet, it returns how long to wait instead.
func (s *served) batchOf(content *snapshotv1.VolumeSnapshotContent) (batch []*snapshotv1.VolumeSnapshotContent, wait time.Duration) {
	snapshot := s.snapshotOf(content)
	switch name := content.Annotations[annotationBatch]; {
	case name != "": // An earlier attempt may have taken exactly these.
		batch = slices.DeleteFunc(s.contents.ByIndex(batchIndex, name), func(c *snapshotv1.VolumeSnapshotContent) bool { return !pending(c) })
	case time.Since(content.CreationTimestamp.Time).Abs() < settleTime: // A wrong clock may have dated it years ahead.
		return nil, min(time.Until(content.CreationTimestamp.Add(settleTime)), settleTime)
	case snapshot == nil || !unfinished(snapshot):
		batch = append(batch, content)
	default:
		for _, other := range s.companions(snapshot) {
			c, ok := s.contents.Get("", contentName(other))
			switch {
			case !ok && statusOf(other).Error == nil && time.Since(other.CreationTimestamp.Time).Abs() < time.Minute:
				return nil, conflictDelay // Its content is about to appear, unless a webhook rejects it.
			case ok && pending(c) && belongs(c, other) && c.Annotations[annotationBatch] == "":
				batch = append(batch, c)
			}
		}
	}
	if !slices.Contains(batch, content) {
		return nil, retryDelay // A cache has changed, which enqueues the content again.
	}
	slices.SortFunc(batch, func(a, b *snapshotv1.VolumeSnapshotContent) int { return cmp.Compare(a.Name, b.Name) })
	return batch, 0
}

// companions returns the unfinished snapshots of the same set whose volumes are in one group with a snapshot's
// volume, including that snapshot.
func (s *served) companions(snapshot *snapshotv1.VolumeSnapshot) (out []*snapshotv1.VolumeSnapshot) {
	for _, claim := range s.group(snapshot.Namespace, claimName(snapshot)) {
		for _, other := range s.unfinishedOf(snapshot.Namespace, claim) {
			if other.Labels[volumebinding.LabelSnapshotSet] == snapshot.Labels[volumebinding.LabelSnapshotSet] {
				out = append(out, other)
			}
		}
	}
	return out
}

// group returns a PVC and the PVCs on the same node that pods use together with it, transitively.
func (s *served) group(namespace, first string) []string {
	hostOf := func(name string) string {
		if claim, ok := s.cache.Claims.Get(namespace, name); ok {
			if volume, ok := s.cache.Volumes.Get("", claim.Spec.VolumeName); ok {
				return volumebinding.LocalHost(volume)
			}
		}
		return ""
	}
	group, host := []string{first}, hostOf(first)
	for i := 0; i < len(group); i++ {
		for _, pod := range s.cache.Users(namespace, group[i]) {
			if podstate.Terminal(pod) {
				continue
			}
			for _, name := range volumebinding.ClaimNames(pod) {
				if !slices.Contains(group, name) && hostOf(name) == host {
					group = append(group, name)
				}
			}
		}
	}
	return group
}
