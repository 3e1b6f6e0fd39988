package advice

import (
	"cmp"

	"github.com/musterhq/muster/internal/model/application"
	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/internal/model/gitstatus"
)

// RollBackOf returns the rollback of an application's newest revision. It returns false if no earlier revision has
// succeeded, or if the newest revision is a rollback itself.
func RollBackOf(id application.ID, record *application.Record) (Action, bool) {
	previous := record.Previous()
	if previous == nil || record.Newest().Restores != 0 {
		return Action{}, false
	}
	target := Target{Resource: Manifests, Kind: "Application", Namespace: id.Namespace, Name: id.Name}
	if id.Kind == application.Compose {
		target = ComposeProject(id.Namespace, id.Name)
	}
	return Action{Kind: RollBack, Target: target, Revision: previous.Number}, true
}

// OfGit returns the cause of a Git source's failure.
func OfGit(source Target, f *gitstatus.Failure) Cause {
	c := Cause{Code: finding.GitDeployFailed, Explanation: cmp.Or(f.Parts.Explanation, f.Message)}
	if f.Cause.IsFetch() {
		c.Code = finding.GitUnreachable
	}
	edit := Action{Kind: Edit, Target: source}
	sync := Action{Kind: Sync, Target: source}
	switch f.Cause {
	case gitstatus.CauseUnreachable:
		c.Next = "Check the source's URL, the Git server, and that pods can reach the server. The runner retries automatically."
		c.Actions = []Action{edit}
	case gitstatus.CauseAccessDenied:
		c.Next = "Give the deploy key read access to the repository, or give the source a new token."
		c.Actions = []Action{edit}
	case gitstatus.CauseHostKey:
		c.Next = "Verify the server's host key with its operator, and only then pin the key in the source's settings."
		c.Actions = []Action{edit}
	case gitstatus.CauseNotFound, gitstatus.CauseNoTargets, gitstatus.CauseSettings:
		c.Next = "Correct the repository, or the source's settings."
		c.Actions = []Action{edit}
	case gitstatus.CauseRender:
		c.Next = "Push a commit that fixes the error, or correct the source's variables and settings."
		c.Actions = []Action{edit}
	case gitstatus.CauseRolledBack:
		c.Next = "Push a commit or an image that fixes the error. To try the same version again, retry the rollout and force a sync."
		c.Actions = []Action{{Kind: ForceSync, Target: source}}
	case gitstatus.CauseImages:
		c.Next = "Check the image and its registry."
	default:
		c.Next = "Push a commit that fixes the error, or create what the commit depends on. Then sync the source."
		c.Actions = []Action{sync}
	}
	switch {
	case f.Parts.Next == "":
	case f.Parts.Service == "":
		c.Next = f.Parts.Next
	case f.Cause == gitstatus.CauseDeploy:
		c.Next = f.Parts.Next + " Then push a commit, or sync the source."
	}
	return c
}

// OfGitTarget is OfGit for a target, which has a Failure.
func OfGitTarget(source Target, t gitstatus.Target) Cause {
	c := OfGit(source, t.Failure)
	namespace := cmp.Or(t.Namespace, source.Namespace)
	if t.Failure.Parts.Registry != "" && gitstatus.Reaches(source.Namespace, namespace) {
		c.Next = "Check the image's name, and add a login for the registry (imagePullSecrets). Then sync the source."
		c.Actions = append([]Action{registryLogin(namespace, t.Failure.Parts.Registry)}, c.Actions...)
	}
	return c
}
