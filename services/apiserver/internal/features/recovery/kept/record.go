// Package kept keeps the values of the Secrets that are deleted together with an application's data, so that an undo can
// restore them. DESIGN.md has the rules.
package kept

import (
	"fmt"
	"iter"
	"strconv"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/services/apiserver/internal/cluster"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

const (
	table = cluster.KeptSecretsTable

	// window is the longest time between the deletions of a Secret and of the data to which it belongs.
	window = 10 * time.Minute
	day    = 24 * time.Hour
)

// kind says what a record stands for.
type kind string

const (
	// deleted has a deleted Secret.
	deleted kind = "deleted"
	// replaced has a Secret as it was before an undo changed its values.
	replaced kind = "replaced"
	// claim has no value. It says that a local PVC was deleted, or a workload that used the PVC.
	claim kind = "claim"
)

// record is an entry of the table. Everything but the Secret is in the key, so that only an undo reads a value.
type record struct {
	kind kind
	name string
	uid  types.UID
	// number is the revision at which a Secret was last written, or the days for which a PVC's data stays in the trash.
	number uint64
	time   time.Time

	entry *state.Entry // nil until it is stored
}

func (r record) key(namespace string) state.Key {
	return state.Key{Resource: table, Namespace: namespace, Name: fmt.Sprintf("%s/%s/%s/%d/%d", r.kind, r.name, r.uid, r.number, r.time.Unix())}
}

// recordOf returns false for a key that this version does not write.
func recordOf(e *state.Entry) (record, bool) {
	parts := strings.Split(e.Key.Name, "/")
	if len(parts) != 5 {
		return record{}, false
	}
	number, numberErr := strconv.ParseUint(parts[3], 10, 64)
	seconds, timeErr := strconv.ParseInt(parts[4], 10, 64)
	r := record{kind: kind(parts[0]), name: parts[1], uid: types.UID(parts[2]), number: number, time: time.Unix(seconds, 0), entry: e}
	return r, numberErr == nil && timeErr == nil
}

// records yields the records of a namespace whose keys have a prefix. An empty namespace is all, and needs an empty prefix.
func records(view state.View, namespace, prefix string) iter.Seq[record] {
	return func(yield func(record) bool) {
		for e := range view.ListAfter(table, namespace, state.Key{Resource: table, Namespace: namespace, Name: prefix}) {
			if !strings.HasPrefix(e.Key.Name, prefix) {
				return
			}
			if r, ok := recordOf(e); ok && !yield(r) {
				return
			}
		}
	}
}

func (r record) isNear(t time.Time) bool { return r.time.Sub(t).Abs() <= window }

// createdAt returns the revision at which a namespace was created, or false if it does not exist.
func createdAt(view state.View, namespace string) (uint64, bool) {
	e, ok := view.Get(state.Key{Resource: "namespaces", Name: namespace})
	if !ok {
		return 0, false
	}
	return e.CreateRevision, true
}
