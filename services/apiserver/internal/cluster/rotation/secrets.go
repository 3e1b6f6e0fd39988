package rotation

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/musterhq/muster/internal/security/pki"
	rotationv1 "github.com/musterhq/muster/proto/muster/rotation/v1"
	"github.com/musterhq/muster/services/apiserver/internal/auth/serviceaccount"
)

// Keys are the keys that a server uses at one step. A key that was never rotated is empty.
type Keys struct {
	// Authority is the CA.
	Authority *pki.CA
	// Renew requests reissuing certificates that were not signed by the current signing CA.
	Renew bool
	// Gossip are the gossip keys; the first one encrypts.
	Gossip [][]byte
	// Signing are the ServiceAccount signing keys in PEM; the first one signs.
	Signing []byte
}

// secret is a key, and the one that it replaces until that is dropped.
type secret struct {
	Old []byte `json:"old,omitempty"`
	New []byte `json:"new"`
	// OldCert and NewCert are set for a CA.
	OldCert []byte `json:"oldCert,omitempty"`
	NewCert []byte `json:"newCert,omitempty"`
}

// secrets holds every key that was ever rotated, for members that were offline.
type secrets map[rotationv1.Key]secret

// inOrder returns the keys of a phase, with the one in use first.
func (s secret) inOrder(phase rotationv1.Phase) [][]byte {
	switch phase {
	case idle, drop:
		return [][]byte{s.New}
	case trust:
		return [][]byte{s.Old, s.New}
	}
	return [][]byte{s.New, s.Old}
}

// authority returns the CA of a phase. Its last key signs server certificates. That stays the old key until
// the administrator finishes, so clients that trust only the old CA keep working.
func (s secret) authority(phase rotationv1.Phase) (*pki.CA, error) {
	keys := s.inOrder(phase)
	if phase == trust || phase == switched {
		keys = append(keys, keys[0])
	}
	return pki.ParseCA(slices.Concat(s.OldCert, s.NewCert), slices.Concat(keys...))
}

// keys returns the keys for the record's step.
func (s secrets) keys(r record) (k Keys, err error) {
	if one, ok := s[gossip]; ok {
		k.Gossip = one.inOrder(r.phaseOf(gossip))
	}
	if one, ok := s[signing]; ok {
		k.Signing = slices.Concat(one.inOrder(r.phaseOf(signing))...)
	}
	if one, ok := s[ca]; ok {
		k.Renew = renews(r.phaseOf(ca))
		k.Authority, err = one.authority(r.phaseOf(ca))
	}
	return k, err
}

// renews reports whether every server signs with the new key in a phase.
func renews(phase rotationv1.Phase) bool { return phase != trust && phase != use }

// generate creates the successor of one of the server's keys. Only the signing key has an algorithm.
func generate(key rotationv1.Key, held Keys, algorithm string) (s secret, err error) {
	switch key {
	case gossip:
		s = secret{Old: held.Gossip[0], New: make([]byte, 32)}
		_, _ = rand.Read(s.New) // never fails
	case signing:
		s.Old = append(slices.Clone(held.Signing), '\n') // The file may have been edited.
		s.New, err = serviceaccount.NewKey(algorithm)
	default:
		// Keep the name, which servers send to clients as the acceptable issuer.
		next, err := pki.NewCA(held.Authority.ClusterName())
		if err != nil {
			return s, err
		}
		s = secret{Old: held.Authority.KeyPEM(), OldCert: held.Authority.CertificatePEM(), New: next.KeyPEM(), NewCert: next.CertificatePEM()}
	}
	return s, err
}

func (r record) open(by *pki.CA) (secrets, error) {
	s := secrets{}
	if len(r.Sealed) == 0 {
		return s, nil
	}
	text, err := by.Open(r.Sealed)
	if err == nil {
		err = json.Unmarshal(text, &s)
	}
	if err != nil {
		return nil, fmt.Errorf("read the cluster's keys: %w", err)
	}
	return s, nil
}

func (s secrets) seal(by *pki.CA) ([]byte, error) {
	text, err := json.Marshal(s)
	if err != nil {
		return nil, err
	}
	return by.Seal(text)
}

// dropOldKey removes the old key from a record. After a CA rotation, the old CA can no longer decrypt the
// record.
func (r *record) dropOldKey(by *pki.CA) error {
	s, err := r.open(by)
	if err != nil {
		return err
	}
	s[r.Key] = secret{New: s[r.Key].New, NewCert: s[r.Key].NewCert}
	if r.Key == ca {
		if by, err = s[ca].authority(drop); err != nil {
			return err
		}
	}
	r.Sealed, err = s.seal(by)
	return err
}
