package host

import (
	"errors"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
	"github.com/musterhq/muster/cmd/muster/internal/host/upgrade/layout"
	"github.com/musterhq/muster/cmd/muster/internal/host/upgrade/upgrader"
	"github.com/musterhq/muster/cmd/muster/internal/identity/datadir"
)

func newUpgradePrepare() *cobra.Command {
	return &cobra.Command{
		Use:   "prepare",
		Short: "Enable rolling upgrades on a machine that was installed without a package",
		Long: `Enable rolling upgrades on a machine that was installed without a package, or that runs
a version without upgrade support. Run this command once, as root, with the new binary.

The command moves the current binary from /usr/bin/muster to /usr/libexec/muster and
leaves a symlink. It copies the new binary there too, and starts it as the
muster-upgrade service. Muster itself is not restarted and keeps its version.

Muster must run as a systemd service that starts /usr/bin/muster, with flags that both
versions support. If the data directory is not /var/lib/muster, set data-dir in
/etc/muster/muster.yaml.`,
		Example: "  sudo ./muster upgrade prepare",
		Args:    cmdline.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			if os.Geteuid() != 0 {
				return errors.New("prepare: writing to /usr and starting a service requires root: try with sudo")
			}
			self, err := os.Executable()
			if err == nil {
				err = upgrader.Prepare(c.Context(), layout.Layout{Root: "/"}, self, c.OutOrStdout())
			}
			if err != nil {
				return fmt.Errorf("prepare: %w", err)
			}
			return nil
		},
	}
}

func newUpgradeServe() *cobra.Command {
	config := upgrader.Config{Layout: layout.Layout{Root: "/"}}
	var logs logFlags
	var file string
	var check bool
	c := &cobra.Command{
		Use:   "serve",
		Short: "Run this machine's upgrader (the muster-upgrade service)",
		Long: `Run this machine's upgrader. When it is the machine's turn, the upgrader points the
/usr/bin/muster symlink at the new version and restarts Muster's services. If they do
not become healthy, it rolls back, even after a reboot.`,
		Example: "  systemctl status muster-upgrade\n  journalctl -u muster-upgrade",
		Args:    cmdline.NoArgs,
		RunE: func(c *cobra.Command, _ []string) (err error) {
			if config.Logger, err = logs.logger(c); err != nil {
				return err
			}
			if file != "" && !c.Flags().Changed("data-dir") {
				// An invalid file must not prevent a rollback.
				if err := inherit(c, file, "data-dir"); err != nil {
					config.Logger.Warn("configuration file is unreadable; using the default data directory", "file", file, "error", err)
				}
			}
			if check {
				return upgrader.Check(c.Context(), config)
			}
			return upgrader.Run(c.Context(), config)
		},
	}
	c.Flags().StringVar(&config.DataDir, "data-dir", datadir.Default, "data directory of this machine's server or node")
	c.Flags().StringVar(&file, configFlag, "", "configuration `FILE` of this machine's Muster service; only data-dir is read, and the file does not have to exist")
	c.Flags().BoolVar(&check, "check", false, "only check that this binary can run as the upgrader, and exit")
	logs.add(c)
	return c
}
