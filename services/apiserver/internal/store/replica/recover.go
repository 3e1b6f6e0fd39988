package replica

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"

	"github.com/musterhq/muster/internal/linux/durable"
	"github.com/musterhq/muster/internal/process/failpoint"
	"github.com/musterhq/muster/services/apiserver/internal/store/replica/datadir"
	"github.com/musterhq/muster/services/apiserver/internal/store/replica/snapshotstore"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// Inspection describes the data of a stopped member.
type Inspection struct {
	// Epoch of the cluster.
	Epoch uint64
	// Members in the member's last configuration.
	Members []Member
	// LastTerm and LastIndex identify the last log entry. The member with the highest term, and then the
	// highest index, has the most recent data.
	LastTerm, LastIndex uint64
}

// recoveryRevisionGap is how many revisions a recovery skips. It exceeds the number lost, so no client sees a
// revision reused.
const recoveryRevisionGap = 1 << 30

// Inspect reads the data of a stopped member without changing it. It returns ErrInUse if the member is
// running, and ErrDamaged if the data is corrupt.
func Inspect(config Config) (Inspection, error) {
	config.Logger = slog.New(slog.DiscardHandler)
	s, remains, err := openStopped(config)
	if err != nil {
		return Inspection{}, fmt.Errorf("inspect %s: %w", config.Dir, err)
	}
	return remains, s.close()
}

// Recover makes a stopped member the only member of its cluster, after a permanent loss of quorum. Writes
// that only other members had are lost. It first copies the data to backup, which must not exist.
//
// It starts a new epoch, so that the old members, which may be a quorum of the old cluster, cannot return
// (see transport.Epoch). The epoch is written before the configuration. After a crash between the two, the
// member finds no quorum and Recover must be run again.
func Recover(config Config, backup string) (Inspection, error) {
	config.Logger = slog.New(slog.DiscardHandler)
	s, remains, err := openStopped(config)
	if err != nil {
		return Inspection{}, fmt.Errorf("recover %s: %w", config.Dir, err)
	}
	if err := recoverAlone(config, s, &remains, backup); err != nil {
		return Inspection{}, errors.Join(fmt.Errorf("recover %s: %w", config.Dir, err), s.close())
	}
	return remains, s.close()
}

func recoverAlone(config Config, s *storage, remains *Inspection, backup string) error {
	var self raft.Server
	for _, m := range remains.Members {
		if m.ID == config.ID {
			self = raft.Server{ID: raft.ServerID(m.ID), Address: raft.ServerAddress(m.Address)}
		}
	}
	if self.ID == "" {
		return fmt.Errorf("%s is not a member in the last configuration of its log", config.ID)
	}
	failpoint.Hit("replica/recover/copy")
	if err := copyTree(backup, config.Dir); err != nil {
		return fmt.Errorf("copy the data to %s: %w", backup, err)
	}
	failpoint.Hit("replica/recover/copied")
	remains.Epoch++
	path := filepath.Join(config.Dir, datadir.IdentityFile)
	own, err := datadir.ReadIdentity(path)
	if err != nil {
		return err
	}
	own.Epoch = remains.Epoch
	if err := datadir.WriteIdentity(path, own); err != nil {
		return err
	}
	failpoint.Hit("replica/recover/epoch")
	machine := &recoveryFSM{fsm: newFSM(state.New(), func(error) {}, func(raft.Configuration) {}, s.requireLevel, s.logs)}
	_, transport := raft.NewInmemTransport(self.Address)
	defer transport.Close()
	err = raft.RecoverCluster(raftConfig(config), machine, s.logs, s.stable, s.snapshots, transport,
		raft.Configuration{Servers: []raft.Server{self}})
	if err != nil {
		return fmt.Errorf("make %s the only member: %w", config.ID, err)
	}
	failpoint.Hit("replica/recover/alone")
	return nil
}

// recoveryFSM is the FSM for raft.RecoverCluster, which ignores the results of Apply and falls back to an
// older snapshot if a restore fails.
type recoveryFSM struct{ *fsm }

// Snapshot fails if any of the member's data could not be restored or applied.
func (r *recoveryFSM) Snapshot() (raft.FSMSnapshot, error) {
	if err := errors.Join(r.restoreError(), r.err); err != nil {
		return nil, err
	}
	failpoint.Hit("replica/recover/snapshot")
	return snapshotstore.Snapshot{Image: r.store.Image().Ahead(recoveryRevisionGap)}, nil
}

// openStopped opens and inspects the data of a stopped member.
func openStopped(config Config) (*storage, Inspection, error) {
	if _, err := datadir.ReadIdentity(filepath.Join(config.Dir, datadir.IdentityFile)); err != nil {
		return nil, Inspection{}, err // otherwise openStorage would create a new member
	}
	s, err := openStorage(config, func(error) {})
	if err != nil {
		return nil, Inspection{}, err
	}
	remains, err := inspect(config, s)
	if err != nil {
		_ = s.close()
		return nil, Inspection{}, err
	}
	return s, remains, nil
}

func inspect(config Config, s *storage) (remains Inspection, err error) {
	if remains.Epoch, err = datadir.Epoch(config.Dir); err != nil {
		return Inspection{}, err
	}
	snapshots, err := s.snapshots.List()
	if err != nil {
		return Inspection{}, err
	}
	var last raft.Configuration
	if len(snapshots) > 0 {
		remains.LastTerm, remains.LastIndex, last = snapshots[0].Term, snapshots[0].Index, snapshots[0].Configuration
	}
	first, err := s.logs.FirstIndex()
	if err != nil {
		return Inspection{}, err
	}
	end, err := s.logs.LastIndex()
	if err != nil {
		return Inspection{}, err
	}
	for index := first; index <= end && end > 0; index++ {
		var entry raft.Log
		if err := s.logs.GetLog(index, &entry); err != nil {
			return Inspection{}, err
		}
		if index <= remains.LastIndex {
			continue
		}
		remains.LastTerm, remains.LastIndex = entry.Term, entry.Index
		if entry.Type == raft.LogConfiguration {
			last = raft.DecodeConfiguration(entry.Data)
		}
	}
	for _, m := range last.Servers {
		remains.Members = append(remains.Members, Member{ID: string(m.ID), Address: string(m.Address), Voter: m.Suffrage == raft.Voter})
	}
	return remains, nil
}

// copyTree durably copies a directory to a new one that only its owner can read.
func copyTree(to, from string) error {
	if err := os.Mkdir(to, 0o700); err != nil {
		return err
	}
	if err := os.CopyFS(to, os.DirFS(from)); err != nil {
		return err
	}
	err := filepath.WalkDir(to, func(path string, entry os.DirEntry, err error) error {
		if err != nil {
			return err
		}
		mode := os.FileMode(0o600) // CopyFS lets everyone read.
		if entry.IsDir() {
			mode = 0o700
		}
		if err := os.Chmod(path, mode); err != nil {
			return err
		}
		file, err := os.Open(path)
		if err != nil {
			return err
		}
		defer file.Close()
		return file.Sync()
	})
	return errors.Join(err, durable.SyncDir(filepath.Dir(to)))
}
