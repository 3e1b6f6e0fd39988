package accessrecord

import (
	"encoding/json"
	"fmt"
	"slices"
	"time"

	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// forksTable has the Position of each backup that the cluster was restored from. It requires level.Revocations.
const forksTable = "_forks"

// Position is a point in the history of a cluster. A restore changes the cluster or the epoch, and a recovery from
// quorum loss changes the epoch.
type Position struct {
	Cluster  string `json:"cluster"`
	Epoch    uint64 `json:"epoch"`
	Revision uint64 `json:"revision"`
}

// Record is the access that a cluster granted at a position.
type Record struct {
	Position
	// Forks are the backups that the cluster was restored from, oldest first.
	Forks []Position `json:"forks,omitempty"`
	// Time at which the record was written.
	Time time.Time `json:"time"`
	// Abandoned means that the server has moved to another destination, so that the record lacks later revocations.
	Abandoned bool   `json:"abandoned,omitempty"`
	Access    Access `json:"access"`
}

// Fork returns the operation that records in a restored state which backup it is from.
func Fork(backup Position) *storev1.Operation {
	value, _ := json.Marshal(backup) // No field can fail.
	key := &storev1.Key{Resource: forksTable, Name: fmt.Sprintf("%020d", backup.Revision)}
	return &storev1.Operation{Key: key, Action: storev1.Action_ACTION_PUT, Value: value}
}

// Forks returns the value of Record.Forks for a state.
func Forks(view state.View) (forks []Position) {
	for e := range view.List(forksTable, "") {
		var fork Position
		if json.Unmarshal(e.Value(), &fork) == nil {
			forks = append(forks, fork)
		}
	}
	return forks
}

// Knows returns the revision up to which the record's cluster has seen the history of a cluster in an epoch. It is 0 if the
// two are unrelated, or if the record is from an earlier epoch.
func (r Record) Knows(cluster string, epoch uint64) uint64 {
	for _, p := range append(slices.Clone(r.Forks), r.Position) {
		if p.Cluster == cluster && p.Epoch >= epoch {
			return p.Revision
		}
	}
	return 0
}

// Newest returns the newest record of each cluster and epoch. The others are from servers that lag or are gone.
func Newest(all []Record) (newest []Record) {
	for _, r := range all {
		i := slices.IndexFunc(newest, func(other Record) bool { return other.Cluster == r.Cluster && other.Epoch == r.Epoch })
		switch {
		case i < 0:
			newest = append(newest, r)
		case r.Revision > newest[i].Revision, r.Revision == newest[i].Revision && r.Abandoned:
			newest[i] = r
		}
	}
	return newest
}
