package wireguard

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/sha512"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"math/big"
	"os"
	"path/filepath"
	"slices"
	"time"

	"golang.zx2c4.com/wireguard/wgctrl/wgtypes"

	"github.com/musterhq/muster/internal/linux/durable"
)

const keyFile = "wireguard.key"

// Key is a node's private key. WireGuard's X25519 key cannot sign, so it is derived from an Ed25519 seed
// (RFC 7748, section 4.1), with which the node proves that the key is its own.
type Key struct {
	Node    string    `json:"node"`
	Seed    []byte    `json:"seed"`
	Created time.Time `json:"created"`
}

// LoadKey reads a node's key from dir. It creates a key if the file is missing or damaged, or was copied from
// another node.
func LoadKey(dir, node string) (Key, error) {
	content, err := os.ReadFile(filepath.Join(dir, keyFile))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return Key{}, fmt.Errorf("read the WireGuard key: %w", err)
	}
	var k Key
	if json.Unmarshal(content, &k) == nil && k.Node == node && len(k.Seed) == ed25519.SeedSize {
		return k, nil
	}
	return NewKey(dir, node)
}

// NewKey creates a key, and replaces the key in dir with it.
func NewKey(dir, node string) (Key, error) {
	k := Key{Node: node, Seed: make([]byte, ed25519.SeedSize), Created: time.Now()}
	_, _ = rand.Read(k.Seed)
	content, err := json.Marshal(k)
	if err == nil {
		err = os.MkdirAll(dir, 0o700)
	}
	if err == nil {
		err = durable.ReplaceFile(filepath.Join(dir, keyFile), content, 0o600)
	}
	if err != nil {
		return Key{}, fmt.Errorf("save a new WireGuard key: %w", err)
	}
	return k, nil
}

// Private returns the key of the WireGuard interface.
func (k Key) Private() wgtypes.Key {
	sum := sha512.Sum512(k.Seed)
	sum[0] &= 248
	sum[31] = sum[31]&127 | 64
	return wgtypes.Key(sum[:wgtypes.KeyLen])
}

// Public returns the key by which peers know the node.
func (k Key) Public() wgtypes.Key { return k.Private().PublicKey() }

// Proof returns the Ed25519 public key and its signature of the node's name, in base64.
func (k Key) Proof() string {
	signer := ed25519.NewKeyFromSeed(k.Seed)
	return base64.StdEncoding.EncodeToString(slices.Concat(signer.Public().(ed25519.PublicKey), ed25519.Sign(signer, statement(k.Node))))
}

func statement(node string) []byte { return []byte("muster WireGuard key of node " + node) }

// Verify parses a public key, and checks that the owner of the private key wrote proof for this node.
func Verify(node, key, proof string) (wgtypes.Key, error) {
	public, err := wgtypes.ParseKey(key)
	if err != nil {
		return wgtypes.Key{}, errors.New("the key is not 32 bytes in base64")
	}
	raw, err := base64.StdEncoding.DecodeString(proof)
	if err != nil || len(raw) != ed25519.PublicKeySize+ed25519.SignatureSize {
		return wgtypes.Key{}, errors.New("the key's proof is missing or malformed")
	}
	signer, signature := raw[:ed25519.PublicKeySize], raw[ed25519.PublicKeySize:]
	if public == (wgtypes.Key{}) || toX25519(signer) != public || !ed25519.Verify(signer, statement(node), signature) {
		return wgtypes.Key{}, errors.New("the key belongs to another node")
	}
	return public, nil
}

// toX25519 maps an Ed25519 public key to u = (1+y)/(1-y). It returns the zero key if y is 1.
func toX25519(edwards []byte) (out wgtypes.Key) {
	one := big.NewInt(1)
	prime := new(big.Int).Sub(new(big.Int).Lsh(one, 255), big.NewInt(19))
	bigEndian := slices.Clone(edwards)
	slices.Reverse(bigEndian)
	bigEndian[0] &= 127 // the sign of x
	y := new(big.Int).SetBytes(bigEndian)
	u := new(big.Int).Sub(one, y)
	if u.ModInverse(u.Mod(u, prime), prime) != nil {
		u.Mul(u, y.Add(y, one)).Mod(u, prime).FillBytes(out[:])
		slices.Reverse(out[:])
	}
	return out
}

// HasKey reports whether a key is saved in a directory.
func HasKey(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, keyFile))
	return err == nil
}
