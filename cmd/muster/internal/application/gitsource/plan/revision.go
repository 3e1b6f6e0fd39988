package plan

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/musterhq/muster/internal/model/gitstatus"
)

// maxVanished bounds the status. The oldest vanished targets are forgotten, and keep running.
const maxVanished = 500

// adopt makes a revision the desired state. Deployments of unchanged targets continue.
func (s *Source) adopt(revision *Revision, now time.Time) {
	s.revision = revision
	s.status.Commit = revision.Commit
	inUse := map[Location]bool{}
	for path, rendered := range revision.Targets {
		s.update(path, rendered, now)
		inUse[rendered.Location] = true
	}
	var vanished []string
	for path, t := range s.targets {
		_, exists := revision.Targets[path]
		if !exists && t.State != gitstatus.Vanished {
			t.reset(gitstatus.Vanished, now)
			t.Commit = revision.Commit.ID
		}
		if !exists || t.Unpruned {
			t.reschedule(now)
		}
		if exists {
			continue
		}
		if inUse[locationOf(t.Target)] {
			t.setLocation(Location{})
		} else {
			vanished = append(vanished, path)
		}
	}
	slices.SortFunc(vanished, func(a, b string) int {
		return cmp.Or(s.targets[b].Since.Compare(s.targets[a].Since), cmp.Compare(a, b))
	})
	for _, path := range vanished[min(len(vanished), maxVanished):] {
		s.targets[path].setLocation(Location{})
	}
}

// update compares a target with its last content, whatever became of that. A revert is therefore always applied.
func (s *Source) update(path string, rendered Rendered, now time.Time) {
	t := s.ensure(path)
	t.followsImages = rendered.FollowsImages
	if rendered.Failure != nil {
		s.updateBroken(t, rendered, now)
		return
	}
	if t.Digest == rendered.Digest && locationOf(t.Target) == rendered.Location {
		return
	}
	t.reset(gitstatus.Pending, now)
	t.Commit = s.status.Commit.ID
	s.relocate(path, t, rendered.Location, now)
	t.Kind = rendered.Kind
	t.Digest = rendered.Digest
	if slices.Contains(t.Rejected, t.Digest) {
		t.State = gitstatus.RolledBack
		t.Failure = &gitstatus.Failure{
			Cause:   gitstatus.CauseRolledBack,
			Message: "the same content was rolled back before: push a fix, or try again with `muster git sync --force`",
			Since:   stamp(now),
			Parts:   gitstatus.Parts{Explanation: "the same content was rolled back before"},
		}
	}
}

func (s *Source) updateBroken(t *target, rendered Rendered, now time.Time) {
	if t.State == gitstatus.Failed && t.Digest == "" && t.Failure != nil && t.Failure.Message == rendered.Failure.Message {
		return
	}
	failure := continued(t.Failure, rendered.Failure, now)
	t.reset(gitstatus.Failed, now)
	t.Commit = s.status.Commit.ID
	t.Kind = cmp.Or(t.Kind, rendered.Kind)
	t.Failure = failure
}

// relocate reports the objects that a target leaves behind, such as a renamed Compose project, as a vanished target.
func (s *Source) relocate(path string, t *target, to Location, now time.Time) {
	from := locationOf(t.Target)
	if from != to && from != (Location{}) {
		left := s.ensure(fmt.Sprintf("%s (%s)", path, from))
		left.Target = t.Target
		left.reset(gitstatus.Vanished, now)
	}
	t.setLocation(to)
}

func (s *Source) ensure(path string) *target {
	if s.targets[path] == nil {
		s.targets[path] = &target{}
	}
	return s.targets[path]
}
