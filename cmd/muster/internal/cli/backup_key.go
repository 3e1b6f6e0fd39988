package cli

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
	"github.com/musterhq/muster/cmd/muster/internal/client/cluster/backupclient"
	"github.com/musterhq/muster/internal/linux/durable"
	backupv1 "github.com/musterhq/muster/proto/muster/backup/v1"
	"github.com/musterhq/muster/services/apiserver/backup"
)

func newBackupKey() *cobra.Command {
	var replace bool
	c := keyCommand(&replace, &cobra.Command{
		Use:   "key FILE",
		Short: "Fetch the recovery key",
		Long: `Write the cluster's recovery key to FILE, or to standard output if FILE is -.

Store the key away from the servers and the backups, for example in a password
manager. Anyone who has the key and a backup can read all Secrets and the CA key.
Without the key, you cannot restore a backup after losing the servers. After you have
fetched the key, ` + "`muster backup save`" + ` also encrypts its backups.

To change the key, use ` + "`muster rotate recovery-key`" + `.`,
		Example: "  muster backup key recovery.key",
	})
	c.Flags().BoolVar(&replace, "replace", false, "the same as muster rotate recovery-key")
	_ = c.Flags().MarkHidden("replace") // cannot fail: the flag exists
	return c
}

func newRotateRecoveryKey() *cobra.Command {
	replace := true
	return keyCommand(&replace, &cobra.Command{
		Use:   "recovery-key FILE",
		Short: "Rotate the key that encrypts backups",
		Long: `Generate a new recovery key, and write it to FILE, or to standard output if FILE is -.
The cluster starts using the key after FILE is written. Existing backups are not
re-encrypted, so FILE also contains the older keys.`,
	})
}

// keyCommand makes c write the recovery keys, with a new one if replace is true once the flags are parsed.
func keyCommand(replace *bool, c *cobra.Command) *cobra.Command {
	var flags accessFlags
	c.Args = cmdline.ExactArgs(1)
	c.RunE = func(c *cobra.Command, args []string) error {
		return flags.backups(func(client backupv1.BackupServiceClient) error {
			got, err := backupclient.Call(c.Context(), "fetch recovery key", client.GetKey, &backupv1.GetKeyRequest{Replace: *replace})
			if err != nil {
				return err
			}
			if err := saveKeys(c, client, args[0], got); err != nil {
				return err
			}
			c.PrintErrf("Backups are encrypted with the recovery key %s. Store it somewhere that survives the loss of all servers.\n", got.GetKeyId())
			if *replace {
				c.PrintErrln("The old key still decrypts existing backups. Run `muster backup now` to take a backup with the new key.")
			}
			return nil
		})
	}
	flags.Add(c)
	return c
}

// saveKeys writes the keys, and then tells the cluster that they are saved.
func saveKeys(c *cobra.Command, client backupv1.BackupServiceClient, path string, got *backupv1.GetKeyResponse) error {
	if err := writeKeys(c.OutOrStdout(), path, got); err != nil {
		return fmt.Errorf("write recovery key: %w", err)
	}
	_, err := backupclient.Call(c.Context(), "confirm recovery key", client.ConfirmKey, &backupv1.ConfirmKeyRequest{KeyId: got.GetKeyId()})
	return err
}

func keysOf(got *backupv1.GetKeyResponse) (keys []backup.Key) {
	for _, key := range got.GetKeys() {
		keys = append(keys, backup.Key(key))
	}
	return keys
}

func writeKeys(stdout io.Writer, path string, got *backupv1.GetKeyResponse) error {
	keys := keysOf(got)
	text := backup.FormatKeys(got.GetClusterId(), keys)
	if path == "-" {
		_, err := stdout.Write(text)
		return err
	}
	if err := backup.CheckReplaceKeys(path, keys); err != nil {
		return err
	}
	return durable.ReplaceFile(path, text, 0o600)
}
