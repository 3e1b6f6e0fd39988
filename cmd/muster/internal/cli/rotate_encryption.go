package cli

import (
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/grpc"

	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/grpccall"
	"github.com/musterhq/muster/internal/process/wait"
	encryptionv1 "github.com/musterhq/muster/proto/muster/encryption/v1"
)

const rotationPollInterval = 500 * time.Millisecond

func newRotateEncryptionKey() *cobra.Command {
	var flags accessFlags
	var timeout time.Duration
	c := &cobra.Command{
		Use:   "encryption-key",
		Short: "Rotate the encryption key of every server",
		Long: `Rotate the key that encrypts each server's Raft log and snapshots. Every server
generates a new key, writes a snapshot with it, removes its older log entries and
snapshots, and discards the old key. The cluster stays available throughout.

The request is stored in the cluster, so you can safely interrupt this command. A
server that is offline rotates its key when it returns. The command fails if any
server has not finished within --timeout.

This command does not change the key in --encryption-key-file. For that, see
` + "`muster encryption --help`" + `.`,
		Args: cmdline.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			_, client, err := flags.Connect()
			if err != nil {
				return err
			}
			defer client.Close()
			service := encryptionv1.NewEncryptionServiceClient(client.Conn())
			ctx, cancel := context.WithTimeout(c.Context(), grpccall.Timeout)
			defer cancel()
			response, err := service.RotateKeys(ctx, &encryptionv1.RotateKeysRequest{}, grpc.WaitForReady(true))
			if err != nil {
				return grpccall.Wrap("rotate encryption keys", err)
			}
			_, _ = fmt.Fprintln(cmdline.Progress(c), "key rotation requested on all servers")
			if timeout <= 0 {
				return nil
			}
			waiting, stop := context.WithTimeout(c.Context(), timeout)
			defer stop()
			return waitForKeyRotation(waiting, cmdline.Progress(c), service, response.GetRotation())
		},
	}
	flags.Add(c)
	c.Flags().DurationVar(&timeout, "timeout", 2*time.Minute, "how long to wait for the servers to finish the rotation; 0 returns immediately")
	return c
}

// waitForKeyRotation prints each server's progress until all servers have completed a rotation.
func waitForKeyRotation(ctx context.Context, out io.Writer, service encryptionv1.EncryptionServiceClient, rotation uint64) error {
	reported, late := map[string]string{}, []string{"the servers"}
	for {
		if response, err := listDisks(ctx, service); err == nil { // on an error, the next poll uses another server
			late = nil
			for _, d := range response.GetDisks() {
				words, done := rotationProgress(d, rotation)
				if !done {
					late = append(late, d.GetServer())
				}
				if reported[d.GetServer()] != words {
					reported[d.GetServer()] = words
					_, _ = fmt.Fprintf(out, "%s: %s\n", d.GetServer(), words)
				}
			}
			if len(late) == 0 {
				return nil
			}
		}
		if !wait.Sleep(ctx, rotationPollInterval) {
			return fmt.Errorf("key rotation has not finished on %s: it continues in the background, and `muster encryption status` shows the progress", strings.Join(late, ", "))
		}
	}
}

// rotationProgress describes a server's progress in a rotation.
func rotationProgress(d *encryptionv1.Disk, rotation uint64) (words string, done bool) {
	switch {
	case d.GetState() == encryptionv1.State_STATE_UNREACHABLE:
		return "unreachable; it rotates its key when it returns", false
	case d.GetTrouble() != "":
		return "retrying: " + d.GetTrouble(), false
	case d.GetRotation() < rotation || d.GetState() != encryptionv1.State_STATE_ENCRYPTED:
		return "rotating its key", false
	}
	return "all data is encrypted with the new key " + d.GetKey(), true
}
