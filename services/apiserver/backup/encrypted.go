package backup

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"filippo.io/age"

	"github.com/musterhq/muster/services/apiserver/internal/cluster"
	"github.com/musterhq/muster/services/apiserver/internal/store/snapshotfile"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// An encrypted backup is an age file (https://age-encryption.org/v1) that `age -d` can open. It contains the
// cluster's identity and a snapshot.
const (
	ageIntro = "age-encryption.org/v1\n"
	// labelType is the type of a header stanza that only names the key.
	labelType = "muster-key"
)

// KeyError means that none of the keys decrypts a file.
type KeyError struct {
	// ID of the required key; empty if the file does not name it.
	ID string
}

// Error names the key.
func (e *KeyError) Error() string {
	if e.ID == "" {
		return "the file is encrypted, and no available recovery key decrypts it"
	}
	return fmt.Sprintf("the file is encrypted with the recovery key %.16q, which was not found", e.ID)
}

// Origin identifies the cluster and server that a state comes from.
type Origin struct {
	Cluster, Server string
	Identity        Identity
	// Time at which the state was taken.
	Time time.Time
}

// Write streams an encrypted backup of a state.
func Write(to io.Writer, key Key, from Origin, view state.View) error {
	identity, err := key.parse()
	if err != nil {
		return err
	}
	out, err := age.Encrypt(to, &label{id: key.ID()}, identity.Recipient())
	if err != nil {
		return err
	}
	if err := from.Identity.write(out); err != nil {
		return err
	}
	image := view.Image().Without(cluster.KeptSecretsTable)
	header := snapshotfile.Header{
		Cluster: from.Cluster, Server: from.Server, Revision: image.Revision(), Index: image.Index(), Entries: image.Entries(), Time: from.Time.UTC(),
	}
	if err := snapshotfile.Write(out, header, image.Write); err != nil {
		return err
	}
	return out.Close()
}

// decrypt returns the plaintext of an encrypted file, and the ID of its key.
func decrypt(in io.Reader, keys []Key, file *hashingReader) (*bufio.Reader, string, error) {
	named := new(label)
	identities := []age.Identity{named}
	for _, key := range keys {
		identity, err := key.parse()
		if err != nil {
			return nil, "", err
		}
		identities = append(identities, labelFirst{identity})
	}
	plain, err := age.Decrypt(in, identities...)
	noMatch := new(age.NoIdentityMatchError)
	switch {
	case errors.As(err, &noMatch) && !slices.ContainsFunc(keys, func(k Key) bool { return k.ID() == named.id }):
		return nil, "", &KeyError{ID: named.id}
	case err != nil:
		return nil, "", decrypted{file: file}.classify(err)
	case named.id == "":
		named.id = "not told"
	}
	return bufio.NewReader(decrypted{plain, file}), named.id, nil
}

// labelFirst hides an identity's type. age tries its native identities first, and would then never pass the
// header to the label.
type labelFirst struct{ age.Identity }

// label is a recipient that only writes the ID of the key, and an identity that only reads it.
type label struct{ id string }

// Wrap implements age.Recipient.
func (l *label) Wrap([]byte) ([]*age.Stanza, error) {
	return []*age.Stanza{{Type: labelType, Args: []string{l.id}}}, nil
}

// Unwrap implements age.Identity.
func (l *label) Unwrap(stanzas []*age.Stanza) ([]byte, error) {
	for _, s := range stanzas {
		if s.Type == labelType && len(s.Args) == 1 {
			l.id = s.Args[0]
		}
	}
	return nil, age.ErrIncorrectIdentity
}

// decrypted distinguishes corruption from read errors.
type decrypted struct {
	from io.Reader
	file *hashingReader
}

// Read returns only authenticated bytes.
func (d decrypted) Read(p []byte) (int, error) {
	n, err := d.from.Read(p)
	if err == nil || err == io.EOF { //nolint:errorlint // A wrapped EOF means a truncated file.
		return n, err
	}
	return n, d.classify(err)
}

func (d decrypted) classify(err error) error {
	if d.file.err != nil {
		return d.file.err
	}
	return fmt.Errorf("%w: before offset %d: %.200s", snapshotfile.ErrDamaged, d.file.size, err.Error())
}
