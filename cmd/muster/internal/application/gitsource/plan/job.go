package plan

import (
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/internal/model/gitstatus"
)

// Action is the kind of a job.
type Action string

// The actions.
const (
	// Deploy applies a target, and waits until it works.
	Deploy Action = "deploy"
	// Prune deletes or holds the objects that a deployed target no longer declares.
	Prune Action = "prune"
	// UpdateImages follows the image tags of a deployed Compose target, and includes Prune.
	UpdateImages Action = "update images"
	// Inspect compares a deployed target with the cluster, for a user's request.
	Inspect Action = "inspect"
	// Survey finds what is left of a vanished target, and deletes only confirmed objects.
	Survey Action = "survey"
)

// Job is work on one target of the current revision. A target has at most one job.
type Job struct {
	Action Action
	Path   string
	Target gitstatus.Target
	// Fresh is false for a retry before which nothing has changed, so a failed Job need not run again.
	Fresh bool
	// Repair is true if a user's request lets Deploy apply again what an earlier attempt has applied.
	Repair bool
	// Confirmed are the held objects that may be deleted, and Keep those that are no longer tracked.
	Confirmed, Keep []types.UID
}

// Result is the outcome of a job. Its warnings and held objects replace those of the target.
type Result struct {
	Failure  *gitstatus.Failure
	Warnings []string
	Held     []gitstatus.Held
	// Remaining is true if the job has left objects that a later job must check.
	Remaining bool
	// NoRetry is true if a failed deployment must not be repeated just because time has passed.
	NoRetry bool
	// Drifted is true if Inspect has found that the cluster differs from the target.
	Drifted bool
	// Next is when UpdateImages is due again.
	Next time.Time
}

// Revision is a rendered commit.
type Revision struct {
	Commit  gitstatus.Commit
	Targets map[string]Rendered
	// Failure reports paths that match no target.
	Failure *gitstatus.Failure
}

// Rendered is a target of a revision. It has either a Digest or a Failure.
type Rendered struct {
	Kind    gitstatus.Kind
	Digest  string
	Failure *gitstatus.Failure
	Location
	// FollowsImages is true if the target needs UpdateImages.
	FollowsImages bool
}

// Location identifies a target's objects in the cluster: an inventory, or a Compose project.
type Location struct {
	Inventory, Namespace, Project string
}

func locationOf(t gitstatus.Target) Location {
	return Location{Inventory: t.Inventory, Namespace: t.Namespace, Project: t.Project}
}

func (l Location) String() string {
	if l.Project == "" {
		return "inventory " + l.Inventory
	}
	return "project " + l.Namespace + "/" + l.Project
}
