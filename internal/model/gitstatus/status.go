// Package gitstatus defines the names of a Git source's objects, and the ConfigMap in which its runner reports.
package gitstatus

import (
	"time"

	"k8s.io/apimachinery/pkg/types"
)

const (
	// HeartbeatInterval is the longest time between a working runner's writes, even if its source is suspended.
	HeartbeatInterval = 5 * time.Minute
	// StaleAfter is the age of a heartbeat at which the runner counts as hung or absent.
	StaleAfter = 12 * time.Minute
	// MaxTargets limits the targets of a commit.
	MaxTargets = 1000
	// MaxPathLength limits the path of a target, in bytes.
	MaxPathLength = 200
)

// Status is the state of a source. It contains no credentials.
type Status struct {
	// Runner is the pod that may deploy, and Version is its version of Muster.
	Runner  string `json:"runner,omitempty"`
	Version string `json:"version,omitempty"`
	// Heartbeat is the time of the runner's last write.
	Heartbeat time.Time `json:"heartbeat,omitzero"`
	// Suspended is true after the runner has stopped deploying.
	Suspended bool `json:"suspended,omitempty"`
	// Commit is the last commit that the runner has read.
	Commit Commit `json:"commit,omitzero"`
	// Failure says why the runner cannot read the newest commit. Targets then describes Commit.
	Failure *Failure `json:"failure,omitempty"`
	// Reading is set while the runner clones and renders a commit.
	Reading *Reading `json:"reading,omitempty"`
	// Accepted is the last request that Targets and Failure reflect. Finished follows when no target is busy, or
	// immediately if there is a Failure or the source is suspended.
	Accepted int64 `json:"accepted,omitempty"`
	Finished int64 `json:"finished,omitempty"`
	// Forced is the last forced sync that Targets reflects.
	Forced int64 `json:"forced,omitempty"`
	// Targets are keyed by their directories, relative to the repository's root, which is ".".
	Targets map[string]Target `json:"targets,omitempty"`
}

// Commit describes a commit.
type Commit struct {
	ID      string `json:"id"`
	Subject string `json:"subject,omitempty"`
}

// Reading records work that could kill the runner, so that the next runner can report it.
type Reading struct {
	Commit string `json:"commit"`
	// Crashes counts the runners that stopped during the work.
	Crashes int `json:"crashes,omitempty"`
}

// Failure is an error of a source or of a target.
type Failure struct {
	Cause   Cause  `json:"cause"`
	Message string `json:"message,omitempty"`
	// Since is the first of the consecutive failures.
	Since time.Time `json:"since,omitzero"`
	// HostKeys has the known_hosts lines of the keys that the server offers, with CauseHostKey. They are not verified.
	HostKeys []string `json:"hostKeys,omitempty"`
	Parts    Parts    `json:"parts,omitzero"`
}

// Parts separate what a failure's Message says in one text. Each part can be empty.
type Parts struct {
	// Explanation is the cause without advice or log.
	Explanation string `json:"explanation,omitempty"`
	// Next is the next step. It names no flag of the CLI.
	Next string `json:"next,omitempty"`
	// Service is the Compose service that has failed, and Log the end of its log.
	Service string `json:"service,omitempty"`
	Log     string `json:"log,omitempty"`
	// Registry has denied a target's image, and may accept a login.
	Registry string `json:"registry,omitempty"`
}

// Summary returns the cause without advice or log, if the runner has separated them.
func (f *Failure) Summary() string {
	switch {
	case f.Parts.Explanation == "":
		return f.Message
	case f.Parts.Service == "":
		return f.Parts.Explanation
	}
	return "service " + f.Parts.Service + ": " + f.Parts.Explanation
}

// Cause classifies a failure. Readers must accept unknown causes.
type Cause string

// Causes of a source's failure.
const (
	CauseSettings     Cause = "InvalidSettings"
	CauseUnreachable  Cause = "Unreachable"
	CauseAccessDenied Cause = "AccessDenied"
	CauseHostKey      Cause = "HostKey"
	// CauseNotFound means that the repository or the ref does not exist.
	CauseNotFound Cause = "NotFound"
	// CauseNoTargets means that no directory matches the source's paths.
	CauseNoTargets Cause = "NoTargets"
)

