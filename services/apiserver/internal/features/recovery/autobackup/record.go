package autobackup

import (
	"encoding/json"
	"iter"
	"time"

	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
	"github.com/musterhq/muster/services/apiserver/backup"
	"github.com/musterhq/muster/services/apiserver/internal/cluster"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// The keys in the state. All values are JSON.
const (
	serversSpace      = "servers"
	destinationsSpace = "places"
)

var (
	keysKey  = backup.RecoveryKeysEntry()
	leaseKey = state.Key{Resource: cluster.BackupsTable, Name: "turn"}
	// requestKey is written to request backups. Its revision identifies the request.
	requestKey = state.Key{Resource: cluster.BackupsTable, Name: "request"}
)

func serverKey(name string) state.Key {
	return state.Key{Resource: cluster.BackupsTable, Namespace: serversSpace, Name: name}
}

func destinationKey(name string) state.Key {
	return state.Key{Resource: cluster.BackupsTable, Namespace: destinationsSpace, Name: name}
}

// server holds one server's backup settings.
type server struct {
	Place    string        `json:"place"`
	Location string        `json:"location"`
	Every    time.Duration `json:"every"`
	Keep     int           `json:"keep"`
	// DefaultKeep is set if the administrator has not chosen Keep.
	DefaultKeep bool `json:"defaultKeep,omitempty"`
	// Volumes is set if the server backs up volumes, and NoVolumes if it has opted out.
	Volumes   bool `json:"volumes,omitempty"`
	NoVolumes bool `json:"noVolumes,omitempty"`
	// Chosen identifies the cluster's destination that the server has last seen, and is empty if its flags apply.
	// Unapplied is why the server cannot use that destination.
	Chosen    string `json:"chosen,omitempty"`
	Unapplied string `json:"unapplied,omitempty"`
}

// usesOwnDisk reports whether the server has the default destination.
func (s server) usesOwnDisk() bool { return !s.Volumes && !s.NoVolumes }

// lease names the server that is taking a backup. It expires unless that server renews it.
type lease struct {
	Server string `json:"server"`
	Place  string `json:"place"`
	// Progress describes the running backup of volumes.
	Progress string `json:"progress,omitempty"`
	// ForUpdate is set for a backup before an update, which opens no attempt. It requires level.DefaultProtection.
	ForUpdate bool `json:"forUpdate,omitempty"`
}

// record is an entry with the revision at which it was read. Writes are conditional on that revision.
type record[T any] struct {
	key      state.Key
	revision uint64 // 0 if there is none
	value    T
}

func read[T any](view state.View, key state.Key) record[T] {
	r := record[T]{key: key}
	if e, ok := view.Get(key); ok {
		r.revision = e.ModRevision
		_ = json.Unmarshal(e.Value(), &r.value) // Only put writes it, and checksums guard it.
	}
	return r
}

// refresh updates r if the stored revision has changed, and returns r. The caller must not
// modify the result's slices.
func (r *record[T]) refresh(view state.View, key state.Key) record[T] {
	if e, ok := view.Get(key); !ok || e.ModRevision != r.revision || key != r.key {
		*r = read[T](view, key)
	}
	return *r
}

// all yields the records of a space by name.
func all[T any](view state.View, space string) iter.Seq2[string, record[T]] {
	return func(yield func(string, record[T]) bool) {
		for e := range view.List(cluster.BackupsTable, space) {
			if !yield(e.Key.Name, read[T](view, e.Key.Plain())) {
				return
			}
		}
	}
}

func (r record[T]) put() *storev1.Operation {
	o := r.operation(storev1.Action_ACTION_PUT)
	value, err := json.Marshal(r.value)
	if err != nil {
		panic("autobackup: a record cannot be encoded: " + err.Error())
	}
	o.Value = value
	return o
}

func (r record[T]) remove() *storev1.Operation { return r.operation(storev1.Action_ACTION_DELETE) }

func (r record[T]) operation(action storev1.Action) *storev1.Operation {
	o := &storev1.Operation{
		Key:          &storev1.Key{Resource: r.key.Resource, Namespace: r.key.Namespace, Name: r.key.Name},
		Action:       action,
		Precondition: storev1.Precondition_PRECONDITION_ABSENT,
	}
	if r.revision != 0 {
		o.Precondition = storev1.Precondition_PRECONDITION_REVISION
		o.Revision = r.revision
	}
	return o
}
