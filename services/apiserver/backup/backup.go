// Package backup writes, inspects and restores backup files of the cluster state. A backup is either a plain
// snapshot, or a snapshot encrypted together with the cluster's identity (its CA and keys).
package backup

import (
	"fmt"
	"io"
	"os"
	"time"

	"github.com/musterhq/muster/internal/linux/durable"
	"github.com/musterhq/muster/internal/model/clusternetwork"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// Summary describes a file that has been fully read and verified.
type Summary struct {
	// Cluster is the cluster's ID, and Server the server that wrote the file. Both are empty for a snapshot
	// from a data directory.
	Cluster string `json:"cluster,omitempty"`
	Server  string `json:"server,omitempty"`
	// Time at which the state was taken, by the server's clock.
	Time time.Time `json:"time"`
	// Revision of the state, and Index of the last log entry that it holds.
	Revision uint64 `json:"revision"`
	Index    uint64 `json:"index"`
	// Level is the state's feature level, which a restored cluster keeps. Versions before MusterVersion may
	// not support it; MusterVersion is empty at level 1.
	Level         uint32 `json:"level"`
	MusterVersion string `json:"musterVersion,omitempty"`
	// Networking holds the cluster's CIDRs and domain, unless they are the defaults. A restored cluster keeps
	// them.
	Networking clusternetwork.Plan `json:"networking,omitzero"`
	// Resources of the state, ordered by name. Those that begin with "_" are
	// internal tables.
	Resources []Resource `json:"resources"`
	// KeyID identifies the recovery key of an encrypted file; empty otherwise.
	KeyID string `json:"keyID,omitempty"`
	// HasIdentity is true if the file contains the cluster's CA and keys.
	HasIdentity bool `json:"hasIdentity"`
	// Size of the file, in bytes, and SHA256 of it, in hex.
	Size   int64  `json:"size"`
	SHA256 string `json:"sha256"`
}

// Resource summarizes the objects of one resource.
type Resource struct {
	// Name in the form plural or plural.group.
	Name string `json:"name"`
	// Objects is their number, and Bytes their total stored size.
	Objects int   `json:"objects"`
	Bytes   int64 `json:"bytes"`
}

// Objects counts the objects of all resources, excluding internal tables.
func (s *Summary) Objects() (n int) {
	for _, r := range s.Resources {
		if r.Name[0] != '_' {
			n += r.Objects
		}
	}
	return n
}

// Inspect reads and verifies a whole file.
func Inspect(from Source) (*Summary, error) {
	file, err := from.Open()
	if err != nil {
		return nil, fmt.Errorf("inspect snapshot: %w", err)
	}
	defer file.Close()
	summary, err := from.scan(file)
	if err != nil {
		return nil, fmt.Errorf("inspect snapshot %s: %w", from.Name, hint(err))
	}
	return summary, nil
}

// CheckReplace returns an error if path holds a file that is not a snapshot.
func CheckReplace(path string) error {
	if (durable.Signature{Text: ageIntro + "-> " + labelType + " "}).CheckReplace(path) == nil {
		return nil
	}
	return durable.Signature{Type: "snapshot", Text: plainIntro}.CheckReplace(path)
}

// Save writes the parts that next returns, until io.EOF, to a file with mode 0600. It verifies the content
// while writing, and renames the file into place only once it is valid and synced. Verifying an encrypted
// file needs its key.
func Save(path string, next func() ([]byte, error), keys ...Key) (*Summary, error) {
	var summary *Summary
	err := durable.Replace(path, func(file *os.File) (err error) {
		summary, err = Source{Keys: keys}.scan(io.TeeReader(&partReader{next: next}, file))
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("save snapshot to %s: %w", path, err)
	}
	return summary, nil
}

// partReader reads a stream of parts.
type partReader struct {
	next func() ([]byte, error)
	rest []byte
}

// Read implements io.Reader.
func (r *partReader) Read(p []byte) (n int, err error) {
	for len(r.rest) == 0 {
		if r.rest, err = r.next(); err != nil {
			return 0, err
		}
	}
	n = copy(p, r.rest)
	r.rest = r.rest[n:]
	return n, nil
}

// scan reads and verifies a whole file.
func (s Source) scan(from io.Reader) (*Summary, error) {
	c, err := s.open(from)
	if err != nil {
		return nil, err
	}
	stored, err := state.Scan(c.stream, c.count)
	if err != nil {
		return nil, err
	}
	return c.summary(stored.GetRevision(), stored.GetIndex(), stored.GetFormat(), stored.GetVersion())
}
