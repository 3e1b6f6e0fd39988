package backup

import (
	"bufio"
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"hash"
	"io"
	"os"
	"slices"

	"github.com/musterhq/muster/internal/model/clusternetwork"
	"github.com/musterhq/muster/services/apiserver/internal/cluster"
	"github.com/musterhq/muster/services/apiserver/internal/store/snapshotfile"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// plainIntro begins snapshots of every format.
const plainIntro = "muster snapshot "

// Source is a backup file to read, local or remote.
type Source struct {
	// Name of the file, for messages.
	Name string
	// Open opens the file.
	Open func() (io.ReadCloser, error)
	// Keys are tried if it is encrypted.
	Keys []Key
	// Histories has the keys of each key file, the newest first. A restored cluster continues with the newest of its keys.
	Histories [][]Key
	// Encrypted rejects an unencrypted file, which anyone with write access to the destination could forge.
	Encrypted bool
	// Rehearsal makes Restore omit the backup destination and the receivers of alerts, which belong to the original.
	Rehearsal bool
	// AccessFiles are the access records that Restore applies, and AccessError is why some could not be read.
	AccessFiles []AccessFile
	AccessError error
}

// File returns a source for a local file.
func File(path string, keys ...Key) Source {
	return Source{Name: path, Keys: keys, Open: func() (io.ReadCloser, error) { return os.Open(path) }}
}

// content is a file being read, with the statistics so far.
type content struct {
	stream   *snapshotfile.Reader
	identity *Identity // nil if the file has none
	keyID    string

	file      *hashingReader
	resources map[string]*Resource
	plan      clusternetwork.Plan
	planErr   error
}

var errNotEncrypted = errors.New("the file should be encrypted but is not: it is damaged or has been replaced; to read a snapshot that was never encrypted, omit --key-file")

// errNotSnapshot is added to the error for a file that may not be a snapshot at all.
var errNotSnapshot = errors.New("the file is not a snapshot: was it written by `muster backup save`?")

// open reads a plain or encrypted file up to the start of its state.
func (s Source) open(from io.Reader) (c *content, err error) {
	c = &content{file: &hashingReader{from: from, sum: sha256.New()}, resources: map[string]*Resource{}}
	in := bufio.NewReader(c.file)
	if begins(in, ageIntro) {
		if in, c.keyID, err = decrypt(in, s.Keys, c.file); err != nil {
			return nil, err
		}
	} else if s.Encrypted {
		return nil, cmp.Or(c.file.err, errNotEncrypted)
	}
	// A file that was decrypted with the age tool has an identity too.
	if begins(in, identityIntro) {
		if c.identity, err = readIdentity(in); err != nil {
			return nil, err
		}
	}
	foreign := !begins(in, plainIntro)
	c.stream, err = snapshotfile.NewReader(in)
	switch {
	case err != nil && c.file.err != nil:
		return nil, c.file.err
	case err != nil && foreign && c.keyID == "":
		return nil, fmt.Errorf("%w (%w)", errNotSnapshot, err)
	}
	return c, err
}

func begins(in *bufio.Reader, text string) bool {
	first, _ := in.Peek(len(text)) // The next read fails again.
	return string(first) == text
}

// load reads the state into memory.
func (c *content) load() (*state.Store, *Summary, error) {
	store := state.New()
	if err := store.Restore(c.stream); err != nil {
		return nil, nil, err
	}
	view := store.View()
	for e := range view.All() {
		c.count(e)
	}
	summary, err := c.summary(view.Revision(), view.Index(), view.Level(), view.LevelVersion())
	return store, summary, err
}

func (c *content) count(e *state.Entry) {
	resource, ok := c.resources[e.Key.Resource]
	if !ok {
		resource = &Resource{Name: e.Key.Resource}
		c.resources[e.Key.Resource] = resource
	}
	resource.Objects++
	resource.Bytes += int64(e.Size())
	if cluster.HoldsNetworking(e) {
		c.plan, c.planErr = cluster.NetworkingIn(e)
	}
}

// summary describes a file that has been read completely.
func (c *content) summary(revision, index uint64, level uint32, version string) (*Summary, error) {
	if c.planErr != nil {
		return nil, c.planErr
	}
	header := c.stream.Header()
	s := &Summary{
		Cluster: header.Cluster, Server: header.Server, Time: header.Time, Revision: revision, Index: index,
		Level: level, MusterVersion: version, Networking: c.plan.OrDefault(), KeyID: c.keyID, HasIdentity: c.identity != nil,
		Size: c.file.size, SHA256: hex.EncodeToString(c.file.sum.Sum(nil)),
	}
	for _, resource := range c.resources {
		s.Resources = append(s.Resources, *resource)
	}
	slices.SortFunc(s.Resources, func(a, b Resource) int { return cmp.Compare(a.Name, b.Name) })
	return s, nil
}

// hashingReader hashes a file as it is read. It remembers read errors, to distinguish them from corruption.
type hashingReader struct {
	from io.Reader
	sum  hash.Hash
	size int64
	err  error
}

// Read implements io.Reader.
func (m *hashingReader) Read(p []byte) (int, error) {
	if m.err != nil {
		return 0, m.err
	}
	n, err := m.from.Read(p)
	m.sum.Write(p[:n]) // never fails
	m.size += int64(n)
	if err != nil && !errors.Is(err, io.EOF) {
		m.err = err
	}
	return n, err
}

// hint adds the remedy to the error for a corrupt file.
func hint(err error) error {
	if errors.Is(err, snapshotfile.ErrDamaged) && !errors.Is(err, errNotSnapshot) {
		return fmt.Errorf("%w; the file differs from what was saved: copy it again from its source, or use another backup", err)
	}
	return err
}
