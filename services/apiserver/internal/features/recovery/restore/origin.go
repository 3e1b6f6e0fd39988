package restore

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/musterhq/muster/internal/linux/durable"
	"github.com/musterhq/muster/internal/restic"
	"github.com/musterhq/muster/services/apiserver/backup"
	"github.com/musterhq/muster/services/apiserver/backup/storage"
	"github.com/musterhq/muster/services/apiserver/backup/volumerepo"
)

// originFile, in the data directory of a restored server, describes the destination that it was restored from.
const originFile = "restored-from.json"

// origin is the content of originFile. Its files are relative to the data directory.
type origin struct {
	Location        string `json:"location"`
	Endpoint        string `json:"endpoint,omitempty"`
	Region          string `json:"region,omitempty"`
	CredentialsFile string `json:"credentialsFile,omitempty"`
	CAFile          string `json:"caFile,omitempty"`
	CredentialChain bool   `json:"credentialChain,omitempty"`
	Addressing      string `json:"addressing,omitempty"`
}

// saveOrigin copies the credentials too, because the service may not be able to read the administrator's files.
func saveOrigin(dataDir, location string, s3 storage.S3Config) error {
	s3, err := s3.Inline()
	if err != nil {
		return err
	}
	credentialsFile, credentialsErr := writeInto(dataDir, "restored-from.credentials", s3.Credentials)
	caFile, caErr := writeInto(dataDir, "restored-from.crt", s3.CA)
	o := origin{
		Location:        location,
		Endpoint:        s3.Endpoint,
		Region:          s3.Region,
		CredentialsFile: credentialsFile,
		CAFile:          caFile,
		CredentialChain: s3.CredentialChain,
		Addressing:      s3.Addressing,
	}
	content, err := json.MarshalIndent(o, "", "  ")
	if err := errors.Join(credentialsErr, caErr, err); err != nil {
		return err
	}
	return durable.ReplaceFile(filepath.Join(dataDir, originFile), content, 0o600)
}

// writeInto writes a file to the data directory, and returns its name. It returns "" if there is no content.
func writeInto(dataDir, name, content string) (string, error) {
	if content == "" {
		return "", nil
	}
	return name, durable.ReplaceFile(filepath.Join(dataDir, name), []byte(content), 0o600)
}

// loadOrigin returns nil if the server remembers no destination.
func loadOrigin(dataDir string) (storage.Storage, error) {
	path := filepath.Join(dataDir, originFile)
	content, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	var o origin
	if err == nil {
		err = json.Unmarshal(content, &o)
	}
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", path, err)
	}
	for _, file := range []*string{&o.CredentialsFile, &o.CAFile} {
		if *file != "" && !filepath.IsAbs(*file) {
			*file = filepath.Join(dataDir, *file)
		}
	}
	return storage.New(storage.Config{
		Location: o.Location,
		S3: storage.S3Config{
			Endpoint:        o.Endpoint,
			Region:          o.Region,
			CredentialsFile: o.CredentialsFile,
			CAFile:          o.CAFile,
			CredentialChain: o.CredentialChain,
			Addressing:      o.Addressing,
		},
	})
}

// findSnapshot returns the repository in a destination that has a volume's snapshot.
func findSnapshot(ctx context.Context, tree storage.Tree, data backup.Volume) (restic.Backend, restic.ID, error) {
	id, err := restic.ParseID(data.Snapshot)
	if err != nil {
		return nil, id, err
	}
	backend := volumerepo.Backend(tree, data.Repository)
	_, err = backend.Load(ctx, restic.FileName("snapshots", id), 0, 0)
	if errors.Is(err, fs.ErrNotExist) {
		err = fmt.Errorf("snapshot %.8s is not in %s: %w", data.Snapshot, data.Repository, fs.ErrNotExist)
	}
	return backend, id, err
}

// withFirstLocation adds the directory that a volume's backup was written to, if this machine has it. A restore that was
// pending in a backup may need a destination of an earlier cluster.
func withFirstLocation(destinations []storage.Storage, data backup.Volume) []storage.Storage {
	listed := slices.ContainsFunc(destinations, func(d storage.Storage) bool { return d.Location() == data.Location })
	if listed || !filepath.IsAbs(data.Location) {
		return destinations
	}
	if _, err := os.Stat(filepath.Join(data.Location, data.Repository)); err != nil {
		return destinations
	}
	first, err := storage.New(storage.Config{Location: data.Location})
	if err != nil {
		return destinations
	}
	return append(slices.Clip(destinations), first)
}

// withSnapshot calls use with the first of the destinations that has a volume's snapshot. If use is nil, it only
// looks for the snapshot.
func withSnapshot(ctx context.Context, destinations []storage.Storage, data backup.Volume, use func(*restic.Repository, restic.ID) error) (missing error) {
	if data.Password == "" {
		return errors.New("the cluster was restored from an unencrypted snapshot, which lacks the password of the volume's backup: " +
			"restore an encrypted backup, or get the data with `muster backup restore --pvc NAME --as NEW-NAME`")
	}
	for _, destination := range withFirstLocation(destinations, data) {
		tree, err := destination.Tree()
		if err != nil {
			missing = errors.Join(missing, fmt.Errorf("%s: %w", destination.Location(), err))
			continue
		}
		defer tree.Close()
		backend, id, err := findSnapshot(ctx, tree, data)
		if err != nil {
			missing = errors.Join(missing, fmt.Errorf("%s: %w", destination.Location(), err))
			continue
		}
		if use == nil {
			return nil
		}
		repository, err := restic.Open(ctx, backend, data.Password)
		if err != nil {
			return err
		}
		return use(repository, id)
	}
	err := fmt.Errorf("the server cannot read the volume's backup, which was written to %s: choose that destination with `muster backup setup`", data.Location)
	return errors.Join(err, missing)
}
