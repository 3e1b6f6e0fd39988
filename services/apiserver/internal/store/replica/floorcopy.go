package replica

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"
	"google.golang.org/protobuf/proto"

	"github.com/musterhq/muster/internal/linux/durable"
	"github.com/musterhq/muster/internal/model/level"
	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
	"github.com/musterhq/muster/services/apiserver/internal/store/replica/datadir"
)

// FloorCopy returns where CopyBelowFloor keeps the copy of a member's directory.
func FloorCopy(dir string) string { return fmt.Sprintf("%s%slevel-%d", dir, copyMark, level.Floor) }

// CopyBelowFloor copies the directory of a stopped member that is below level.Floor, and is its cluster's only member.
// Such a member raises the level as soon as it runs, and the release that wrote the data can then open only the copy.
// A member of a larger cluster changes nothing until all members have been upgraded.
func CopyBelowFloor(config Config) (copied bool, _ error) {
	identity, err := datadir.ReadIdentity(filepath.Join(config.Dir, datadir.IdentityFile))
	if err != nil || identity.Format >= level.Floor {
		return false, nil // Open reports a damaged identity.
	}
	config.Logger = slog.New(slog.DiscardHandler)
	s, found, err := openStopped(config)
	if err != nil {
		return false, fmt.Errorf("inspect %s: %w", config.Dir, err)
	}
	// After a crash, the log can have the raise although the identity does not. The copy is then from before the raise.
	isRaised, err := raisesToFloor(s)
	if err != nil || isRaised || len(found.Members) != 1 {
		return false, errors.Join(err, s.close())
	}
	err = replaceCopy(FloorCopy(config.Dir), config.Dir)
	return err == nil, errors.Join(err, s.close())
}

// raisesToFloor reports whether a log has an entry that raises the feature level to the floor or above.
func raisesToFloor(s *storage) (bool, error) {
	first, firstErr := s.logs.FirstIndex()
	last, lastErr := s.logs.LastIndex()
	if err := errors.Join(firstErr, lastErr); err != nil {
		return false, err
	}
	for index := last; index >= max(first, 1); index-- {
		var entry raft.Log
		if err := s.logs.GetLog(index, &entry); err != nil {
			return false, err
		}
		encoded, isRaise := datadir.RaiseOf(entry.Data)
		if entry.Type == raft.LogCommand && isRaise {
			var to storev1.Raise
			err := proto.Unmarshal(encoded, &to)
			return to.GetLevel() >= level.Floor, err
		}
	}
	return false, nil
}

// replaceCopy replaces an earlier copy, because the old release may have written more since then.
func replaceCopy(to, from string) error {
	unfinished := to + ".tmp"
	if err := os.RemoveAll(unfinished); err != nil {
		return err
	}
	err := copyTree(unfinished, from)
	if err == nil {
		err = CheckDiskSpace(from) // The copy must not take the space that the log needs.
	}
	if err != nil {
		_ = os.RemoveAll(unfinished) // It may have filled the disk.
		return fmt.Errorf("copy the data of the older release to %s, which needs as much free space as %s takes: %w", to, from, err)
	}
	if err := os.RemoveAll(to); err != nil {
		return err
	}
	if err := durable.RenameNoSync(unfinished, to); err != nil {
		return err
	}
	return durable.SyncDir(filepath.Dir(to))
}
