//go:build unix

package backup

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/musterhq/muster/internal/model/level"
	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
	"github.com/musterhq/muster/services/apiserver/internal/auth/accessrecord"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// Revocations describes what a restore did about the access that was taken away after the backup.
type Revocations struct {
	// Until is the time of the newest access record that was applied.
	Until time.Time
	// Unknown is why later revocations may be missing, or nil. The restore has then ended all tokens.
	Unknown error
	// Notes say what stays revoked, and how to grant it again.
	Notes []string
}

var errNoRecord = errors.New("no current access record of the cluster was found with the backup")

// revoker applies access records to the state of a backup.
type revoker struct {
	Revocations
	store *state.Store
	// saved is the state in the backup, at position, and access is what it grants.
	saved    state.View
	position accessrecord.Position
	access   accessrecord.Access
}

// keepRevocations takes from a backup's state what the records of its cluster, and of the clusters that were restored from it, lack.
func (s Source) keepRevocations(store *state.Store, saved *Summary, identity *Identity, keepIdentity bool) (Revocations, error) {
	r := revoker{store: store, saved: store.View(), position: accessrecord.Position{Cluster: saved.Cluster, Revision: saved.Revision}}
	r.access = new(accessrecord.Collector).Collect(r.saved)
	if identity != nil {
		r.position.Epoch = identity.Epoch
	}
	records, unread := OpenAccess(s.AccessFiles, slices.Concat(s.Keys, keysIn(r.saved)), saved.Cluster)
	missing := errNoRecord
	for _, record := range records {
		known := record.Knows(saved.Cluster, r.position.Epoch)
		// A server writes a record only when access changes, so the record of an earlier revision may be current.
		isComplete := known >= saved.Revision || (known == record.Revision && record.Access.Equal(r.access))
		// A copy of an earlier backup may have replaced the cluster, but not if it was last heard of before this backup.
		if known == 0 || (!isComplete && record.Time.Before(saved.Time)) {
			continue
		}
		if keepIdentity && record.Cluster == saved.Cluster {
			if err := r.checkKeys(record); err != nil {
				return Revocations{}, err
			}
		}
		r.restrict(record, known)
		if isComplete && !record.Abandoned {
			missing = nil
		}
	}
	r.Unknown = cmp.Or(s.AccessError, unread, missing)
	if r.Unknown != nil {
		r.apply(accessrecord.EndTokens(store.View()).Operations...)
	}
	if r.saved.Level() >= level.Revocations {
		r.apply(accessrecord.Fork(r.position))
	}
	return r.Revocations, nil
}

// restrict applies a record whose cluster has seen the backup's history up to a revision.
func (r *revoker) restrict(record accessrecord.Record, known uint64) {
	revocation := record.Access.Restrict(r.store.View(), func(key state.Key) bool {
		e, exists := r.saved.Get(key)
		return exists && e.ModRevision <= known
	})
	r.apply(revocation.Operations...)
	r.Notes = append(r.Notes, revocation.Notes...)
	if record.Time.After(r.Until) {
		r.Until = record.Time
	}
}

// apply cannot fail, because nothing else writes to the store.
func (r *revoker) apply(operations ...*storev1.Operation) {
	if len(operations) > 0 {
		r.store.Apply(r.store.View().Index()+1, &storev1.Command{Transactions: []*storev1.Transaction{{Operations: operations}}})
	}
}

// checkKeys rejects an identity whose CA or signing key has been retired, because its credentials would be valid again.
func (r *revoker) checkKeys(record accessrecord.Record) error {
	wasRotated := func(name string) bool { return record.Access.Rotated[name].After(r.access.Rotated[name]) }
	for _, name := range []string{"ca", "signing-key"} {
		if wasRotated(name) {
			return fmt.Errorf("`muster rotate %s` has retired a key of this backup, and --keep-identity would make its credentials valid again: "+
				"restore without --keep-identity, or use a newer backup", name)
		}
	}
	if wasRotated("gossip-key") {
		r.Notes = append(r.Notes, "the backup has a retired gossip key. Once the server runs, run `muster rotate gossip-key`")
	}
	return nil
}

// keysIn returns the recovery keys of a state. An unencrypted backup has none.
func keysIn(view state.View) []Key {
	var keys RecoveryKeys
	if entry, ok := view.Get(RecoveryKeysEntry()); ok {
		_ = json.Unmarshal(entry.Value(), &keys) // The keys of the key file remain.
	}
	return keys.Keys
}
