package backup

import (
	"encoding/json"

	"google.golang.org/protobuf/encoding/protojson"

	trashv1 "github.com/musterhq/muster/proto/muster/trash/v1"
	"github.com/musterhq/muster/services/apiserver/internal/cluster"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// UpdatesSpace is the namespace of the Updates in cluster.BackupsTable. Each has the name of its file.
const UpdatesSpace = "updates"

// Update describes a backup that was taken before the update of an application. It is stored as JSON before the file is written, so the
// file has its own description. It requires level.DefaultProtection.
type Update struct {
	// Place is the destination's name in the backup status.
	Place string `json:"place"`
	// Namespace is that of the application's record.
	Namespace string          `json:"namespace"`
	Moment    json.RawMessage `json:"moment"`
	// Handles are those of the volumes that belong to the moment.
	Handles []string `json:"handles"`
}

// UpdateKey returns the key of a file's Update.
func UpdateKey(file string) state.Key {
	return state.Key{Resource: cluster.BackupsTable, Namespace: UpdatesSpace, Name: file}
}

// UpdateIn returns the description of a file, or the zero value.
func UpdateIn(view state.View, file string) (u Update) {
	if e, ok := view.Get(UpdateKey(file)); ok {
		_ = json.Unmarshal(e.Value(), &u) // A server has encoded it, and checksums guard it.
	}
	return u
}

// SetMoment records the moment whose data the backup has.
func (u *Update) SetMoment(m *trashv1.Moment) {
	u.Moment, _ = protojson.Marshal(m) // Its strings are valid UTF-8.
}

// GetMoment returns the moment whose data the backup has.
func (u Update) GetMoment() *trashv1.Moment {
	m := &trashv1.Moment{}
	_ = protojson.UnmarshalOptions{DiscardUnknown: true}.Unmarshal(u.Moment, m) // Only SetMoment writes it.
	return m
}
