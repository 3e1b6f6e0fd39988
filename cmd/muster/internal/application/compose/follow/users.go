package follow

import (
	"slices"
	"strings"
	"time"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/safeguard"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/stopped"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/verdict"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/watched"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/workload"
	"github.com/musterhq/muster/cmd/muster/internal/application/policy/observe"
	"github.com/musterhq/muster/cmd/muster/internal/application/policy/prune"
	"github.com/musterhq/muster/cmd/muster/internal/application/policy/rollback"
	"github.com/musterhq/muster/sdk"
)

// User is a deployed service that runs a tag.
type User struct {
	Service string
	// Digest is that of the workload's template, or else that of a running container.
	Digest                    string
	Works, Failed, RolledBack bool
	// Crashed is true if a container has exited or is unhealthy.
	Crashed bool
	// Reversible is true if an earlier image may run on the service's data.
	Reversible bool
	// Task is true if the service runs once, as a Job.
	Task bool
}

// Users are the services of one tag.
type Users []User

// UserOf describes a service, and returns its tag. The tag is "" if the service is stopped.
func UserOf(s watched.Snapshot, w sdk.Object, service workload.Service) (tag string, u User) {
	if stopped.Is(w) {
		return "", u
	}
	image := workload.Container(&workload.Template(w).Spec, service.Container).Image
	tag, u.Digest, _ = strings.Cut(image, "@")
	progress := workload.ProgressOf(s, w)
	if u.Digest == "" && len(progress.Current) > 0 {
		_, u.Digest, _ = strings.Cut(workload.Status(progress.Current[0], service.Container).ImageID, "@")
	}
	goal := verdict.Working
	var doubts []observe.Doubt
	u.Task = watched.KeyOf(w).Kind == "Job"
	if u.Task {
		goal = verdict.Completed
	} else if !workload.IsScheduled(w) {
		observation := safeguard.Observation{Period: rollback.Observation}
		doubts = observation.Doubts(s, w, service, time.Now())
	}
	state := verdict.Of(s, w, service, goal)
	u.Service = service.Name
	u.Works = state.Done && len(doubts) == 0
	u.RolledBack = safeguard.HasFailed(s, w)
	u.Failed = u.RolledBack || progress.Failure != ""
	hasRestarted := slices.ContainsFunc(doubts, func(d observe.Doubt) bool { return d.Exit != nil })
	u.Crashed = hasRestarted || (state.Fault != nil && state.Fault.Pod != "")
	u.Reversible = rollback.IsReversible(prune.Of(w))
	return tag, u
}

// workingDigest returns the digest with which all users work, or "".
func (users Users) workingDigest() (digest string) {
	for _, u := range users {
		if !u.Works || u.Digest != users[0].Digest {
			return ""
		}
		digest = u.Digest
	}
	return digest
}

// canLeave reports whether a digest has failed, and all its users may return to the previous digest.
func (users Users) canLeave(digest string) (failed bool) {
	for _, u := range users {
		if u.Digest != digest {
			continue
		}
		if !u.Reversible {
			return false
		}
		failed = failed || u.Failed
	}
	return failed
}
