//go:build long

package random_test

import (
	"encoding/base64"
	"encoding/json"
	"strings"

	"github.com/musterhq/muster/integration/framework/harness"
)

// change is a part of the output of `muster history`.
type change struct {
	ID      uint64
	Git     struct{ Commit string }
	Objects []struct {
		Action, Kind, Name string
		Before, After      struct{ Spec struct{ Replicas int } }
	}
}

const history = "muster history -n shop -o json --limit 100000"

// runnerChanges returns the runner's changes of an object, or of all objects, newest first.
func (w *world) runnerChanges(object string) []change {
	out, _, err := w.shell.Streams(w.t.Context(), history+" --user system:serviceaccount:shop:muster-git-shop "+object)
	harness.Must(w.t, err)
	var list struct{ Changes []change }
	harness.Must(w.t, json.Unmarshal([]byte(out), &list))
	if len(list.Changes) == 0 {
		w.t.Fatal("the history has no changes by the runner")
	}
	return list.Changes
}

// checkRecords checks what the cluster has recorded of the whole sequence.
func (w *world) checkRecords() {
	changes := w.runnerChanges("")
	for _, c := range changes {
		w.checkChange(c)
	}
	w.t.Logf("%d commits, %d changes by the runner", len(w.commits), len(changes))

	encoded := base64.StdEncoding.EncodeToString([]byte(w.git.Token))
	for _, command := range []string{
		history,
		"muster git status shop -o json",
		"muster logs -n shop deployment/muster-git-shop",
		"muster support dump dump.tar.gz --data-dir none && tar -xzOf dump.tar.gz",
	} {
		out := w.shell.Must(w.t, command)
		if strings.Contains(out, w.git.Token) || strings.Contains(out, encoded) {
			w.t.Errorf("%s reveals the token", command)
		}
	}
}

func (w *world) checkChange(c change) {
	for _, o := range c.Objects {
		createsState := o.Kind == "ConfigMap" && o.Action == "create" && strings.HasPrefix(o.Name, "muster-")
		if !w.commits[c.Git.Commit] && !createsState {
			w.t.Errorf("the change names no commit: %+v", c)
		}
		if o.Name == "plain-web" && o.After.Spec.Replicas < o.Before.Spec.Replicas {
			w.t.Errorf("the runner has overridden the autoscaler: %+v", c)
		}
	}
}
