package backup

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"github.com/musterhq/muster/services/apiserver/internal/store/snapshotfile"
)

const (
	// identityIntro is followed by a line of JSON, and that by the snapshot.
	identityIntro = "muster identity 1\n"
	// maxIdentitySize limits both lines, in bytes.
	maxIdentitySize = 256 << 10
)

// Identity is the CA and keys that a cluster's servers share. Restoring it keeps issued certificates and
// tokens valid.
type Identity struct {
	// CACertificate, CAKey and ServiceAccountKey are the files of a server, in PEM.
	CACertificate     []byte `json:"caCertificate"`
	CAKey             []byte `json:"caKey"`
	ServiceAccountKey []byte `json:"serviceAccountKey"`
	GossipKey         []byte `json:"gossipKey"`
	// Epoch of the cluster. A server stops when it meets a later epoch.
	Epoch uint64 `json:"epoch,omitempty"`
}

func (i Identity) write(to io.Writer) error {
	if _, err := io.WriteString(to, identityIntro); err != nil {
		return err
	}
	return json.NewEncoder(to).Encode(i)
}

func readIdentity(in *bufio.Reader) (*Identity, error) {
	var text []byte
	for lines := 0; lines < 2; {
		b, err := in.ReadByte()
		switch {
		case errors.Is(err, io.EOF), len(text) > maxIdentitySize:
			return nil, fmt.Errorf("%w: the cluster's identity is truncated", snapshotfile.ErrDamaged)
		case err != nil:
			return nil, err
		case b == '\n':
			lines++
		}
		text = append(text, b)
	}
	identity := new(Identity)
	if json.Unmarshal(text[len(identityIntro):], identity) != nil { // Its error may quote keys.
		return nil, fmt.Errorf("%w: the cluster's identity is not readable", snapshotfile.ErrDamaged)
	}
	return identity, nil
}
