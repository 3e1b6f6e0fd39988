package snapshotstore

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"strings"

	"github.com/hashicorp/raft"

	"github.com/musterhq/muster/services/apiserver/internal/store/replica/datadir"
)

// metaFormat is the format of meta.json.
const metaFormat = 2

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// checkedMeta is the content of a snapshot's meta.json.
type checkedMeta struct {
	Format   int               `json:"format"`
	Checksum uint32            `json:"checksum"` // CRC-32C of the encoded Meta
	Meta     raft.SnapshotMeta `json:"meta"`
}

// encodeMeta returns the content of meta.json.
func encodeMeta(meta raft.SnapshotMeta) ([]byte, error) {
	text, err := json.Marshal(meta)
	if err != nil {
		return nil, fmt.Errorf("encode snapshot metadata: %w", err)
	}
	text, err = json.Marshal(checkedMeta{Format: metaFormat, Checksum: crc32.Checksum(text, castagnoli), Meta: meta})
	if err != nil {
		return nil, fmt.Errorf("encode snapshot metadata: %w", err)
	}
	return append(text, '\n'), nil
}

// readMeta reads the metadata of the snapshot in dir.
func readMeta(dir string) (*raft.SnapshotMeta, error) {
	path := filepath.Join(dir, metaFile)
	raw, err := os.ReadFile(path)
	if err != nil {
		return nil, datadir.Unreadable(path, err)
	}
	meta, err := parseMeta(raw)
	if err == nil {
		err = validateMeta(meta, filepath.Base(dir))
	}
	if err != nil {
		return nil, datadir.Damaged(path, err)
	}
	return meta, nil
}

func parseMeta(raw []byte) (*raft.SnapshotMeta, error) {
	var sealed checkedMeta
	if err := json.Unmarshal(raw, &sealed); err != nil {
		return nil, err
	}
	// Require an exact re-encoding, so that the checksum also covers key names and white space, which JSON
	// parses leniently.
	again, err := encodeMeta(sealed.Meta)
	switch {
	case err != nil:
		return nil, err
	case !bytes.Equal(again, raw):
		return nil, errors.New("it does not match its checksum")
	}
	return &sealed.Meta, nil
}

// validateMeta checks the metadata against the directory's name, which repeats the term and index.
func validateMeta(meta *raft.SnapshotMeta, name string) error {
	if meta.ID != name || !strings.HasPrefix(name, fmt.Sprintf("%d-%d-", meta.Term, meta.Index)) {
		return fmt.Errorf("it describes snapshot %s of term %d and entry %d", meta.ID, meta.Term, meta.Index)
	}
	if len(meta.Configuration.Servers) == 0 || meta.ConfigurationIndex > meta.Index {
		return errors.New("it has no valid member configuration")
	}
	return nil
}
