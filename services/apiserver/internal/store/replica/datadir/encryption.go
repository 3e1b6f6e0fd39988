package datadir

import (
	"bytes"
	"fmt"
	"path/filepath"
	"sync"

	"github.com/hashicorp/raft"
	"google.golang.org/protobuf/proto"

	"github.com/musterhq/muster/internal/model/level"
	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
	"github.com/musterhq/muster/services/apiserver/internal/store/keyring"
	"github.com/musterhq/muster/services/apiserver/internal/store/snapshotfile"
)

// KeyManager decides which key, if any, encrypts new data in a data directory.
type KeyManager struct {
	dir      string
	supports uint32
	Ring     *keyring.Ring

	// mu is held while the keys or the log change. Acquiring it thus guarantees that no entry is still being
	// written with an older key.
	mu        sync.Mutex
	plaintext bool // user data may have been stored unencrypted
	closed    bool
}

func OpenKeys(config Config) (*KeyManager, error) {
	path := filepath.Join(config.Dir, keysFile)
	ring, err := keyring.Open(path, config.KeyFiles)
	if err != nil {
		return nil, Unreadable(path, err)
	}
	if config.KeyFiles.SharesDisk(config.Dir) {
		config.Logger.Warn("the encryption key file is on the same file system as the data, "+
			"so it is lost or stolen with the disk; move it to another medium", "path", config.KeyFiles.Key)
	}
	return &KeyManager{dir: config.Dir, supports: config.Supports, Ring: ring}, nil
}

// Close blocks further level changes, because another process may take over the directory.
func (v *KeyManager) Close() error {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.closed = true
	return nil
}

// RequireLevel records that data stored from now on needs a feature level. The identity file is updated
// before a key is created, so that older versions reject the directory as too new rather than as corrupt.
func (v *KeyManager) RequireLevel(required uint32, version string) error {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.closed {
		return ErrStopped
	}
	if err := raiseFormat(v.dir, required, version); err != nil || required < level.Encryption || v.Ring.Current() != nil {
		return err
	}
	return v.Ring.Add(0, v.plaintext)
}

// Start runs after a starting member has read all its data. It creates the key if a crash prevented that. It
// also rotates the key if the wrapping has changed, because the old form may survive in the disk's free
// blocks.
func (v *KeyManager) Start() error {
	if err := v.Ring.Sweep(); err != nil {
		return fmt.Errorf("remove partly written key files: %w", err)
	}
	if v.Ring.NeedsRewrap() {
		return v.Rotate(v.Ring.Current().Rotation)
	}
	own, err := ReadIdentity(filepath.Join(v.dir, IdentityFile))
	if err != nil {
		return err
	}
	return v.RequireLevel(own.Format, own.Version)
}

// Rotate switches to a new key.
func (v *KeyManager) Rotate(rotation uint64) error {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.Ring.Add(rotation, false)
}

// Retire deletes all keys but the current one.
func (v *KeyManager) Retire() error {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.Ring.Retire()
}

// KeyForEntries returns the key for entries about to be written, or nil. The caller holds the lock until they
// are written.
func (v *KeyManager) KeyForEntries(logs []*raft.Log) *keyring.Key {
	key := v.Ring.Current()
	for i := 0; key == nil && !v.plaintext && i < len(logs); i++ {
		_, raises := RaiseOf(logs[i].Data)
		v.plaintext = logs[i].Type == raft.LogCommand && !raises
	}
	return key
}

// KeyForSnapshot returns the key for a snapshot that starts with begin, or nil. A snapshot from the leader
// may be this member's first notice of a new level.
func (v *KeyManager) KeyForSnapshot(begin []byte) (*keyring.Key, error) {
	header, err := snapshotfile.ReadHeader(bytes.NewReader(begin))
	if err == nil && header.Level >= level.Encryption && header.Level <= v.supports { // an unsupported level is rejected later
		if err := v.RequireLevel(header.Level, header.LevelVersion); err != nil {
			return nil, err
		}
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	key := v.Ring.Current()
	v.plaintext = v.plaintext || key == nil
	return key, nil
}

// BeforeAppend inspects an incoming append before it is stored. If a committed entry raises the level,
// encryption starts immediately instead of when the entry is applied. A joining or returning member thus
// writes none of the later entries unencrypted.
func (v *KeyManager) BeforeAppend(request *raft.AppendEntriesRequest) {
	if v == nil || v.Ring.Current() != nil {
		return
	}
	for _, entry := range request.Entries {
		data, raises := RaiseOf(entry.Data)
		if !raises || entry.Type != raft.LogCommand || entry.Index > request.LeaderCommitIndex {
			continue
		}
		if to := (&storev1.Raise{}); proto.Unmarshal(data, to) == nil && to.GetLevel() <= v.supports {
			_ = v.RequireLevel(to.GetLevel(), to.GetVersion()) // retried when the entry is applied, where an error is fatal
		}
	}
}

// Lock blocks key changes. The log store holds the lock while it modifies the log.
func (v *KeyManager) Lock() { v.mu.Lock() }

// Unlock allows key changes again.
func (v *KeyManager) Unlock() { v.mu.Unlock() }

// SetPlaintext records whether the directory may hold unencrypted user data. Call it once, after the
// existing data has been read and before Raft starts.
func (v *KeyManager) SetPlaintext(may bool) { v.plaintext = may }
