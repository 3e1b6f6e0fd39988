package diagnosis

import (
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/gitstatus"
	"github.com/musterhq/muster/internal/text/clip"
)

// maxHeldNames limits the held objects that a problem names.
const maxHeldNames = gitstatus.OutlinedHeld

// gitStatuses has the parsed status of each ConfigMap. A Source returns the same pointer for an unchanged object.
type gitStatuses map[*corev1.ConfigMap]*gitStatus

// gitStatus is what the rules need of a source's status. Its Targets are nil.
type gitStatus struct {
	gitstatus.Status
	// troubled has the targets that may have a problem, ordered by path.
	troubled []gitTarget
}

type gitTarget struct {
	gitstatus.Target
	path string
}

// parseGitStatus limits what it keeps, because the users of a namespace can write anything into the ConfigMap.
func parseGitStatus(configMap *corev1.ConfigMap) *gitStatus {
	status := &gitStatus{Status: gitstatus.OutlineOf(configMap)}
	for _, path := range slices.Sorted(maps.Keys(status.Targets)) {
		t := status.Targets[path]
		if t.Failure == nil && t.HeldCount <= 0 && t.State != gitstatus.Vanished {
			continue
		}
		t.Warnings = nil
		status.troubled = append(status.troubled, gitTarget{t, clip.Ellipsis(path, gitstatus.MaxPathLength)})
		if len(status.troubled) == 2*gitstatus.MaxTargets { // All targets may have vanished, and as many be new.
			break
		}
	}
	status.Targets = nil
	return status
}

// name returns the target for a sentence.
func (t gitTarget) name() string {
	if t.path == "." {
		return "the root directory"
	}
	return t.path
}

// commit returns the target's commit for a sentence.
func (t gitTarget) commit() string {
	if t.Commit == "" {
		return "the latest commit"
	}
	return "commit " + gitstatus.ShortCommit(t.Commit)
}
