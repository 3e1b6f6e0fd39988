// Package follow decides which digest a followed image tag is pinned to, and remembers the digests that have failed.
package follow

import (
	"slices"
	"time"
)

const (
	// maxRejected bounds the state of a tag.
	maxRejected = 100
	// retryInterval applies after a failed check, and until a digest has a verdict.
	retryInterval = 5 * time.Minute
)

// Tag is the state of one image name.
type Tag struct {
	// Service is one of the services that follow the tag. Its node resolves the tag.
	Service string `json:"service"`
	// Interval is 0 if the last commit does not follow the tag.
	Interval time.Duration `json:"interval"`
	Checked  time.Time     `json:"checked,omitzero"`
	// Failure is why the last check had no result.
	Failure string `json:"failure,omitempty"`
	// Latest is the registry's digest. Moved is true until that digest has been pinned.
	Latest string `json:"latest,omitempty"`
	Moved  bool   `json:"moved,omitempty"`
	// Pinned is the digest to deploy, and Stable the last digest that has worked.
	Pinned   string   `json:"pinned,omitempty"`
	Stable   string   `json:"stable,omitempty"`
	Rejected []string `json:"rejected,omitempty"`
	// Outrun is true if a task has started with a rejected digest, and may have migrated data that Stable's tasks would damage.
	// It is stored, because a user can delete the task.
	Outrun bool `json:"outrun,omitempty"`
}

// Due returns the time of the next check.
func (t *Tag) Due() time.Time {
	if t.Failure != "" || t.Pinned != t.Stable {
		return t.Checked.Add(min(t.Interval, retryInterval))
	}
	return t.Checked.Add(t.Interval)
}

// Record stores the result of a check.
func (t *Tag) Record(now time.Time, digest string, err error) {
	t.Checked = now
	t.Failure = ""
	switch {
	case err != nil:
		t.Failure = err.Error()
	case digest != t.Latest:
		t.Latest = digest
		t.Moved = digest != t.Pinned && !t.LatestIsRejected()
	}
}

// LatestIsRejected reports whether the tag names an image that has been rolled back.
func (t *Tag) LatestIsRejected() bool { return slices.Contains(t.Rejected, t.Latest) }

// Advance pins the digest to which the tag has moved.
func (t *Tag) Advance() {
	if t.Moved {
		t.Pinned = t.Latest
		t.Moved = false
	}
}

// Observe draws the verdict on the pinned digest from the services that use the tag.
func (t *Tag) Observe(users Users) {
	working := t.followers(users).workingDigest()
	isTrial := t.Pinned != t.Stable
	// Outside a trial, another digest stems from `up` or an undo. The next commit must not revert that.
	if working != "" && (working == t.Pinned || !isTrial) {
		t.Outrun = t.Outrun && !isTrial
		t.adopt(working)
	} else if isTrial && t.Stable != "" && users.canLeave(t.Pinned) {
		t.Rejected = append(t.Rejected, t.Pinned)
		t.Rejected = t.Rejected[max(0, len(t.Rejected)-maxRejected):]
		t.Pinned = t.Stable
	}
	if slices.ContainsFunc(users, t.isRejectedTask) {
		t.Outrun = true
	} else if slices.ContainsFunc(users, func(u User) bool { return u.Task && u.Works }) {
		t.Outrun = false
	}
}

// OmitsTasks reports whether the tag's tasks must not run with the pinned digest.
func (t *Tag) OmitsTasks() bool { return t.Outrun && t.Pinned == t.Stable }

func (t *Tag) isRejectedTask(u User) bool { return u.Task && slices.Contains(t.Rejected, u.Digest) }

// followers returns the users that must have the pinned digest. A task keeps a rejected digest until the next trial.
func (t *Tag) followers(users Users) Users {
	if t.Pinned != t.Stable {
		return users
	}
	return slices.DeleteFunc(slices.Clone(users), t.isRejectedTask)
}

func (t *Tag) adopt(digest string) {
	t.Pinned = digest
	t.Stable = digest
	t.Moved = t.Moved && t.Latest != digest
	t.Rejected = slices.DeleteFunc(t.Rejected, func(rejected string) bool { return rejected == digest })
}

// NeedsUpdate reports whether the tag has moved, or an update or its rollback is incomplete.
func (t *Tag) NeedsUpdate(users Users) bool {
	var isIncomplete, hasFailed bool
	for _, u := range users {
		if u.RolledBack && u.Digest == t.Stable { // The commit is at fault, and would discredit a new image.
			return false
		}
		if !u.Task && slices.Contains(t.Rejected, u.Digest) {
			return true
		}
		isIncomplete = isIncomplete || (t.Pinned != t.Stable && u.Digest != t.Pinned)
		hasFailed = hasFailed || (u.Failed && u.Digest == t.Pinned)
	}
	return len(users) > 0 && (t.Moved || (isIncomplete && !hasFailed))
}

// Broken returns the services that fail with a new digest that stays pinned.
func (t *Tag) Broken(users Users) (services []string) {
	for _, u := range users {
		if t.Pinned != t.Stable && u.Digest == t.Pinned && (u.Failed || u.Crashed) {
			services = append(services, u.Service)
		}
	}
	return services
}
