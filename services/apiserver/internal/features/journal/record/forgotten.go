package record

import (
	"fmt"
	"strconv"
	"strings"

	historyv1 "github.com/musterhq/muster/proto/muster/history/v1"

	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// forgottenTable holds the tombstones. They are part of the state, so that a server that is down learns of
// them when it returns.
const forgottenTable = "_forgotten"

// Tombstone erases an object's records from revision From up to the revision at which it is stored.
type Tombstone struct {
	// Namespace is as in a record. Kind is empty if it is unknown.
	Namespace, Resource, Kind string
	From                      uint64
	Name                      string
}

// Key returns the key of the tombstone's entry, which needs no value. Only Name may contain a slash.
func (t Tombstone) Key() state.Key {
	return state.Key{Resource: forgottenTable, Name: fmt.Sprintf("%s/%s/%s/%d/%s", t.Namespace, t.Resource, t.Kind, t.From, t.Name)}
}

func tombstoneOf(e *state.Entry) Tombstone {
	var parts [5]string
	copy(parts[:], strings.SplitN(e.Key.Name, "/", len(parts)))
	from, _ := strconv.ParseUint(parts[3], 10, 64)
	return Tombstone{Namespace: parts[0], Resource: parts[1], Kind: parts[2], From: from, Name: parts[4]}
}

// forgotten records who stored a tombstone.
func (r *Recorder) forgotten(e *state.Entry) {
	out, t := &r.record, tombstoneOf(e)
	out.Action, out.Class = historyv1.Action_ACTION_FORGET, historyv1.Class_CLASS_PEOPLE
	out.Namespace, out.Resource, out.Kind, out.Name, out.WorkloadKind, out.Workload = t.Namespace, t.Resource, t.Kind, t.Name, t.Kind, t.Name
	r.emit(out)
}

// Tombstones is an immutable index of the tombstones in a view. The zero value is empty.
type Tombstones struct {
	// Last is the revision of the last tombstone, and LastIn that of the last in each namespace.
	Last   uint64
	LastIn map[string]uint64
	// Count is the number of tombstones in each namespace.
	Count map[string]int

	mark   state.Mark
	erased map[subject][]revisions
}

// subject names an object by its resource or by its kind.
type subject struct{ namespace, resource, kind, name string }

type revisions struct{ from, before uint64 }

// At returns the tombstones of a view, which are t itself if they have not changed.
func (t *Tombstones) At(view state.View) *Tombstones {
	mark := view.Mark(forgottenTable, "")
	if mark == t.mark {
		return t
	}
	t = &Tombstones{LastIn: map[string]uint64{}, Count: map[string]int{}, mark: mark, erased: map[subject][]revisions{}}
	for e := range view.List(forgottenTable, "") {
		stone := tombstoneOf(e)
		t.Last, t.LastIn[stone.Namespace] = max(t.Last, e.ModRevision), max(t.LastIn[stone.Namespace], e.ModRevision)
		t.Count[stone.Namespace]++
		for _, s := range []subject{{stone.Namespace, stone.Resource, "", stone.Name}, {stone.Namespace, "", stone.Kind, stone.Name}} {
			t.erased[s] = append(t.erased[s], revisions{stone.From, e.ModRevision})
		}
	}
	return t
}

// Cover reports whether a tombstone erases the record's object, its workload, or the object of an Event.
func (t *Tombstones) Cover(r *historyv1.Record) bool {
	if r.Revision >= t.LastIn[r.Namespace] || r.Action == historyv1.Action_ACTION_FORGET {
		return false
	}
	subjects := []subject{{r.Namespace, r.Resource, "", r.Name}, {r.Namespace, "", r.WorkloadKind, r.Workload}}
	if r.Class == historyv1.Class_CLASS_EVENTS {
		of := involvedIn(r.After)
		subjects = append(subjects, subject{r.Namespace, "", string(of.kind), string(of.name)})
	}
	for _, s := range subjects {
		for _, erased := range t.erased[s] {
			if r.Revision >= erased.from && r.Revision < erased.before {
				return true
			}
		}
	}
	return false
}
