package plan

import (
	"slices"

	"github.com/musterhq/muster/internal/model/gitstatus"
)

// inheritance describes the targets that another version of Muster has rendered. A digest covers the rendered objects,
// so two versions can compute different digests from the same files. That difference is no reason to deploy a target:
// its tasks would run again, and its rolled-back content would be retried.
type inheritance struct {
	// commit is the other version's last read, if no later input was waiting for that runner.
	commit string
	// read is the input that is known to be the same as that read's.
	read version
}

// Inherit declares that another version of Muster has written stored, from which the source continues. Call it before
// Configure.
func (s *Source) Inherit(stored gitstatus.Status) {
	if stored.Failure == nil && stored.Reading == nil && !stored.Suspended {
		s.inherited.commit = stored.Commit.ID
	}
}

// inheritInput takes the first input. Each command that changes the input also makes a request.
func (s *Source) inheritInput() {
	if s.inherited.commit != "" && s.input.Requests.ID <= s.status.Accepted {
		s.inherited.read = version{s.inherited.commit, s.input.Key}
	}
}

// inheritDigests gives the targets this version's digests, if the first revision has the input of the other version's.
func (s *Source) inheritDigests(revision *Revision, read version) {
	inherited := s.inherited.read
	s.inherited = inheritance{}
	if read != inherited {
		return
	}
	for path, t := range s.targets {
		digest := revision.Targets[path].Digest
		if t.Digest == "" || digest == "" {
			continue
		}
		if i := slices.Index(t.Rejected, t.Digest); i >= 0 {
			t.Rejected = slices.Clone(t.Rejected)
			t.Rejected[i] = digest
		}
		t.Digest = digest
	}
}
