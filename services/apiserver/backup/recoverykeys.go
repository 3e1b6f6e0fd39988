package backup

import (
	"encoding/json"
	"slices"
	"time"

	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
	"github.com/musterhq/muster/services/apiserver/internal/cluster"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// maxKeys is how many recovery keys a cluster retains.
const maxKeys = 32

// RecoveryKeys are a cluster's recovery keys. They are stored as JSON, at RecoveryKeysEntry.
type RecoveryKeys struct {
	// Keys are the current key, followed by the earlier ones for older backups.
	Keys []Key `json:"keys"`
	// Fetched is when an administrator confirmed saving the current key.
	Fetched time.Time `json:"fetched,omitzero"`
	// Next becomes current once it is confirmed, so that no backup uses a key that the client failed to save.
	Next Key `json:"next,omitempty"`
}

// RecoveryKeysEntry returns where the state has the RecoveryKeys.
func RecoveryKeysEntry() state.Key {
	return state.Key{Resource: cluster.RecoveryKeyTable, Name: "cluster"}
}

// Current returns the key that encrypts new backups, or "".
func (k RecoveryKeys) Current() Key {
	if len(k.Keys) == 0 {
		return ""
	}
	return k.Keys[0]
}

// Rotate puts newer keys first, the newest first.
func (k *RecoveryKeys) Rotate(newer ...Key) {
	all := slices.Concat(newer, k.Keys)
	k.Keys = all[:min(len(all), maxKeys)]
	k.Next = ""
}

// laterRotations returns the operations that repeat the rotations which key files show and a state lacks. A restore must
// not bring back a key that was rotated because it had leaked.
func laterRotations(view state.View, files [][]Key) []*storev1.Operation {
	var keys RecoveryKeys
	entry, ok := view.Get(RecoveryKeysEntry())
	if !ok || json.Unmarshal(entry.Value(), &keys) != nil {
		return nil
	}
	saved := keys.Current()
	for _, file := range files {
		if at := slices.Index(file, keys.Current()); at > 0 {
			keys.Rotate(file[:at]...)
		}
	}
	if keys.Current() == saved {
		return nil
	}
	value, _ := json.Marshal(keys) // It was just decoded.
	key := &storev1.Key{Resource: entry.Key.Resource, Name: entry.Key.Name}
	return []*storev1.Operation{{Key: key, Action: storev1.Action_ACTION_PUT, Value: value}}
}