// Causes of a target's failure. CauseLimit and CauseCrashed also apply to a source.
const (
	CauseLimit   Cause = "LimitExceeded"
	CauseCrashed Cause = "Crashed"
	CauseRender  Cause = "RenderFailed"
	// CauseConflict means that the target declares an object of another target, or of the source itself.
	CauseConflict   Cause = "Conflict"
	CauseDeploy     Cause = "DeployFailed"
	CauseRolledBack Cause = "RolledBack"
	CausePrune      Cause = "PruneFailed"
	CauseImages     Cause = "ImageUpdateFailed"
)

// IsFetch reports whether the cause lies in the access to the repository, and not in its content.
func (c Cause) IsFetch() bool {
	return c == CauseUnreachable || c == CauseAccessDenied || c == CauseHostKey || c == CauseNotFound
}

// Kind says how a target is rendered.
type Kind string

// The kinds of targets.
const (
	Compose   Kind = "Compose"
	Kustomize Kind = "Kustomize"
	Manifests Kind = "Manifests"
)

// State is the state of a target.
type State string

// The states of a target.
const (
	Pending   State = "Pending"
	Deploying State = "Deploying"
	Deployed  State = "Deployed"
	Failed    State = "Failed"
	// RolledBack means that a checked rollout failed. Only a forced sync applies the same content again.
	RolledBack State = "RolledBack"
	// Vanished means that the directory is no longer a target. Its objects keep running.
	Vanished State = "Vanished"
)

// Busy reports whether a result is still to come.
func (s State) Busy() bool { return s == Pending || s == Deploying }

// Target is the state of one directory.
type Target struct {
	Kind  Kind  `json:"kind,omitempty"`
	State State `json:"state"`
	// Since is when State or Commit last changed.
	Since time.Time `json:"since,omitzero"`
	// Commit is the commit that last changed the target.
	Commit string `json:"commit,omitempty"`
	// Failure remains during retries, so that an alert does not flap. A deployed target can have one too, from
	// pruning or from an image update.
	Failure *Failure `json:"failure,omitempty"`
	// Progress is the last progress message of a deployment.
	Progress string   `json:"progress,omitempty"`
	Warnings []string `json:"warnings,omitempty"`
	// HeldCount counts the objects that only `muster git prune` deletes. Held lists as many as fit.
	HeldCount int    `json:"heldCount,omitempty"`
	Held      []Held `json:"held,omitempty"`
	// Project and Namespace locate a Compose project. Other kinds have an Inventory in the source's namespace.
	Project   string `json:"project,omitempty"`
	Namespace string `json:"namespace,omitempty"`
	Inventory string `json:"inventory,omitempty"`

	// Digest identifies the content of Commit. It is empty if the target cannot be deployed.
	Digest string `json:"digest,omitempty"`
	// Rejected has the last digests that were rolled back.
	Rejected []string `json:"rejected,omitempty"`
	// Unpruned is true while the inventory may have objects that the target no longer declares.
	Unpruned bool `json:"unpruned,omitempty"`
	// Forced is true from a forced sync until its deployment has a result.
	Forced bool `json:"forced,omitempty"`
	// Crashes counts the runners that stopped while they deployed Digest.
	Crashes int `json:"crashes,omitempty"`
}

// Held is an object that has left the repository, and is deleted only after a confirmation.
type Held struct {
	Group     string    `json:"group,omitempty"`
	Kind      string    `json:"kind"`
	Namespace string    `json:"namespace,omitempty"`
	Name      string    `json:"name"`
	UID       types.UID `json:"uid"`
	// InUse is true if even a confirmation does not delete the object.
	InUse bool `json:"inUse,omitempty"`
	// Reason is a text for the user.
	Reason string `json:"reason,omitempty"`
}

// ShortCommit abbreviates a commit's ID.
func ShortCommit(id string) string { return id[:min(len(id), 7)] }
