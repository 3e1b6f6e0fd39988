package backup

import (
	"encoding/json"
	"slices"
	"time"

	"github.com/musterhq/muster/services/apiserver/internal/cluster"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// RegistryHandle takes the place of a volume handle for the built-in registry. Its snapshots hold the
// directories blobs and manifests of a server's images directory.
const RegistryHandle = "_registry"

// Volume records the last backup of a volume to one destination. It is stored as JSON in
// cluster.VolumeBackupsTable, with Place as the namespace and Handle as the name, so that a backup of the
// cluster names the volume snapshots that belong to it.
type Volume struct {
	// Place is the destination's name in the backup status, and Location its directory or s3://BUCKET/PREFIX.
	Place    string `json:"place"`
	Location string `json:"location"`
	// Handle is the volume handle, or RegistryHandle.
	Handle string `json:"handle"`
	// Namespace and Claim name the volume's PVC, if it has one.
	Namespace string `json:"namespace,omitempty"`
	Claim     string `json:"claim,omitempty"`
	// Node and HostPath are set for a host path.
	Node     string `json:"node,omitempty"`
	HostPath string `json:"hostPath,omitempty"`
	// Repository is the path of the restic repository, relative to Location.
	Repository string `json:"repository"`
	Password   string `json:"password,omitempty"`
	// Snapshot is the ID of the last complete restic snapshot, in hex. It is empty if there is none.
	Snapshot string `json:"snapshot,omitempty"`
	// Taken is when that backup started, and Size the total size of its files in bytes.
	Taken time.Time `json:"taken,omitzero"`
	Size  int64     `json:"size,omitempty"`
	// Inconsistent is true if other volumes of the same application or Helm release were captured at another instant than
	// Snapshot.
	Inconsistent bool `json:"inconsistent,omitempty"`
	// Unpaused is true if the volume was too busy to be paused, so that even its own files in Snapshot are of different
	// instants. Inconsistent is then true too, and ConsistentSnapshot is the newest snapshot with a pause, if there is one.
	// Neither field is set below level.DefaultProtection.
	Unpaused           bool   `json:"unpaused,omitempty"`
	ConsistentSnapshot string `json:"consistentSnapshot,omitempty"`
	// Error is why the latest attempt failed. Snapshot is then from an earlier attempt.
	Error string `json:"error,omitempty"`
}

// Key returns the record's key in the state.
func (v Volume) Key() state.Key {
	return state.Key{Resource: cluster.VolumeBackupsTable, Namespace: v.Place, Name: v.Handle}
}

// AllVolumes returns the records of all destinations.
func AllVolumes(view state.View) (all []Volume) {
	for e := range view.List(cluster.VolumeBackupsTable, "") {
		var v Volume
		if json.Unmarshal(e.Value(), &v) == nil {
			all = append(all, v)
		}
	}
	return all
}

// HasUnpaused reports whether the last backup of some volume has skipped its pause.
func HasUnpaused(view state.View) bool {
	return slices.ContainsFunc(AllVolumes(view), func(v Volume) bool { return v.Unpaused })
}

// Volumes returns, by handle, the volume snapshots that belong to a backup that a server wrote
// (Summary.Server). They are all in one destination: the server's, or the most recently used if the server
// backs up no volumes. The view must still have the tables that a restore drops.
func Volumes(view state.View, server string) map[string]Volume {
	var own struct {
		Place string `json:"place"`
	}
	if e, ok := view.Get(state.Key{Resource: cluster.BackupsTable, Namespace: "servers", Name: server}); ok {
		_ = json.Unmarshal(e.Value(), &own) // Without it, the most recent destination applies.
	}
	var newest Volume
	places := map[string]map[string]Volume{}
	for _, v := range AllVolumes(view) {
		if v.Snapshot == "" {
			continue
		}
		if places[v.Place] == nil {
			places[v.Place] = map[string]Volume{}
		}
		places[v.Place][v.Handle] = v
		if v.Taken.After(newest.Taken) {
			newest = v
		}
	}
	if found, ok := places[own.Place]; ok {
		return found
	}
	return places[newest.Place]
}
