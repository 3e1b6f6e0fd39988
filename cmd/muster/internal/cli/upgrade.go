package cli

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
	"github.com/musterhq/muster/cmd/muster/internal/client/upgrade/order"
	"github.com/musterhq/muster/cmd/muster/internal/client/upgrade/upgradeclient"
)

const aboutUpgrade = `Perform a rolling upgrade of the cluster, one machine at a time: first the servers,
with the leader last, and then the nodes. Pods keep running. A server restarts only
while the other servers have quorum. If a machine does not become healthy, it rolls
back automatically and the upgrade stops.

The muster-upgrade service on each machine does the work. This command submits the
upgrade and shows its progress, so you can interrupt it at any time. The request is
signed with your kubeconfig's certificate, which must be an administrator's.

Use --from once per architecture to supply the binary or a release's .tar.gz. The
machines download it from the built-in registry. Without --from, the version must
already be on their disks.

You can undo the upgrade with ` + "`muster upgrade rollback`" + ` until the feature level is
raised, either by ` + "`muster upgrade confirm`" + ` or after the servers' --raise-level-after.

On a machine that was not installed from a package, run ` + "`muster upgrade prepare`" + ` once.
Without systemd, for example in containers, replace the binary or image yourself in
the same order, and wait for ` + "`muster health`" + ` to pass on each machine.`

func newUpgrade() *cobra.Command {
	var flags upgradeFlags
	var o order.Order
	var sources, checksums []string
	c := &cobra.Command{
		Use:   "upgrade VERSION",
		Short: "Perform a rolling upgrade of the cluster, with automatic rollback",
		Long:  aboutUpgrade,
		Example: `  muster upgrade 1.2.0 --from muster_1.2.0_linux_amd64.tar.gz
  muster upgrade 1.2.0 --from https://files.example/muster_1.2.0_linux_amd64.tar.gz --sha256 SUM

  # Upgrade a single machine
  muster upgrade 1.2.0 --from ./muster --only second

  # Show the progress
  muster upgrade status`,
		Args: cmdline.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) (err error) {
			if o.Version, err = order.ParseVersion(args[0]); err != nil {
				return cmdline.UsageError(fmt.Errorf("%w%s", err, cmdline.Suggestions(c, args[0], "")))
			}
			if len(checksums) > 0 && len(checksums) != len(sources) {
				return cmdline.UsageError(errors.New("--sha256: specify one checksum for each --from, in the same order"))
			}
			if o.Timeout < time.Second || o.Timeout > time.Hour {
				return cmdline.UsageError(errors.New("--timeout: must be between 1s and 1h"))
			}
			o.Skip = flags.skip
			return flags.run(c, func(ctx context.Context, u *upgradeclient.Client) error { return u.Start(ctx, o, sources, checksums) })
		},
	}
	flags.addAll(c)
	f := c.Flags()
	f.StringArrayVar(&sources, "from", nil, "`FILE` or URL of the new binary or release .tar.gz; repeat for each architecture")
	f.StringArrayVar(&checksums, "sha256", nil, "SHA-256 `CHECKSUM` of each --from, in the same order; required for a URL")
	f.StringSliceVar(&o.Only, "only", nil, "`NAMES` of the machines to upgrade (default: all)")
	f.DurationVar(&o.Timeout, "timeout", order.DefaultTimeout, "how long each machine has to become healthy before it rolls back")
	c.AddCommand(newUpgradeStatus(), newUpgradeResume(), newUpgradeAbort(), newUpgradeRollback(), newUpgradeConfirm())
	return c
}

// upgradeFlags are the flags of the commands that submit an upgrade order.
type upgradeFlags struct {
	accessFlags
	skip []string
	wait bool
}

func (f *upgradeFlags) addAll(c *cobra.Command) {
	f.Add(c)
	c.Flags().StringSliceVar(&f.skip, "skip", nil, "`NAMES` of machines to skip, such as one that is offline")
	c.Flags().BoolVar(&f.wait, "wait", true, "show progress until the operation ends; with --wait=false, it continues in the background")
}

func (f *upgradeFlags) run(c *cobra.Command, do func(context.Context, *upgradeclient.Client) error) error {
	f.NeedsCertificate = true // The certificate signs the order.
	access, client, err := f.Connect()
	if err != nil {
		return err
	}
	defer client.Close()
	u := upgradeclient.New(access, client, c.OutOrStdout())
	if err := order.MaySign(access.KeyPair.Leaf()); err != nil {
		return fmt.Errorf("upgrade: %w", err)
	}
	if err = do(c.Context(), u); err == nil && f.wait {
		err = u.Follow(c.Context())
	}
	if err != nil {
		return fmt.Errorf("upgrade: %w", err)
	}
	return nil
}
