package cli

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
	"github.com/musterhq/muster/cmd/muster/internal/client/cluster/backupclient"
	"github.com/musterhq/muster/cmd/muster/internal/machine"
	"github.com/musterhq/muster/cmd/muster/internal/machine/restore"
	"github.com/musterhq/muster/services/apiserver/backup"
	"github.com/musterhq/muster/services/apiserver/backup/storage"
)

const aboutInitRestore = `

With --restore, the cluster begins with the newest backup that the recovery key opens.
The command waits until the volumes and pods are back, takes a new backup, and gives the
lost cluster's kubeconfig entry to the restored cluster. It stops if the original cluster
still responds. A machine with a lost node's name gets that node's labels and taints.

` + cmdline.AboutBucket

const initRestoreExample = `

  # After the loss of all machines
  muster machine init root@first root@second root@third --restore s3://backups/prod \
      --backup-s3-endpoint https://s3.example.com --key-file muster-recovery.key`

// initRestoreFlags are the flags with which `muster machine init` restores a cluster.
type initRestoreFlags struct {
	config  restore.Config
	bucket  cmdline.BucketFlags
	keyFile string
}

// add adds the flags and their help to `muster machine init`.
func (r *initRestoreFlags) add(c *cobra.Command) {
	c.Long += aboutInitRestore
	c.Example += initRestoreExample
	f := c.Flags()
	f.StringVar(&r.config.Location, "restore", "", "restore the cluster from the newest backup in this `LOCATION`: s3://BUCKET/PREFIX or a directory on this computer; or from one file in either")
	f.StringVar(&r.keyFile, "key-file", "", "recovery key `FILE` for --restore, or - for standard input (default: the key that is saved alongside your kubeconfig)")
	f.BoolVar(&r.config.Rehearsal, "rehearsal", false, "with --restore, create a test copy alongside the original cluster, without its backup destination and alert receivers")
	f.BoolVar(&r.config.AllowMissing, "allow-missing-data", false, "with --restore, continue if the backup lacks the data of some volumes, whose pods then do not start")
	r.bucket.Add(c)
}

// init creates a cluster, from a backup if the flags name one.
func (r *initRestoreFlags) init(c *cobra.Command, config machine.Config, kubeconfigPath string) (err error) {
	if err := r.check(c); err != nil {
		return cmdline.UsageError(err)
	}
	if r.config.Location == "" {
		return machine.Init(c.Context(), config, kubeconfigPath)
	}
	source := r.config
	source.Keys, err = r.readKeys(c)
	if err != nil {
		return fmt.Errorf("--key-file: %w", err)
	}
	if r.keyFile == "" {
		source.SavedKeys = backupclient.SavedKeys(kubeconfigPath)
	}
	source.Bucket = func(location string) (storage.Config, error) { return r.bucket.Resolve(c, location) }
	source.Kubeconfig = kubeconfigPath
	source.Timeout = config.Timeout
	source.Out, source.Progress, source.Stderr = config.Out, config.Progress, config.Stderr
	return machine.Restore(c.Context(), config, source)
}

// check keeps a script with an unset variable or a forgotten flag from creating an empty cluster.
func (r *initRestoreFlags) check(c *cobra.Command) error {
	if r.config.Location != "" {
		return nil
	}
	if c.Flags().Changed("restore") {
		return errors.New("--restore is empty: give s3://BUCKET/PREFIX, a directory or a file")
	}
	for _, name := range []string{"key-file", "rehearsal", "allow-missing-data"} {
		if c.Flags().Changed(name) {
			return fmt.Errorf("--%s requires --restore", name)
		}
	}
	if r.bucket.CheckUnused() != nil {
		return errors.New("the --backup-s3-* flags require --restore: to set up backups for a new cluster, run `muster backup setup` afterwards")
	}
	return nil
}

func (r *initRestoreFlags) readKeys(c *cobra.Command) ([]backup.Key, error) {
	switch r.keyFile {
	case "":
		return nil, nil
	case "-":
		return backup.ParseKeys(cmdline.Stdin(c), backup.KeyFiles{})
	}
	return backup.ReadKeys(r.keyFile, backup.KeyFiles{})
}
