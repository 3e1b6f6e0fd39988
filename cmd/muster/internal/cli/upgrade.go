package cli

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
	"github.com/musterhq/muster/cmd/muster/internal/client/upgrade/order"
	"github.com/musterhq/muster/cmd/muster/internal/client/upgrade/release"
	"github.com/musterhq/muster/cmd/muster/internal/client/upgrade/upgradeclient"
	"github.com/musterhq/muster/cmd/muster/internal/machine"
)

const aboutUpgrade = `Perform a rolling upgrade of the cluster, one machine at a time: first the servers,
with the leader last, and then the nodes. Pods keep running. A server restarts only
while the other servers have quorum. If a machine does not become healthy, it rolls
back automatically and the upgrade stops.

The muster-upgrade service on each machine does the work. This command submits the
upgrade and shows its progress, so you can interrupt it at any time. The request is
signed with your kubeconfig's certificate, which must be an administrator's.

Give the release's directory or its URL, or one file for each architecture: the .tar.gz,
the .deb or the binary. The command reads the version from the files without running
them, and verifies them with the release's SHA256SUMS. The machines download the binary
from the built-in registry. With only a VERSION, that version must be on their disks.

You can undo the upgrade with ` + "`muster upgrade rollback`" + ` until the feature level is
raised, either by ` + "`muster upgrade confirm`" + ` or after the servers' --raise-level-after.

On a machine that was not installed from a package, run ` + "`muster upgrade prepare`" + ` once.
Without systemd, for example in containers, replace the binary or image yourself in
the same order, and wait for ` + "`muster health`" + ` to pass on each machine.`

func newUpgrade() *cobra.Command {
	var flags upgradeFlags
	var o order.Order
	var from, checksums []string
	c := &cobra.Command{
		Use:   "upgrade FILE|DIRECTORY|URL... | VERSION",
		Short: "Perform a rolling upgrade of the cluster, with automatic rollback",
		Long:  aboutUpgrade,
		Example: `  muster upgrade muster_1.2.0_linux_amd64.tar.gz
  muster upgrade https://files.example/muster/1.2.0/

  # Upgrade a single machine
  muster upgrade ./muster --only second

  # Show the progress
  muster upgrade status`,
		Args: cobra.ArbitraryArgs,
		RunE: func(c *cobra.Command, args []string) error {
			version, sources, err := upgradeSources(c, args, from, checksums)
			if err != nil {
				return cmdline.UsageError(err)
			}
			if o.Timeout < time.Second || o.Timeout > time.Hour {
				return cmdline.UsageError(errors.New("--timeout: must be between 1s and 1h"))
			}
			o.Version, o.Skip = version, flags.skip
			err = flags.run(c, func(ctx context.Context, u *upgradeclient.Client) error { return u.Start(ctx, o, sources) })
			if err == nil && len(sources) > 0 {
				machine.RememberRelease(sources[0].Location)
			}
			return err
		},
	}
	flags.addAll(c)
	f := c.Flags()
	f.StringArrayVar(&from, "from", nil, "`FILE`, directory or URL with the binary of VERSION; repeat for each architecture")
	f.StringArrayVar(&checksums, "sha256", nil, "SHA-256 `CHECKSUM` of each file, in the same order; required for a URL without HTTPS (default: from SHA256SUMS in the file's directory)")
	f.StringSliceVar(&o.Only, "only", nil, "`NAMES` of the machines to upgrade (default: all)")
	f.DurationVar(&o.Timeout, "timeout", order.DefaultTimeout, "how long each machine has to become healthy before it rolls back")
	c.AddCommand(newUpgradeStatus(), newUpgradeResume(), newUpgradeAbort(), newUpgradeRollback(), newUpgradeConfirm())
	return c
}

// upgradeSources reads the command line. The version is empty if the files must provide it. An argument that is both a
// version and a file's name is the version.
func upgradeSources(c *cobra.Command, args, from, checksums []string) (version string, sources []release.Source, err error) {
	if len(args)+len(from) == 0 {
		return "", nil, errors.New("give the release's directory, its files or a version; `muster upgrade status` shows the current versions")
	}
	if len(args) == 1 {
		version, _ = order.ParseVersion(args[0]) // Anything else is a location.
	}
	if version != "" {
		args = nil
	}
	for _, arg := range args {
		if _, err := os.Stat(arg); !release.IsURL(arg) && errors.Is(err, fs.ErrNotExist) {
			return "", nil, fmt.Errorf("%q is neither a file, a URL nor a version such as 1.2.0%s", arg, cmdline.Suggestions(c, arg, ""))
		}
	}
	for _, location := range slices.Concat(args, from) {
		sources = append(sources, release.Source{Location: location})
	}
	if len(checksums) > 0 && len(checksums) != len(sources) {
		return "", nil, errors.New("--sha256: specify one checksum for each file, in the same order")
	}
	for i, checksum := range checksums {
		sources[i].Checksum = checksum
	}
	return version, sources, nil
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
