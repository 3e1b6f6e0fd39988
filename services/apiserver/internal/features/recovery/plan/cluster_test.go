package plan_test

import (
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/yaml"

	"github.com/musterhq/muster/internal/model/objectdiff"
	"github.com/musterhq/muster/services/apiserver/internal/features/recovery/plan"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
)

var apiVersions = map[string]string{
	"Deployment": "apps/v1", "StatefulSet": "apps/v1", "DaemonSet": "apps/v1", "ReplicaSet": "apps/v1", "Job": "batch/v1", "CronJob": "batch/v1",
	"HorizontalPodAutoscaler": "autoscaling/v2", "CustomResourceDefinition": "apiextensions.k8s.io/v1", "Database": "example.com/v1",
	"ControllerRevision": "apps/v1", "VolumeSnapshot": "snapshot.storage.k8s.io/v1",
	"Role": "rbac.authorization.k8s.io/v1", "RoleBinding": "rbac.authorization.k8s.io/v1",
}

// object builds "Kind/name" in the namespace shop. Its UID is its name, unless the fields set another.
func object(ref string, fields ...string) *plan.Object {
	kind, name, _ := strings.Cut(ref, "/")
	version, namespace := apiVersions[kind], "shop"
	if version == "" {
		version = "v1"
	}
	if kind == "Namespace" || kind == "PersistentVolume" || kind == "CustomResourceDefinition" {
		namespace = ""
	}
	encoded, err := yaml.YAMLToJSON(fmt.Appendf(nil, "{apiVersion: %s, kind: %s, %s}", version, kind, strings.Join(fields, ", ")))
	o := &plan.Object{}
	if err = errors.Join(err, o.UnmarshalJSON(encoded)); err != nil {
		panic(err)
	}
	o.SetName(name)
	o.SetNamespace(namespace)
	if o.GetUID() == "" {
		o.Object["metadata"].(map[string]any)["uid"] = name
	}
	return o
}

func ownedBy(ref string) string {
	kind, name, _ := strings.Cut(ref, "/")
	return fmt.Sprintf("metadata: {ownerReferences: [{kind: %s, name: %s, uid: %[2]s, controller: true}]}", kind, name)
}

func terminating(o *plan.Object) *plan.Object {
	o = o.DeepCopy()
	o.SetDeletionTimestamp(&metav1.Time{Time: changeTime})
	return o
}

var changeTime = time.Date(2026, 1, 31, 8, 0, 0, 0, time.UTC)

// world is a cluster with a history, whose first change is the one to undo.
type world struct {
	history   []plan.Delta // one change each, with IDs from 1
	live      []*plan.Object
	taken     []string
	nodesDown bool
	forbidden string // a kind, "status" or "autoscalers"
}

// deletedNamespace returns the history of the deletion of shop with its contents.
func deletedNamespace(contents ...*plan.Object) []plan.Delta {
	return deletedWith(object("Namespace/shop"), contents...)
}

func deletedWith(container *plan.Object, contents ...*plan.Object) []plan.Delta {
	history := []plan.Delta{{Before: container, After: terminating(container)}}
	for _, o := range contents {
		history = append(history, plan.Delta{Before: o})
	}
	return append(history, plan.Delta{Before: terminating(container)})
}

func (w world) change(i int) plan.Change {
	return plan.Change{ID: uint64(i + 1), Time: changeTime, User: "ann", Objects: w.history[i : i+1]}
}

func (w world) Get(key plan.Key, _ string) (*plan.Object, error) {
	if key.Kind == w.forbidden {
		return nil, apierrors.NewForbidden(schema.GroupResource{}, key.Name, errors.New("denied"))
	}
	for _, o := range w.live {
		if plan.KeyOf(o) == key {
			return o, nil
		}
	}
	return nil, nil
}

func (w world) Workloads(string) ([]*plan.Object, error) { return w.live, nil }

func (w world) Autoscalers(string) ([]*plan.Object, error) {
	if w.forbidden == "autoscalers" {
		return nil, apierrors.NewForbidden(schema.GroupResource{}, "", errors.New("denied"))
	}
	return slices.DeleteFunc(slices.Clone(w.live), func(o *plan.Object) bool { return o.GetKind() != "HorizontalPodAutoscaler" }), nil
}

func (w world) Bindings(string) ([]*plan.Object, error) { return w.live, nil }

func (w world) MayPatchStatus(plan.Key) bool { return w.forbidden != "status" }

func (w world) NodeOf(*corev1.PersistentVolume) (exists, ready bool) { return true, !w.nodesDown }

func (w world) Taken(c registry.Claim) bool { return slices.Contains(w.taken, c.Value) }

func (w world) Later(q plan.Query) iter.Seq2[plan.Change, error] {
	return func(yield func(plan.Change, error) bool) {
		for i := len(w.history) - 1; i > 0; i-- {
			d, c := w.history[i], w.change(i)
			key := d.Key()
			matches := (q.Kind == "" || q.Kind == key.Kind) && (q.Namespace == "" || q.Namespace == key.Namespace) && (q.Name == "" || q.Name == key.Name)
			if matches && (!q.Deletions || (d.Deletes() && !d.Terminating())) && (q.BeforeID == 0 || c.ID < q.BeforeID) && !yield(c, nil) {
				return
			}
		}
	}
}

// describe plans the undo, and returns one line for each step and note, or the error.
func (w world) describe(t *testing.T, r plan.Request) string {
	t.Helper()
	r.Change, r.Now = w.change(0), changeTime.Add(time.Hour)
	return w.format(plan.New(r, w))
}

func (w world) format(p plan.Plan, err error) string {
	if err != nil {
		return "error: " + err.Error()
	}
	var lines []string
	for _, s := range p.Steps {
		line := []string{"delete", "create", "update"}[s.Action] + " " + plan.KeyOf(s.Object()).String()
		if s.Action == plan.Update {
			line += " " + objectdiff.Summary(s.Before.Object, s.After.Object)
		}
		// A creation shows how the object differs from the deleted one.
		for _, d := range w.history {
			if s.Action == plan.Create && d.Before != nil && d.Key() == plan.KeyOf(s.After) {
				line = strings.TrimSpace(line + " " + objectdiff.Summary(d.Before.Object, s.After.Object))
				break
			}
		}
		if s.Data != nil {
			line += " from " + s.Data.Snapshot
		}
		lines = append(lines, line)
	}
	for _, n := range p.Notes {
		lines = append(lines, fmt.Sprintf("note %s: %s", n.Key, n.Message))
	}
	return strings.Join(lines, "\n")
}

// check compares the lines. A wanted line that ends in "…" is a prefix.
func check(t *testing.T, got string, want ...string) {
	t.Helper()
	if !slices.EqualFunc(strings.Split(got, "\n"), want, func(got, want string) bool {
		prefix, cut := strings.CutSuffix(want, "…")
		return got == want || (cut && strings.HasPrefix(got, prefix))
	}) {
		t.Errorf("got\n%s\nwant\n%s", got, strings.Join(want, "\n"))
	}
}
