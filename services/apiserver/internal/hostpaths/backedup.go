package hostpaths

import (
	"github.com/musterhq/muster/internal/bounded"
	"github.com/musterhq/muster/internal/model/poddata"
)

// backupsTable is cluster.VolumeBackupsTable. Importing that package would make admission depend on Raft.
const backupsTable = "_volumebackups"

// BackedUp returns the included directories of a node whose last backup has data.
func BackedUp(source Source, node string) (all []poddata.Expected) {
	included := map[string]bool{}
	for value := range source(Table) {
		var p Policy
		if bounded.UnmarshalJSON(value, &p) == nil && p.Include && p.Node == node {
			included[p.Path] = true
		}
	}
	if len(included) == 0 {
		return nil
	}
	for value := range source(backupsTable) {
		var saved struct {
			Node     string `json:"node"`
			HostPath string `json:"hostPath"`
			Size     int64  `json:"size"`
		}
		if bounded.UnmarshalJSON(value, &saved) == nil && saved.Node == node && included[saved.HostPath] && saved.Size > 0 {
			all = append(all, poddata.Expected{Path: saved.HostPath})
			delete(included, saved.HostPath) // Each destination has a record.
		}
	}
	return all
}
