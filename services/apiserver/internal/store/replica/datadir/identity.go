package datadir

import (
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/musterhq/muster/internal/linux/durable"
	"github.com/musterhq/muster/internal/process/failpoint"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// firstFormat is the format of a new data directory. The format is the feature level required to read the
// directory, and is at least the level of its state.
const firstFormat = 1

// Identity is the content of member.json: the member and cluster that own the directory.
type Identity struct {
	Format  uint32 `json:"format"`
	Cluster string `json:"cluster"`
	Member  string `json:"member"`
	// Epoch is how many times the cluster has been recovered.
	Epoch uint64 `json:"epoch,omitempty"`
	// Version is a version of Muster that reads the format; empty for format 1. The checksum excludes it,
	// because v0.1.0 verifies the checksum before it checks the format.
	Version  string `json:"version,omitempty"`
	Checksum uint32 `json:"checksum"`
}

func (i Identity) checksum() uint32 {
	said := fmt.Appendf(nil, "%d\n%s\n%s", i.Format, i.Cluster, i.Member)
	if i.Epoch > 0 {
		said = fmt.Appendf(said, "\n%d", i.Epoch)
	}
	return crc32.Checksum(said, castagnoli)
}

// Claim verifies that a directory belongs to the member, or writes the identity of a new directory.
func Claim(config Config) error {
	dir := config.Dir
	path, cluster, member := filepath.Join(dir, IdentityFile), config.ClusterID, config.ID
	found, err := ReadIdentity(path)
	if errors.Is(err, fs.ErrNotExist) {
		if err := unused(dir); err != nil {
			return Damaged(path, err)
		}
		// Create the mark first, so that an identity without a mark always means lost data.
		if err := durable.ReplaceFile(filepath.Join(dir, MarkFile), nil, 0o600); err != nil {
			return fmt.Errorf("create log mark: %w", err)
		}
		failpoint.Hit("replica/start/mark-made")
		return WriteIdentity(path, Identity{Format: firstFormat, Cluster: cluster, Member: member, Epoch: config.Epoch})
	}
	switch {
	case err != nil:
		return err
	case found.Format > config.Supports:
		return &state.NewerError{What: "data directory " + dir, Level: found.Format, Supports: config.Supports, Version: found.Version}
	case found.Cluster != cluster:
		return fmt.Errorf("%w cluster: %s holds the data of cluster %q, but this server belongs to cluster %q; start it with that cluster's certificates, or move the directory away or use another one",
			ErrForeignData, dir, found.Cluster, cluster)
	case found.Member != member:
		return fmt.Errorf("%w member: %s holds the data of member %q of cluster %q, but this is member %q; start it under the old name, or move the directory away or use another one",
			ErrForeignData, dir, found.Member, cluster, member)
	}
	return nil
}

// raiseFormat records that reading the directory requires a feature level. It must precede any write that
// needs the level.
func raiseFormat(dir string, level uint32, version string) error {
	path := filepath.Join(dir, IdentityFile)
	found, err := ReadIdentity(path)
	if err != nil || found.Format >= level {
		return err
	}
	found.Format, found.Version = level, version
	failpoint.Hit("replica/level/raise")
	err = WriteIdentity(path, found)
	failpoint.Hit("replica/level/raised")
	return err
}

func ReadIdentity(path string) (Identity, error) {
	raw, err := os.ReadFile(path)
	if err != nil {
		return Identity{}, fmt.Errorf("read identity of data directory: %w", err)
	}
	var found Identity
	if err := json.Unmarshal(raw, &found); err != nil {
		return Identity{}, Damaged(path, err)
	}
	if found.Checksum != found.checksum() {
		return Identity{}, Damaged(path, errors.New("it does not match its checksum"))
	}
	return found, nil
}

// Epoch returns the epoch stored in a data directory.
func Epoch(dir string) (uint64, error) {
	found, err := ReadIdentity(filepath.Join(dir, IdentityFile))
	return found.Epoch, err
}

// unused verifies that a directory without an identity holds no more than an interrupted initialization
// leaves.
func unused(dir string) error {
	for _, name := range []string{LogDir, SnapshotsDir, MarkFile} {
		info, err := os.Stat(filepath.Join(dir, name))
		if err == nil && (name != MarkFile || info.Size() > 0) {
			return fmt.Errorf("the file is missing, but %s exists", name)
		}
	}
	return nil
}

func WriteIdentity(path string, i Identity) error {
	i.Checksum = i.checksum()
	raw, err := json.MarshalIndent(i, "", "  ")
	if err != nil {
		return fmt.Errorf("encode identity of data directory: %w", err)
	}
	if err := durable.ReplaceFile(path, append(raw, '\n'), 0o600); err != nil {
		return fmt.Errorf("write identity of data directory: %w", err)
	}
	return nil
}
