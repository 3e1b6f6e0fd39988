//go:build unix

package backup

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/musterhq/muster/internal/process/failpoint"
	"github.com/musterhq/muster/internal/security/pki"
	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
	"github.com/musterhq/muster/services/apiserver/internal/auth/serviceaccount"
	"github.com/musterhq/muster/services/apiserver/internal/cluster"
	"github.com/musterhq/muster/services/apiserver/internal/store/keyring"
	"github.com/musterhq/muster/services/apiserver/internal/store/replica"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// A restored state skips enough revisions that no client can have seen the new ones. The gap assumes that the
// old cluster kept writing at an unattainable rate until the restore.
const (
	marginRevisions    = 1_000_000_000
	revisionsPerSecond = 100_000
)

// Founder is the first server of a restored cluster.
type Founder struct {
	// Name of the server.
	Name string
	// ClusterID of the new cluster. It must differ from the backup's.
	ClusterID string
	// RaftAddress at which other servers will reach it, host:port.
	RaftAddress string
	// DataDir of the server, as in apiserver.Config. It must hold no log yet.
	DataDir string
	// KeepIdentity restores the original cluster's ID, CA and keys, and ignores ClusterID.
	KeepIdentity bool
	// KeyFiles of the server, as in apiserver.Config.
	KeyFiles keyring.Files
	// Prepare, if set, changes the state before it is written. before is the state in the backup.
	Prepare func(before state.View, store *state.Store, saved *Summary) error
}

// Restored describes the result of a restore.
type Restored struct {
	// Saved describes the backup.
	Saved *Summary
	// Revision at which the new cluster begins. Objects keep theirs.
	Revision uint64
	// Identity is the kept identity with its new epoch, or nil.
	Identity *Identity
	// Revocations describes the access in the backup that was not restored.
	Revocations Revocations
}

// Restore creates the data directory of a new cluster's first server, without the records of the old servers.
// On error it leaves no log behind.
func Restore(from Source, f Founder) (*Restored, error) {
	file, err := from.Open()
	if err != nil {
		return nil, fmt.Errorf("restore snapshot: %w", err)
	}
	defer file.Close()
	restored, err := from.restore(file, f)
	if err != nil {
		return nil, fmt.Errorf("restore snapshot %s: %w", from.Name, hint(err))
	}
	return restored, nil
}

func (s Source) restore(file io.Reader, f Founder) (*Restored, error) {
	c, err := s.open(file)
	if err != nil {
		return nil, err
	}
	store, saved, err := c.load()
	if err != nil {
		return nil, err
	}
	restored, now := &Restored{Saved: saved}, time.Now()
	founder := replica.FirstMember{ID: f.Name, ClusterID: f.ClusterID, Address: f.RaftAddress, Dir: filepath.Join(f.DataDir, "raft"), KeyFiles: f.KeyFiles}
	switch {
	case f.KeepIdentity:
		if restored.Identity, err = c.identity.resumed(now); err != nil {
			return nil, err
		}
		founder.ClusterID, founder.Epoch = saved.Cluster, restored.Identity.Epoch
	case saved.Cluster == f.ClusterID:
		return nil, fmt.Errorf("the restored cluster needs a new ID, but %s is the ID in the backup", f.ClusterID)
	}
	before := store.View()
	// This comes first, because a node proves its name with the former CA only if its enrollment predates the restore.
	restored.Revocations, err = s.keepRevocations(store, saved, c.identity, f.KeepIdentity)
	if err != nil {
		return nil, err
	}
	tx := dropServerState(before, saved.Cluster, f.KeepIdentity)
	tx.Operations = append(tx.Operations, laterRotations(before, s.Histories)...)
	if s.Rehearsal {
		tx.Operations = append(tx.Operations, detach(before)...)
	}
	store.Apply(store.View().Index()+1, &storev1.Command{Transactions: []*storev1.Transaction{tx}})
	if f.Prepare != nil {
		if err := f.Prepare(before, store, saved); err != nil {
			return nil, err
		}
	}
	begin := store.View().Image().Begin(revisionGap(saved.Time, now))
	failpoint.Hit("backup/restore/read")
	if err := replica.CreateFromSnapshot(founder, begin); err != nil {
		_ = os.RemoveAll(founder.Dir)
		return nil, err
	}
	failpoint.Hit("backup/restore/made")
	restored.Revision = begin.Revision()
	return restored, nil
}

// dropServerState returns a transaction that deletes the records of the old servers. For a new identity, it
// also deletes the old keys, except the recovery key, and records the cluster of origin.
func dropServerState(view state.View, of string, same bool) *storev1.Transaction {
	tx, tables := &storev1.Transaction{}, cluster.ServerTables()
	if !same {
		tables = append(tables, cluster.IdentityTables()...)
	}
	if !same && of != "" {
		tx.Operations = append(tx.Operations, cluster.RestoredFrom(view, of))
	}
	for _, table := range tables {
		for e := range view.List(table, "") {
			tx.Operations = append(tx.Operations, &storev1.Operation{
				Key:    &storev1.Key{Resource: e.Key.Resource, Namespace: e.Key.Namespace, Name: e.Key.Name},
				Action: storev1.Action_ACTION_DELETE,
			})
		}
	}
	return tx
}

// TestRestore restores a backup with its identity into a scratch directory and opens the result. It deletes
// the directory before and afterwards.
func TestRestore(from Source, scratch string) (saved *Summary, err error) {
	if err := os.RemoveAll(scratch); err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(scratch)) }()
	const name = "trial"
	// The restored data must be unreadable to anyone who finds it, or its blocks, on the disk.
	keys, err := keyring.Ephemeral()
	if err != nil {
		return nil, err
	}
	restored, err := Restore(from, Founder{Name: name, KeyFiles: keys, RaftAddress: "trial.invalid:0", DataDir: scratch, KeepIdentity: true})
	if err != nil {
		return nil, err
	}
	if _, err := replica.Inspect(replica.Config{ID: name, ClusterID: restored.Saved.Cluster, Dir: filepath.Join(scratch, "raft"), KeyFiles: keys}); err != nil {
		return nil, fmt.Errorf("open the restored copy of %s: %w", from.Name, err)
	}
	return restored.Saved, nil
}

// revisionGap returns how many revisions to skip. A wrong clock never reduces it below the margin.
func revisionGap(saved, now time.Time) uint64 {
	age := max(0, now.Sub(saved))
	return marginRevisions + revisionsPerSecond*uint64(age/time.Second+1)
}

// resumed validates an identity and returns it with a new epoch. The original cluster may have been recovered
// or restored any number of times since the backup, so the epoch is the Unix time, which exceeds them all.
func (i *Identity) resumed(now time.Time) (*Identity, error) {
	if i == nil {
		return nil, errors.New("the file does not contain the cluster's CA and keys, which only encrypted backups do: restore it without --keep-identity")
	}
	if _, err := pki.ParseCA(i.CACertificate, i.CAKey); err != nil {
		return nil, fmt.Errorf("the identity in the backup: %w", err)
	}
	if _, err := serviceaccount.ParseKeys(i.ServiceAccountKey); err != nil {
		return nil, fmt.Errorf("the identity in the backup: %w", err)
	}
	if len(i.GossipKey) == 0 {
		return nil, errors.New("the identity in the backup has no gossip key")
	}
	next := *i
	next.Epoch = max(i.Epoch+1, uint64(max(0, now.Unix())))
	return &next, nil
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
