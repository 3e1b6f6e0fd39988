package autobackup

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/musterhq/muster/internal/model/message/backuptext"
	"github.com/musterhq/muster/internal/process/wait"
)

const (
	// firstAfter delays a new destination's first backup, because a new cluster has nothing to lose.
	firstAfter = 10 * time.Minute
	// retryAfter is the backoff after a failure. It doubles with each further failure.
	retryAfter = 5 * time.Minute
	// yieldFor is the extra delay of the server that failed, so that another server tries first.
	yieldFor = 10 * time.Second
	// overdueAfter is how late a backup may be before it is reported.
	overdueAfter = time.Hour
	// maxClockSkew is how far in the future a timestamp may be before it is attributed to a wrong clock.
	maxClockSkew = 24 * time.Hour
)

// destination is the backup status of a directory or bucket. Its methods are pure.
type destination struct {
	// Since is when a server first announced the destination.
	Since time.Time `json:"since"`
	// Began and By are the start time and server of the last attempt. Open is set until it ends, and Served
	// is the last request before it.
	Began  time.Time `json:"began,omitzero"`
	By     string    `json:"by,omitempty"`
	Open   bool      `json:"open,omitempty"`
	Served uint64    `json:"served,omitempty"`
	// Failures counts the attempts since the last success. An attempt counts from its start, so one that
	// crashes its server is not retried immediately.
	Failures int `json:"failures,omitempty"`
	// Error is why the last backup failed, and PruneError why pruning failed.
	Error      string `json:"error,omitempty"`
	PruneError string `json:"pruneError,omitempty"`
	// VolumeError is why volumes are missing from the last backup. It is not a failure of the attempt, because
	// retries would displace older backups.
	VolumeError string `json:"volumeError,omitempty"`
	// Unverified is set if VolumeError only says that stored data could not be verified.
	Unverified bool `json:"unverified,omitempty"`
	// Files are the stored backups, newest first.
	Files []file `json:"files,omitempty"`
	// Mount is the mount point of a directory's file system.
	Mount string `json:"mount,omitempty"`
	// Tested is the time of the last backup that passed a test restore.
	Tested time.Time `json:"proven,omitzero"`
	// ByAge is set by each attempt. It applies unless a server sets a number.
	ByAge bool `json:"byAge,omitempty"`
	// Twin is the time of the newest backup by another cluster with the same ID.
	Twin time.Time `json:"twin,omitzero"`

	// requested is set during an attempt that serves a request.
	requested bool
}

// file is a backup.
type file struct {
	Name  string    `json:"name"`
	Taken time.Time `json:"taken"`
	Size  int64     `json:"size"`
	// SHA256 of the written file, in hex. It is unknown for files found by listing.
	SHA256     string    `json:"sha256,omitempty"`
	Tried      time.Time `json:"tried,omitzero"`
	TrialError string    `json:"trialError,omitempty"`
	// Volumes is how many volume snapshots the backup names, and VolumesSize the size of their files.
	Volumes     uint32 `json:"volumes,omitempty"`
	VolumesSize int64  `json:"volumesSize,omitempty"`
	// VolumesFailed is how many volumes lack their current data, and VolumesLost how many snapshots can no longer be restored.
	// Missing is set while the destination lacks the file or its inventory. All require level.DefaultProtection.
	VolumesFailed uint32 `json:"volumesFailed,omitempty"`
	VolumesLost   uint32 `json:"volumesLost,omitempty"`
	Missing       bool   `json:"missing,omitempty"`
	// Images has the digests of the images that the backup needs, if it has no current snapshot of the built-in registry.
	// The registry keeps them while this record exists.
	Images string `json:"images,omitempty"`
	// Interim is set if the backup was taken before the volumes had finished.
	Interim bool `json:"interim,omitempty"`
	// Manual is set for a requested backup, if the destination has ByAge.
	Manual bool `json:"manual,omitempty"`
	// InventoryError is why the destination has no list of these snapshots.
	InventoryError string `json:"inventoryError,omitempty"`
}

// isStoredAs reports whether the destination's file of that size can be this backup. The status lists a file that has
// failed its test restore as such.
func (f file) isStoredAs(size int64) bool { return size == f.Size || f.TrialError != "" }

// hasInventory reports whether the backup's volumes are expected to be in the destination.
func (f file) hasInventory() bool { return f.Volumes > 0 && f.InventoryError == "" }

// task is what an attempt does.
type task int

const (
	nothing task = iota
	backUp       // including a test restore
	interim      // like backUp, while the volumes are still being backed up
	retest       // repeat the test restore: more backups do not help while files are unreadable
)

