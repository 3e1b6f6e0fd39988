package backup

import (
	"slices"
	"time"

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
