package revert

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	rbacv1 "k8s.io/api/rbac/v1"

	"github.com/musterhq/muster/cmd/muster/internal/application/apply"
	"github.com/musterhq/muster/cmd/muster/internal/application/policy/prune"
	"github.com/musterhq/muster/cmd/muster/internal/application/policy/rollback"
	"github.com/musterhq/muster/cmd/muster/internal/application/revision"
	"github.com/musterhq/muster/internal/model/application"
)

// dataWarnings names the workloads whose earlier image may not be able to read the present data.
func dataWarnings(id application.ID, target application.Revision, from, to revision.Content) (all []string) {
	before := workloads(from)
	for _, w := range workloads(to) {
		i := slices.IndexFunc(before, func(other prune.Object) bool { return other.String() == w.String() })
		if i >= 0 && w.Kind.Kind != "Job" && rollback.Endangers(before[i], w) {
			all = append(all, fmt.Sprintf("%s gets its earlier image, but keeps its present data: if the newer image has migrated the data, "+
				"run `muster restore %s --at revision/%d -n %s` instead", w, id.Name, target.Number, id.Namespace))
		}
	}
	return all
}

// warnings says what else a rollback does not restore, and what it overwrites.
func warnings(state revision.State, target application.Revision, to revision.Content) (all []string) {
	if tasks := apply.SkippedTasks(to); len(tasks) > 0 {
		all = append(all, "a rollback starts no task, so these keep their present version, and do not run again: "+strings.Join(tasks, ", "))
	}
	if hasRoles(to) {
		all = append(all, "a rollback changes no role, binding or Namespace that the application still has, and binds no user or group again")
	}
	if target.Outcome != application.Succeeded {
		all = append(all, fmt.Sprintf("revision %d is not known to have worked", target.Number))
	}
	if !state.IsCurrent {
		all = append(all, "an older client has deployed the application after its newest revision, and the changes above omit what that client did")
	}
	for _, difference := range state.Drift {
		all = append(all, fmt.Sprintf("%s after the newest revision, and the rollback applies it again", difference))
	}
	if owner := state.Record.Owner; owner.Client == application.Git {
		all = append(all, fmt.Sprintf("the rollback lasts until %s deploys a commit that changes the application", owner))
	}
	return all
}

func hasRoles(content revision.Content) bool {
	return slices.ContainsFunc(content.Objects, func(manifest json.RawMessage) bool {
		o, err := prune.Decode(manifest)
		return err == nil && o.Kind.Group == rbacv1.GroupName
	})
}

// redeploys returns the Deployments and StatefulSets that a rollback removes, or whose containers it changes.
func redeploys(from, to revision.Content) (names []string) {
	after := map[string]string{}
	for _, w := range workloads(to) {
		after[w.String()] = application.Fingerprint(w.Template())
	}
	for _, w := range workloads(from) {
		scales := w.Kind.Kind == "Deployment" || w.Kind.Kind == "StatefulSet"
		if scales && after[w.String()] != application.Fingerprint(w.Template()) {
			names = append(names, strings.ToLower(w.Kind.Kind)+"/"+w.GetName())
		}
	}
	return names
}

func workloads(content revision.Content) (found []prune.Object) {
	for _, manifest := range content.Objects {
		o, err := prune.Decode(manifest)
		if err == nil && o.Template() != nil {
			found = append(found, o)
		}
	}
	return found
}
