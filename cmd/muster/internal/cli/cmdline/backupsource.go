package cmdline

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/musterhq/muster/cmd/muster/internal/client/cluster/backupclient"
	"github.com/musterhq/muster/cmd/muster/internal/identity/datadir"
	"github.com/musterhq/muster/services/apiserver/backup"
	"github.com/musterhq/muster/services/apiserver/backup/storage"
)

// BackupSourceFlags configure how a backup is fetched and decrypted.
type BackupSourceFlags struct {
	BucketFlags
	keyFile string
	// VolumesFrom is the destination with the backups of the volumes, if the file is elsewhere.
	VolumesFrom string
}

// Add adds the flags to c.
func (f *BackupSourceFlags) Add(c *cobra.Command) {
	f.BucketFlags.Add(c)
	c.Flags().StringVar(&f.keyFile, "key-file", "", "recovery key `FILE` from muster backup key, or - for standard input (default: the keys that are saved alongside your kubeconfig, and those of servers on this machine)")
}

// Read calls use with a backup from a local file or from S3. For a restore, dataDir and wrapping describe the
// target server, whose previous data may hold the recovery key.
func (f *BackupSourceFlags) Read(c *cobra.Command, file, dataDir string, wrapping backup.KeyFiles, use func(backup.Source) error) error {
	if storage.IsS3(file) || storage.IsS3(f.VolumesFrom) {
		if err := f.complete(c); err != nil {
			return err
		}
	}
	source, err := f.source(c.Context(), file)
	if err != nil {
		return err
	}
	_, byServer := backup.ParseName(filepath.Base(file))
	source.Encrypted = byServer || f.keyFile != ""
	switch f.keyFile {
	case "":
		source.Histories = append(backupclient.LocalKeys(file, datadir.Default, dataDir, wrapping), backupclient.SavedKeys("")...)
		source.Keys = slices.Concat(source.Histories...)
	case "-":
		source.Keys, err = backup.ParseKeys(c.InOrStdin(), wrapping)
	default:
		source.Keys, err = backup.ReadKeys(f.keyFile, wrapping)
	}
	if err != nil {
		return fmt.Errorf("--key-file: %w", err)
	}
	if f.keyFile != "" {
		source.Histories = [][]backup.Key{source.Keys}
	}
	err = use(source)
	if locked := new(backup.KeyError); errors.As(err, &locked) {
		return fmt.Errorf("%w: set --key-file to the file that `muster backup key` wrote for that cluster, or to %s from the data directory of one of its servers", err, backup.KeyFile)
	}
	return err
}

func (f *BackupSourceFlags) source(ctx context.Context, file string) (backup.Source, error) {
	if !storage.IsS3(file) {
		if storage.IsS3(f.VolumesFrom) {
			return backup.File(file), nil
		}
		return backup.File(file), f.CheckUnused()
	}
	cut := strings.LastIndex(file, "/")
	if strings.Count(file, "/") < 3 || cut == len(file)-1 {
		return backup.Source{}, UsageError(fmt.Errorf("%s is not a file: `muster backup list %s` lists the backups there", file, file))
	}
	place, err := storage.New(storage.Config{Location: file[:cut], S3: f.s3})
	if err != nil {
		return backup.Source{}, UsageError(err)
	}
	return backup.Source{Name: file, Open: func() (io.ReadCloser, error) {
		content, err := place.Open(ctx, file[cut+1:])
		if err != nil {
			return nil, fmt.Errorf("open %s (`muster backup list s3://BUCKET/PREFIX` lists the backups): %w", file, err)
		}
		return content, nil
	}}, nil
}

// Volumes returns the destination with the backups of the volumes that belong to a file.
func (f *BackupSourceFlags) Volumes(file string) storage.Config {
	location := filepath.Dir(file)
	if storage.IsS3(file) {
		location = file[:strings.LastIndex(file, "/")]
	}
	location = cmp.Or(f.VolumesFrom, location)
	if !storage.IsS3(location) {
		return storage.Config{Location: location}
	}
	return storage.Config{Location: location, S3: f.s3}
}

// AboutBackupSource is part of the help of commands that read a backup.
const AboutBackupSource = `FILE is a local path or s3://BUCKET/PREFIX/NAME. An encrypted backup requires the
recovery key. The key is found automatically alongside your kubeconfig, and as root on
one of the cluster's servers. Elsewhere, use --key-file.`
