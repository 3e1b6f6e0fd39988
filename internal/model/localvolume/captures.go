package localvolume

import (
	"slices"

	trashv1 "github.com/musterhq/muster/proto/muster/trash/v1"
)

// MaxCaptures is how many captures from before updates are kept: of a PVC in the trash, and of an application in backups.
const MaxCaptures = 5

// Capture is data from before an update.
type Capture interface {
	GetMoment() *trashv1.Moment
}

// LeastUseful returns the index of the capture that the newest displaces, so that the attempts of one update do not displace the
// moments before other updates. That is a capture whose revision was captured again, or else the oldest capture of a failed
// revision, or else the oldest capture. captures are ordered oldest first, and are not empty.
func LeastUseful[C Capture](captures []C) int {
	earlier := captures[:len(captures)-1]
	for i, c := range earlier {
		this, next := c.GetMoment(), captures[i+1].GetMoment()
		if this.GetRevision() != 0 && this.GetRevision() == next.GetRevision() && this.GetApplication() == next.GetApplication() {
			return i
		}
	}
	return max(0, slices.IndexFunc(earlier, func(c C) bool { return c.GetMoment().GetFailed() }))
}
