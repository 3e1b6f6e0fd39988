package cli

import (
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/grpc"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/grpccall"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/kubeconfig"
	"github.com/musterhq/muster/internal/text/columns"
	encryptionv1 "github.com/musterhq/muster/proto/muster/encryption/v1"
	"github.com/musterhq/muster/sdk"
)

func newEncryption() *cobra.Command {
	c := &cobra.Command{
		Use:   "encryption",
		Short: "Check encryption at rest",
		Long: `Each server encrypts its Raft log and snapshots, and therefore all Secrets, with its
own key.

By default that key is stored with the data, so anyone who has the whole disk can read
both. To protect the key, start the server with --encryption-key-file set to a file on
a separate device, or to a systemd credential. The key in that file wraps (encrypts)
the server's key. The server then cannot start without the file, so keep a copy.

The private key of the cluster's CA is not encrypted. Anyone who has it and can reach
the running cluster has administrator access.`,
		Example: `  muster encryption status
  muster rotate encryption-key

  # Create a key file, and wrap the server's key with it
  (umask 077; set -C; head -c 32 /dev/urandom | base64 >/mnt/key/muster.key)
  muster server --encryption-key-file /mnt/key/muster.key

  # Change to a new key file
  muster server --encryption-key-file /mnt/key/new.key \
      --previous-encryption-key-file /mnt/key/muster.key

  # Stop using a key file
  muster server --previous-encryption-key-file /mnt/key/new.key`,
	}
	c.AddCommand(newEncryptionStatus())
	return c
}

func newEncryptionStatus() *cobra.Command {
	c := &cobra.Command{
		Use:   "status",
		Short: "Show the encryption status of each server",
		Long: `Show whether each server's Raft log and snapshots are encrypted. STATE is one of:

  encrypted    all data is encrypted with the listed key
  encrypting   new data is encrypted; older unencrypted data is being removed
  rotating     all data is encrypted; data under an older key is being removed
  off          nothing is encrypted yet, because the server is still joining
  unreachable  the server does not respond

WRAPPED BY is the server's --encryption-key-file.`,
	}
	fetch := func(ctx context.Context, _ kubeconfig.Access, client *sdk.Client) (*encryptionv1.ListDisksResponse, error) {
		return listDisks(ctx, encryptionv1.NewEncryptionServiceClient(client.Conn()))
	}
	return showCommand(c, fetch, printDisks)
}

func listDisks(ctx context.Context, service encryptionv1.EncryptionServiceClient) (*encryptionv1.ListDisksResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, grpccall.Timeout)
	defer cancel()
	response, err := service.ListDisks(ctx, &encryptionv1.ListDisksRequest{}, grpc.WaitForReady(true))
	if err != nil {
		return nil, grpccall.Wrap("get encryption status", err)
	}
	return response, nil
}

func diskState(d *encryptionv1.Disk) string {
	return strings.ToLower(strings.TrimPrefix(d.GetState().String(), "STATE_"))
}

// printDisks prints each server's encryption state, followed by any recommended actions.
func printDisks(out io.Writer, response *encryptionv1.ListDisksResponse) error {
	var notes, off, bare []string
	w := columns.NewWriter(out)
	_, _ = fmt.Fprintln(w, "SERVER\tSTATE\tKEY\tKEY CREATED\tWRAPPED BY")
	for _, d := range response.GetDisks() {
		made := ""
		if d.GetKey() != "" {
			made = d.GetKeyTime().AsTime().Format(time.RFC3339)
		}
		_, _ = fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\n", d.GetServer(), diskState(d), orDash(d.GetKey()), orDash(made), orDash(d.GetKeyFile()))
		switch {
		case d.GetState() == encryptionv1.State_STATE_OFF:
			off = append(off, d.GetServer())
		case d.GetKey() != "" && d.GetKeyFile() == "":
			bare = append(bare, d.GetServer())
		}
		if d.GetTrouble() != "" {
			notes = append(notes, fmt.Sprintf("Server %s has not removed its older data yet and is retrying: %s", d.GetServer(), d.GetTrouble()))
		}
		for _, path := range d.GetCopies() {
			notes = append(notes, fmt.Sprintf("Server %s keeps a copy of its data from before a recovery or an upgrade in %s, unencrypted or under older keys. Remove it once the cluster is healthy.", d.GetServer(), path))
		}
	}
	if len(off) > 0 {
		notes = append(notes, fmt.Sprintf("Data is not encrypted on %s yet.", strings.Join(off, ", ")))
	}
	if len(bare) > 0 {
		notes = append(notes, fmt.Sprintf("The key is stored with the data (servers: %s), so anyone who has the whole disk can read the data. To wrap the key, see `muster encryption --help`.", strings.Join(bare, ", ")))
	}
	for _, note := range notes {
		_, _ = fmt.Fprintf(w, "\n%s\n", note)
	}
	return w.Flush()
}
