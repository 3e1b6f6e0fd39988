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

// AddS3Flags adds the S3 flags, which servers and client commands share.
func AddS3Flags(c *cobra.Command, config *storage.S3Config) {
	f := c.Flags()
	f.StringVar(&config.Endpoint, "backup-s3-endpoint", "", "`URL` of the S3 endpoint for backups, such as https://s3.eu-central-1.amazonaws.com")
	f.StringVar(&config.Region, "backup-s3-region", "", "`REGION` of the S3 backup bucket (default: detected from the endpoint)")
	f.StringVar(&config.CredentialsFile, "backup-s3-credentials-file", "", "S3 credentials `FILE` with the lines \"aws_access_key_id = …\" and \"aws_secret_access_key = …\"")
	f.BoolVar(&config.CredentialChain, "backup-s3-credential-chain", false, "get S3 credentials as the AWS SDKs do: from the environment, a web identity, the shared files, the container endpoint or instance metadata")
	f.StringVar(&config.Addressing, "backup-s3-addressing", "", "`STYLE` of S3 URLs: path, virtual-host, or auto, which uses virtual-host for AWS, Google and Alibaba endpoints (default: auto)")
	f.StringVar(&config.CAFile, "backup-s3-ca-file", "", "PEM `FILE` with the CA certificate of the S3 endpoint (default: the system's CAs)")
}

// BucketFlags configure S3 for commands that read backups without a cluster.
type BucketFlags struct{ s3 storage.S3Config }

// Add adds the flags to c.
func (f *BucketFlags) Add(c *cobra.Command) { AddS3Flags(c, &f.s3) }

// CheckUnused rejects the flags. Call it when the location is not in S3.
func (f *BucketFlags) CheckUnused() error {
	if f.s3 != (storage.S3Config{}) {
		return UsageError(errors.New("the --backup-s3-* flags require an s3:// argument"))
	}
	return nil
}

// List returns the backups in a directory or a bucket, newest first.
func (f *BucketFlags) List(ctx context.Context, location string) ([]backupclient.Entry, error) {
	place, err := storage.New(storage.Config{Location: location, S3: f.s3})
	if err != nil {
		return nil, UsageError(err)
	}
	return backupclient.List(ctx, place)
}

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
	c.Flags().StringVar(&f.keyFile, "key-file", "", "recovery key `FILE` from muster backup key, or - for standard input (default: the keys of servers on this machine)")
}

// Read calls use with a backup from a local file or from S3. For a restore, dataDir and wrapping describe the
// target server, whose previous data may hold the recovery key.
func (f *BackupSourceFlags) Read(c *cobra.Command, file, dataDir string, wrapping backup.KeyFiles, use func(backup.Source) error) error {
	source, err := f.source(c.Context(), file)
	if err != nil {
		return err
	}
	_, byServer := backup.ParseName(filepath.Base(file))
	source.Encrypted = byServer || f.keyFile != ""
	switch f.keyFile {
	case "":
		source.Histories = backupclient.LocalKeys(file, datadir.Default, dataDir, wrapping)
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
	if location = cmp.Or(f.VolumesFrom, location); !storage.IsS3(location) {
		return storage.Config{Location: location}
	}
	return storage.Config{Location: location, S3: f.s3}
}

// AboutBackupSource is part of the help of commands that read a backup.
const AboutBackupSource = `FILE is a local path or s3://BUCKET/PREFIX/NAME. An encrypted backup requires the
recovery key. As root on one of the cluster's servers, the key is found automatically.
Elsewhere, use --key-file.`
