package apiserver

import (
	"context"
	"errors"
	"path/filepath"

	"github.com/musterhq/muster/services/apiserver/internal/features/journal"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
	"github.com/musterhq/muster/services/apiserver/internal/store/keyring"
)

// HistoryConfig holds the retention limits of the change journal.
type HistoryConfig = journal.Settings

// newJournal opens the change journal. Its files are in the Raft directory, because their revisions and keys
// belong to that log: whatever replaces or deletes the log, such as a restore, must take the journal along.
func (s *Server) newJournal(settings HistoryConfig, builtIn *registry.Table) (j *journal.Journal, err error) {
	keys := s.replica.Keys()
	if keys == nil {
		if keys, err = keyring.InMemory(); err != nil {
			return nil, err
		}
	}
	j, err = journal.New(journal.Config{
		Settings: settings, Name: s.config.Name, Dir: filepath.Join(s.config.DataDir, "raft", "journal"), Keys: keys,
		Replica: s.replica, Kinds: builtIn, Authorizer: s.authorizer, Audit: s.audit, Logger: s.config.Logger,
	})
	if err == nil && settings.Enabled() {
		s.replica.Attach(j)
	}
	return j, err
}

// runReplica runs the replica and the change journal. The journal stops last, because a snapshot of writes that
// it has not recorded would leave a gap.
func (s *Server) runReplica(ctx context.Context) error {
	recording, stop := context.WithCancel(context.WithoutCancel(ctx))
	recorded := make(chan error, 1)
	go func() { recorded <- s.journal.Run(recording) }()
	err := s.replica.Run(ctx)
	stop()
	return errors.Join(err, <-recorded)
}
