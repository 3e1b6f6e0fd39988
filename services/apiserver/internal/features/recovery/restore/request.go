// Package restore brings volume data back from backups: with a whole cluster, or with one namespace or PVC of a
// running cluster. See DESIGN.md.
package restore

import (
	"encoding/json"
	"iter"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/internal/model/localvolume"
	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
	"github.com/musterhq/muster/services/apiserver/backup"
	"github.com/musterhq/muster/services/apiserver/internal/cluster"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

const (
	table = cluster.RestoresTable

	// manager is the field manager of a restore's writes.
	manager = "muster-restore"

	claims  = "persistentvolumeclaims"
	volumes = "persistentvolumes"
)

// ref identifies one instance of an object.
type ref struct {
	Namespace string    `json:"namespace,omitempty"`
	Name      string    `json:"name"`
	UID       types.UID `json:"uid"`
}

// request is an administrator's decision that a volume gets data from a backup. It names objects by UID, which
// their owners cannot choose.
type request struct {
	// Server can read the backup's destination, and performs the restore.
	Server string `json:"server"`
	// Data has no snapshot if the backup lacks the volume. The request then only looks for the data on the nodes.
	Data  backup.Volume `json:"data"`
	Claim ref           `json:"claim,omitzero"`
	// Original is the PersistentVolume that was backed up, if the cluster still has it, and Epoch was its epoch.
	// It has only a name if the volume did not exist yet, but may have been created and used since.
	Original ref   `json:"original,omitzero"`
	Epoch    int64 `json:"epoch,omitempty"`
	// Former lists the nodes that had outdated data of the original. Searched means that no other node has its data.
	Former   []string `json:"former,omitempty"`
	Searched bool     `json:"searched,omitempty"`
	// Reclaim and Policy are the original's reclaim policy and policy annotations, which a new volume inherits.
	Reclaim corev1.PersistentVolumeReclaimPolicy `json:"reclaim,omitempty"`
	Policy  map[string]string                    `json:"policy,omitempty"`
}

// newRequest returns a request for the data of a backed-up volume.
func newRequest(server string, data backup.Volume, was *corev1.PersistentVolume) request {
	r := request{Server: server, Data: data, Reclaim: was.Spec.PersistentVolumeReclaimPolicy, Policy: map[string]string{}}
	for _, name := range localvolume.PolicyAnnotations() {
		if value, ok := was.Annotations[name]; ok {
			r.Policy[name] = value
		}
	}
	return r
}

// id is the request's name in the table.
func (r request) id() string {
	if r.Claim.UID == "" {
		return string(r.Original.UID)
	}
	return string(r.Claim.UID)
}

// title names the request's volume in messages.
func (r request) title() string {
	if r.Claim.Name == "" {
		return "PersistentVolume " + r.Original.Name
	}
	return "PVC " + r.Claim.Namespace + "/" + r.Claim.Name
}

// hasBackup reports whether a backup has the volume's data.
func (r request) hasBackup() bool { return r.Data.Snapshot != "" }

// mayBeElsewhere reports whether a node other than the volume's may have the data.
func (r request) mayBeElsewhere() bool { return r.Original.Name != "" && !r.Searched }

// put stores the password separately, because unencrypted snapshots include the requests.
func (r request) put() []*storev1.Operation {
	password := r.Data.Password
	r.Data.Password = ""
	value, err := json.Marshal(r)
	if err != nil {
		panic("restore: a request cannot be encoded: " + err.Error())
	}
	operations := []*storev1.Operation{{Key: r.key(table), Action: storev1.Action_ACTION_PUT, Value: value}}
	if password != "" {
		operations = append(operations, &storev1.Operation{
			Key:    r.key(cluster.RestorePasswordsTable),
			Action: storev1.Action_ACTION_PUT,
			Value:  []byte(password),
		})
	}
	return operations
}

func (r request) key(resource string) *storev1.Key {
	return &storev1.Key{Resource: resource, Name: r.id()}
}

func (r request) remove() []*storev1.Operation {
	return []*storev1.Operation{
		{Key: r.key(table), Action: storev1.Action_ACTION_DELETE},
		{Key: r.key(cluster.RestorePasswordsTable), Action: storev1.Action_ACTION_DELETE},
	}
}

// requestOf returns a request for the data of a backup.
func requestOf(view state.View, id string) (request, bool) {
	r, ok := load(view, id)
	return r, ok && r.hasBackup()
}

func load(view state.View, id string) (r request, ok bool) {
	if e, ok := view.Get(state.Key{Resource: cluster.RestorePasswordsTable, Name: id}); ok {
		r.Data.Password = string(e.Value())
	}
	e, ok := view.Get(state.Key{Resource: table, Name: id})
	if !ok {
		return r, false
	}
	err := json.Unmarshal(e.Value(), &r)
	return r, err == nil
}

func requests(view state.View) iter.Seq[request] {
	return func(yield func(request) bool) {
		for e := range view.List(table, "") {
			r, ok := load(view, e.Key.Name)
			if ok && !yield(r) {
				return
			}
		}
	}
}

// Pinned returns the IDs of the restic snapshots that unfinished restores need.
func Pinned(view state.View) map[string]bool {
	ids := map[string]bool{}
	for _, data := range Awaited(view) {
		ids[data.Snapshot] = true
	}
	return ids
}

// Awaited returns the backups that unfinished restores need, without their passwords. The key is the UID of the
// PersistentVolume that waits, or of the PVC while it has none.
func Awaited(view state.View) map[types.UID]backup.Volume {
	awaited := map[types.UID]backup.Volume{}
	for r := range requests(view) {
		if !r.hasBackup() {
			continue
		}
		waiting := r.Claim.UID
		if s, _ := locate(view, r); s.volume != nil {
			waiting = s.volume.UID
		}
		r.Data.Password = ""
		awaited[waiting] = r.Data
	}
	return awaited
}
