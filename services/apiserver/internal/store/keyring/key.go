// Package keyring manages the keys that encrypt a server's log and snapshots. Each server generates its own
// keys and never shares them. They are stored in one file, optionally wrapped by a key from another medium.
//
// The cipher is XChaCha20-Poly1305. Its nonces are long enough to be random for any number of messages, so no
// counter has to survive crashes and disk copies. A busy log would exhaust random AES-GCM nonces within
// weeks.
package keyring

import (
	"crypto/cipher"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"time"

	"golang.org/x/crypto/chacha20poly1305"
)

var (
	// ErrKey means that the data may be intact, but its key is not available.
	ErrKey = errors.New("the key is missing")
	// ErrDamaged means that the key is correct and the data is corrupt.
	ErrDamaged = errors.New("it does not match its checksum")
)

const (
	idSize    = 8
	nonceSize = chacha20poly1305.NonceSizeX
	// Overhead is the size that a box (a sealed message) adds to its plaintext: key ID, nonce and tag.
	Overhead = idSize + nonceSize + chacha20poly1305.Overhead
)

// ID identifies a key without revealing anything about it.
type ID [idSize]byte

// String returns the ID in hexadecimal.
func (id ID) String() string { return hex.EncodeToString(id[:]) }

// Key is an encryption key. It is immutable and safe for concurrent use.
type Key struct {
	ID   ID
	Made time.Time
	// Rotation is the last rotation request known when the key was generated.
	Rotation uint64

	secret []byte
	cipher cipher.AEAD
}

func newKey(id ID, secret []byte) (*Key, error) {
	aead, err := chacha20poly1305.NewX(secret)
	if err != nil {
		return nil, err
	}
	return &Key{ID: id, secret: secret, cipher: aead}, nil
}

func randomKey() (*Key, error) {
	random := make([]byte, idSize+chacha20poly1305.KeySize)
	_, _ = rand.Read(random) // never fails
	return newKey(ID(random), random[idSize:])
}

// Seal encrypts plain and appends the box to to. Opening the box requires the same associated data, which is
// not stored.
func (k *Key) Seal(to, plain, associated []byte) []byte {
	to = append(slices.Grow(to, len(plain)+Overhead), k.ID[:]...)
	to = to[:len(to)+nonceSize]
	nonce := to[len(to)-nonceSize:]
	_, _ = rand.Read(nonce) // never fails
	return k.cipher.Seal(to, nonce, plain, associated)
}

// open decrypts a box in place.
func (k *Key) open(box, associated []byte) ([]byte, error) {
	if len(box) < Overhead || ID(box) != k.ID {
		return nil, ErrDamaged
	}
	nonce, sealed := box[idSize:idSize+nonceSize], box[idSize+nonceSize:]
	plain, err := k.cipher.Open(sealed[:0], nonce, sealed, associated)
	if err != nil {
		return nil, ErrDamaged
	}
	return plain, nil
}

// Unseal decrypts a box in place. The caller must have verified a checksum of the box, or a corrupt ID would
// be reported as a missing key.
func (r *Ring) Unseal(box, associated []byte) ([]byte, error) {
	if len(box) < Overhead {
		return nil, ErrDamaged
	}
	key, err := r.find(ID(box))
	if err != nil {
		return nil, err
	}
	return key.open(box, associated)
}

func (r *Ring) find(id ID) (*Key, error) {
	now := r.now()
	for _, keys := range [][]*Key{now.keys, now.retired} {
		if i := slices.IndexFunc(keys, func(k *Key) bool { return k.ID == id }); i >= 0 {
			return keys[i], nil
		}
	}
	return nil, fmt.Errorf("%w: the data is encrypted with key %s, which is not in %s; restore the key file that belongs to this data, or %s", ErrKey, id, r.path, lostKeyHint)
}

// lostKeyHint is the remedy for a lost key.
const lostKeyHint = "remove this server (`muster member remove NAME`), move the server's directory (by default /var/lib/muster/server) away and rejoin; if it is the only server, restore a backup"
