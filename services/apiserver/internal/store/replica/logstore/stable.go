package logstore

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"runtime"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"github.com/musterhq/muster/internal/process/failpoint"
	"github.com/musterhq/muster/services/apiserver/internal/store/replica/datadir"
)

// The keys under which Raft stores its current term, and the term and candidate of its last vote.
const (
	TermKey      = "CurrentTerm"
	VoteKey      = "LastVoteTerm"
	CandidateKey = "LastVoteCand"
)

// checksumStore adds a checksum to the values in Raft's stable store: the term and the vote.
type checksumStore struct{ raft.StableStore }

// Set stores a value.
func (s checksumStore) Set(key, value []byte) error {
	sum := crc32.Update(crc32.Checksum(key, castagnoli), castagnoli, value)
	failpoint.Hit("replica/vote/store")
	if err := s.StableStore.Set(key, binary.LittleEndian.AppendUint32(append([]byte(nil), value...), sum)); err != nil {
		return fmt.Errorf("store %s: %w", key, err)
	}
	failpoint.Hit("replica/vote/stored")
	return nil
}

// Get returns a value, or nothing if it was never set.
func (s checksumStore) Get(key []byte) ([]byte, error) {
	b, err := s.StableStore.Get(key)
	if err != nil || len(b) == 0 {
		return nil, err
	}
	n := len(b) - crc32.Size
	if n < 0 || binary.LittleEndian.Uint32(b[n:]) != crc32.Update(crc32.Checksum(key, castagnoli), castagnoli, b[:n]) {
		return nil, fmt.Errorf("%w: the log's %s does not match its checksum", datadir.ErrDamaged, key)
	}
	return b[:n], nil
}

// SetUint64 stores a number.
func (s checksumStore) SetUint64(key []byte, value uint64) error {
	return s.Set(key, binary.LittleEndian.AppendUint64(nil, value))
}

// GetUint64 returns a number, or 0 if it was never set.
func (s checksumStore) GetUint64(key []byte) (uint64, error) {
	b, err := s.Get(key)
	if err != nil || len(b) == 0 {
		return 0, err
	}
	if len(b) != 8 {
		return 0, fmt.Errorf("%w: the log's %s is not a number", datadir.ErrDamaged, key)
	}
	return binary.LittleEndian.Uint64(b), nil
}

// failStopStore is the stable store of a running Raft. Raft would panic if it cannot store its term, so this
// stops the member and exits the calling goroutine instead.
type failStopStore struct {
	raft.StableStore
	term *atomic.Uint64 // Raft's current term
	fail func(error)
}

// SetUint64 stores a number. It skips the write if the value is unchanged, as when Raft starts.
func (s failStopStore) SetUint64(key []byte, value uint64) error {
	if string(key) == TermKey {
		s.term.Store(value)
	}
	if was, err := s.GetUint64(key); err == nil && was == value && value > 0 {
		return nil
	}
	if err := s.StableStore.SetUint64(key, value); err != nil {
		s.fail(err)
		runtime.Goexit()
	}
	return nil
}

// FailStop returns the stable store for a running Raft. It publishes every new term in term, and calls fail
// if a write fails.
func (s *Store) FailStop(term *atomic.Uint64, fail func(error)) raft.StableStore {
	return failStopStore{s.Stable, term, fail}
}