// last returns the newest backup, or the zero value.
func (p destination) last() file {
	if len(p.Files) == 0 {
		return file{}
	}
	return p.Files[0]
}

// due returns when the next backup is scheduled.
func (p destination) due(every time.Duration) time.Time {
	onlyFound := p.last().Taken.Before(p.Since) && p.Tested.IsZero() // Files that were only found do not count.
	if len(p.Files) == 0 || onlyFound {
		return p.Since.Add(min(every, firstAfter))
	}
	return p.last().Taken.Add(every)
}

// next returns a server's next task and its time.
func (p destination) next(every time.Duration, request uint64, server string, now time.Time) (task, time.Time) {
	switch {
	case request > p.Served:
		return backUp, now
	case every == 0:
		return nothing, time.Time{}
	case p.Began.Sub(now) > maxClockSkew, p.Began.IsZero() && p.Since.Sub(now) > maxClockSkew:
		return backUp, now
	case p.Failures == 0 && p.last().Taken.Sub(now) > retryAfter: // The clock stepped during the attempt.
		return backUp, now
	case p.Failures == 0 && p.last().Missing:
		return backUp, now
	case p.Failures == 0:
		return backUp, p.due(every)
	}
	retry := p.Began.Add(wait.Exponential(retryAfter, every, p.Failures-1))
	if p.By == server {
		retry = retry.Add(yieldFor)
	}
	if p.Open || p.Error != "" || p.last().Missing || !retry.Before(p.due(every)) {
		return backUp, retry
	}
	return retest, retry
}

// hasNewFailure reports whether volumes have failed in the last backup, but not in the one before.
func (p destination) hasNewFailure() bool {
	hadFailure := len(p.Files) > 1 && p.Files[1].VolumesFailed > 0
	return p.last().VolumesFailed > 0 && !hadFailure
}

// problem describes the current problem, or returns "".
func (p destination) problem(every time.Duration, running bool, now time.Time) string {
	switch {
	case p.Open && !running:
		return backuptext.Interrupted(p.By)
	case p.Error != "":
		return fmt.Sprintf("the last backup failed on server %s: %s", p.By, p.Error)
	case p.last().Missing:
		return "the last backup is no longer in the destination: find out what has deleted it, or mount the destination's disk"
	case p.last().TrialError != "":
		return "the last backup failed its test restore: " + p.last().TrialError
	case every != 0 && !running && now.Sub(p.due(every)) > overdueAfter:
		return fmt.Sprintf("a backup is overdue since %s: `muster member list` shows whether the servers are running and accept writes",
			p.due(every).UTC().Format(time.RFC3339))
	case p.Unverified:
		return "the last backup is complete, but the server failed to " + p.VolumeError
	case p.VolumeError != "":
		return "the last backup lacks current volume data: " + p.VolumeError
	case p.last().InventoryError != "":
		return "pruning of volume backups is suspended: " + p.last().InventoryError
	case p.PruneError != "":
		return "pruning old backups failed: " + p.PruneError
	}
	return ""
}

// ordered merges the listed files with their records, newest first. Files dated after the last backup predate
// a clock correction, so they sort as the oldest.
func (p destination) ordered(found []file) []file {
	last := p.last()
	out := []file{last}
	for _, f := range found {
		i := slices.IndexFunc(p.Files, func(known file) bool { return known.Name == f.Name })
		if i > 0 {
			known := p.Files[i]
			known.Missing = known.Missing && !known.isStoredAs(f.Size)
			out = append(out, known)
		} else if i < 0 {
			out = append(out, f)
		}
	}
	age := func(f file) int { return max(0, f.Taken.Compare(last.Taken)) }
	slices.SortStableFunc(out[1:], func(a, b file) int { return cmp.Or(age(a)-age(b), b.Taken.Compare(a.Taken)) })
	return out
}

// byAge reports whether a server keeps the destination's backups by age.
func (p destination) byAge(own server) bool { return p.ByAge && own.DefaultKeep }

// surplus returns the files to prune, once they are ordered. Files that failed their test restore go first, so that they
// never displace good ones. The newest file replaces an interim backup of the same interval, so that slow volumes
// do not shorten the retention.
func (p destination) surplus(own server) (old []file) {
	files := slices.Clone(p.Files)
	if len(files) > 1 && files[1].Interim && (own.Every == 0 || files[0].Taken.Sub(files[1].Taken) < own.Every) {
		old = append(old, files[1])
		files = slices.Delete(files, 1, 2)
	}
	if p.byAge(own) {
		return append(old, expiredByAge(files)...)
	}
	slices.SortStableFunc(files, func(a, b file) int { return min(len(a.TrialError), 1) - min(len(b.TrialError), 1) })
	return append(old, files[min(own.Keep, len(files)):]...)
}
