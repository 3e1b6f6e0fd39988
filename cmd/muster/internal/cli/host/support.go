package host

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
	"github.com/musterhq/muster/cmd/muster/internal/daemon/node"
	"github.com/musterhq/muster/cmd/muster/internal/host/diagnose/doctor"
	"github.com/musterhq/muster/cmd/muster/internal/host/diagnose/dump"
	"github.com/musterhq/muster/cmd/muster/internal/host/diagnose/health"
	"github.com/musterhq/muster/cmd/muster/internal/identity/certificates"
	"github.com/musterhq/muster/cmd/muster/internal/identity/datadir"
	"github.com/musterhq/muster/internal/linux/durable"
)

func newSupport() *cobra.Command {
	c := &cobra.Command{Use: "support", Short: "Collect diagnostics for a bug report"}
	c.AddCommand(newSupportDump())
	return c
}

// maxDumpSize bounds --max-size, because a dump is built in memory.
const maxDumpSize = 1024 // MiB

type dumpFlags struct {
	access  cmdline.AccessFlags
	dataDir string
	timeout time.Duration
	maxSize int
}

func newSupportDump() *cobra.Command {
	var flags dumpFlags
	c := &cobra.Command{
		Use:   "dump [FILE]",
		Short: "Collect logs, status and metrics from all machines into one archive",
		Long: `Collect diagnostics into one .tar.gz file, and print a summary. The archive contains:

  * From each server and node: recent log lines, metrics, goroutines, version and
    health.
  * From the cluster: its members and events, the status of nodes, workloads, Services
    and volumes, and the status of backups, encryption, key rotation and upgrades.
  * From this machine: the journal, certificate expiry dates, and the findings of
    ` + "`muster doctor`" + `.

The archive contains no Secrets, ConfigMaps, annotations, container commands, arguments
or environment values, pod logs, tokens or keys. It does contain names, labels, images
and addresses, so review it before you share it.

Anything that cannot be collected is listed in the summary, and does not fail the
command. Without quorum, the command collects from the servers that are running.
Without any server or an administrator kubeconfig, it collects from this machine only.
Run it as root, or the journal may be missing.`,
		Example: `  # Write muster-dump-DATE-TIME.tar.gz
  sudo muster support dump

  muster support dump /tmp/monday.tar.gz --kubeconfig admin.kubeconfig`,
		Args: cmdline.MaxArgs(1),
		RunE: func(c *cobra.Command, args []string) error { return flags.run(c, append(args, "")[0]) },
	}
	flags.access.Add(c)
	c.Flags().StringVar(&flags.dataDir, "data-dir", datadir.Default, "data directory of this machine; it does not have to exist")
	c.Flags().DurationVar(&flags.timeout, "timeout", 2*time.Minute, "time limit for the collection, after which a partial dump is written")
	c.Flags().IntVar(&flags.maxSize, "max-size", 256, "maximum uncompressed size of the dump in `MiB`")
	return c
}

func (f *dumpFlags) run(c *cobra.Command, file string) error {
	if err := f.check(file); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(c.Context(), f.timeout)
	defer cancel()
	d := dump.Collect(ctx, dump.Config{
		Connect: f.access.Dial, Journal: dump.Journal, Doctor: f.examine, Certificates: f.certificates,
		MaxBytes: f.maxSize << 20, Progress: c.ErrOrStderr(),
		Health: func(ctx context.Context) ([]health.Report, error) { return health.Ask(ctx, f.dataDir, "") },
	})
	if c.Context().Err() != nil {
		return errors.New("support dump: interrupted; nothing was written")
	}
	file = cmp.Or(file, d.Name()+".tar.gz")
	var archive bytes.Buffer
	err := d.Archive(&archive)
	if err == nil {
		err = durable.ReplaceFile(file, archive.Bytes(), 0o600)
	}
	if err != nil {
		return fmt.Errorf("support dump: %w", err)
	}
	_, _ = fmt.Fprintf(cmdline.Progress(c), "\n%s\n", d.Summary())
	_, err = fmt.Fprintf(c.OutOrStdout(), "wrote %s (%d KiB)\n", file, (archive.Len()+1023)>>10)
	return err
}

// check validates the arguments before anything is collected.
func (f *dumpFlags) check(file string) error {
	if f.timeout <= 0 || f.maxSize < 1 || f.maxSize > maxDumpSize {
		return cmdline.UsageError(fmt.Errorf("--timeout must be positive, and --max-size must be between 1 and %d", maxDumpSize))
	}
	if file == "-" {
		return cmdline.UsageError(errors.New("a dump cannot be written to standard output: specify a file"))
	}
	if _, err := os.Lstat(file); err == nil {
		return fmt.Errorf("support dump: %s already exists: choose a new file name", file)
	}
	if err := unix.Access(filepath.Dir(file), unix.W_OK); err != nil {
		return fmt.Errorf("support dump: cannot create a file in %s: %w", filepath.Dir(file), err)
	}
	return nil
}

func (f *dumpFlags) certificates() ([]certificates.Certificate, error) {
	members, unread := datadir.Members(f.dataDir)
	all, damaged := certificates.OfMembers(members...)
	access, err := f.access.Load()
	if err != nil { // the dump's cluster section reports this error
		return all, errors.Join(unread, damaged)
	}
	own, err := certificates.OfAccess(access)
	return append(all, own...), errors.Join(unread, damaged, err)
}

func (f *dumpFlags) examine(ctx context.Context) []doctor.Finding {
	machine, _ := firewallConfig(f.dataDir) // With an invalid configuration file, the checks assume the defaults.
	return doctor.Examine(ctx, doctor.This(doctor.Config{
		Firewall: machine, Eviction: evictionSettings(f.dataDir, serviceConfig),
		DataDir: f.dataDir, Kubeconfig: f.access.Kubeconfig, Context: f.access.Context, Containerd: containerdOf(f.dataDir),
	}))
}

// containerdOf returns the containerd socket of the node in a data directory, or the default socket.
func containerdOf(dataDir string) string {
	return cmp.Or(node.ContainerdOf(dataDir), node.ContainerdOf(datadir.Node.Below(dataDir)), node.DefaultContainerd)
}
