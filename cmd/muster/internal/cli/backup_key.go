package cli

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
	"github.com/musterhq/muster/cmd/muster/internal/client/cluster/backupclient"
	backupv1 "github.com/musterhq/muster/proto/muster/backup/v1"
)

const aboutKeyFile = `The default is muster-CLUSTER_ID-recovery.key alongside your kubeconfig, or in ~/.kube if
the kubeconfig is in a project or in a server's data directory.`

func newBackupKey() *cobra.Command {
	return keyCommand(false, &cobra.Command{
		Use:   "key [FILE]",
		Short: "Fetch the recovery key",
		Long: `Write the cluster's recovery key to FILE, or to standard output if FILE is -.
` + aboutKeyFile + `

Store the key away from the servers and the backups, for example in a password
manager. Anyone who has the key and a backup can read all Secrets and the CA key.
Without the key, you cannot restore a backup after losing the servers. After you have
fetched the key, ` + "`muster backup save`" + ` also encrypts its backups.

To change the key, use ` + "`muster rotate recovery-key`" + `.`,
		Example: "  muster backup key",
	})
}

func newRotateRecoveryKey() *cobra.Command {
	return keyCommand(true, &cobra.Command{
		Use:   "recovery-key [FILE]",
		Short: "Rotate the key that encrypts backups",
		Long: `Generate a new recovery key, and write it to FILE, or to standard output if FILE is -.
The cluster starts using the key after FILE is written. Existing backups are not
re-encrypted, so FILE also contains the older keys.

` + aboutKeyFile,
	})
}

// keyCommand makes c write the recovery keys, with a new one if replace is true.
func keyCommand(replace bool, c *cobra.Command) *cobra.Command {
	var flags accessFlags
	c.Args = cmdline.MaxArgs(1)
	c.RunE = func(c *cobra.Command, args []string) error {
		return flags.backups(func(client backupv1.BackupServiceClient) error {
			got, err := backupclient.Call(c.Context(), "fetch recovery key", client.GetKey, &backupv1.GetKeyRequest{Replace: replace})
			if err != nil {
				return err
			}
			if err := saveKeys(c, client, flags, args, got); err != nil {
				return err
			}
			c.PrintErrf("Backups are encrypted with the recovery key %s. Store it somewhere that survives the loss of all servers.\n", got.GetKeyId())
			if replace {
				c.PrintErrln("The old key still decrypts existing backups. Run `muster backup now` to take a backup with the new key.")
			}
			return nil
		})
	}
	flags.Add(c)
	return c
}

// saveKeys writes the keys to the file in args, or else to the default file.
func saveKeys(c *cobra.Command, client backupv1.BackupServiceClient, flags accessFlags, args []string, got *backupv1.GetKeyResponse) error {
	if len(args) == 0 {
		access, err := flags.Load()
		if err != nil {
			return err
		}
		path, err := backupclient.DefaultKeyFile(access.File, got)
		if err != nil {
			return err
		}
		if err := backupclient.SaveKeys(c.Context(), client, path, got); err != nil {
			return err
		}
		_, err = fmt.Fprintf(c.OutOrStdout(), "Saved the recovery key in %s.\n", path)
		return err
	}
	if args[0] != "-" {
		return backupclient.SaveKeys(c.Context(), client, args[0], got)
	}
	if _, err := c.OutOrStdout().Write(backupclient.FormatKeys(got)); err != nil {
		return fmt.Errorf("write recovery key: %w", err)
	}
	return backupclient.ConfirmKeys(c.Context(), client, got)
}
