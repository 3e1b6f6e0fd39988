package cli

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/kubeconfig"
	"github.com/musterhq/muster/cmd/muster/internal/machine/inventory"
	"github.com/musterhq/muster/cmd/muster/internal/machine/login"
	"github.com/musterhq/muster/cmd/muster/internal/machine/remote"
	"github.com/musterhq/muster/internal/text/columns"
	"github.com/musterhq/muster/internal/text/printable"
)

const aboutRemote = `

MACHINE is a name from ` + "`muster machine list`" + `, or an SSH destination. The command
uses the destination and the SSH options with which you added the machine, and also
works while the cluster's API is down. The user must be root, or be allowed to use sudo.`

// remoteFlags are the flags of the commands that read from machines over SSH.
type remoteFlags struct {
	cluster                           cmdline.AccessFlags
	sshConfig, identity, passwordFile string
	sshOptions                        []string
}

func (r *remoteFlags) add(c *cobra.Command) {
	r.cluster.Add(c)
	f := c.Flags()
	f.StringVarP(&r.sshConfig, "ssh-config", "F", "", "configuration `FILE` for ssh (default: ~/.ssh/config)")
	f.StringVarP(&r.identity, "identity", "i", "", "private key `FILE` for ssh")
	f.StringArrayVar(&r.sshOptions, "ssh-option", nil, "`OPTION` for ssh -o, such as ProxyJump=bastion; can be repeated")
	f.StringVar(&r.passwordFile, "sudo-password-file", "", "`FILE` whose first line is the password for sudo, or - for standard input (default: prompt on the terminal)")
}

func (r *remoteFlags) client(c *cobra.Command) (client remote.Client, err error) {
	options := machineFlags{sshConfig: r.sshConfig, identity: r.identity, sshOptions: r.sshOptions}
	client.SSH.Arguments = options.sshArguments()
	client.SSH.Stderr = c.Root().ErrOrStderr()
	client.Password, err = sudoPassword(c, r.passwordFile)
	return client, err
}

// find returns the named machines, or all of them. It queries the cluster only for what the kubeconfig does not say.
func (r *remoteFlags) find(c *cobra.Command, names []string) ([]inventory.Machine, error) {
	access, err := r.cluster.Load()
	if err != nil {
		if len(names) == 0 || r.cluster.Kubeconfig != "" || r.cluster.Context != "" {
			return nil, fmt.Errorf("%w\nWithout a kubeconfig, name the machines as USER@HOST", err)
		}
		return inventory.Select(nil, names), nil
	}
	needsCluster := func(name string) bool {
		_, isKnown := login.Known(access)[name]
		return !isKnown && login.NameOf(access, name) == "" && !strings.ContainsAny(name, "@:")
	}
	if len(names) > 0 && !slices.ContainsFunc(names, needsCluster) {
		return inventory.Select(inventory.Remembered(access), names), nil
	}
	machines, err := r.list(c, access)
	switch {
	case len(names) > 0:
		return inventory.Select(machines, names), nil
	case err != nil && len(machines) == 0:
		return nil, fmt.Errorf("%w\nThe kubeconfig remembers no machines: name them as USER@HOST", err)
	case err != nil:
		c.PrintErrln("Warning: the cluster cannot list its nodes, so only the known machines are checked.")
	}
	return machines, nil
}

func (r *remoteFlags) list(c *cobra.Command, access kubeconfig.Access) ([]inventory.Machine, error) {
	client, err := r.cluster.DialTo(access)
	if err != nil {
		return inventory.Remembered(access), err
	}
	defer client.Close()
	return inventory.List(c.Context(), access, client)
}

// doctorReport is the result of `muster machine doctor` for one machine.
type doctorReport struct {
	Machine  string           `json:"machine"`
	Findings []remote.Finding `json:"findings,omitempty"`
	// Error says why the checks did not run.
	Error string `json:"error,omitempty"`
}

func newMachineDoctor() *cobra.Command {
	var flags remoteFlags
	var output cmdline.OutputFlag
	c := &cobra.Command{
		Use:   "doctor [MACHINE...]",
		Short: "Check machines for problems over SSH, and suggest fixes",
		Long: "Run `muster doctor`" + ` on the named machines, or on all machines of the cluster. The
command exits with status 1 if a check fails or a machine is unreachable.` + aboutRemote,
		Example: `  muster machine doctor
  muster machine doctor second pi@kitchen`,
		Args:              cobra.ArbitraryArgs,
		ValidArgsFunction: completeMachines,
		RunE: func(c *cobra.Command, args []string) error {
			machines, err := flags.find(c, args)
			if err != nil {
				return err
			}
			client, err := flags.client(c)
			if err != nil {
				return err
			}
			return runDoctors(c, client, machines, &output)
		},
	}
	flags.add(c)
	output.Add(c)
	return c
}

// runDoctors checks one machine at a time, because each login may prompt.
func runDoctors(c *cobra.Command, client remote.Client, machines []inventory.Machine, output *cmdline.OutputFlag) error {
	var reports []doctorReport
	var failed []string
	for _, m := range machines {
		if output.IsTable() {
			_, _ = fmt.Fprintf(c.OutOrStdout(), "%s (%s):\n", m.Name, printable.Escape(cmp.Or(m.SSH, "no address")))
		}
		findings, err := client.Doctor(c.Context(), m.Login)
		if c.Context().Err() != nil {
			return err
		}
		report := doctorReport{Machine: m.Name, Findings: findings}
		if err != nil {
			report.Error = m.Explain(err).Error()
		}
		if err != nil || slices.ContainsFunc(findings, remote.Finding.Failed) {
			failed = append(failed, m.Name)
		}
		reports = append(reports, report)
		if output.IsTable() {
			report.print(c.OutOrStdout())
		}
	}
	if err := output.Print(c.OutOrStdout(), reports, func(io.Writer) error { return nil }); err != nil {
		return err
	}
	if len(failed) > 0 {
		return fmt.Errorf("%d of %d machines have failed checks or could not be checked: %s", len(failed), len(machines), strings.Join(failed, ", "))
	}
	return nil
}

func (r doctorReport) print(out io.Writer) {
	if r.Error != "" {
		_, _ = fmt.Fprintf(out, "  not checked: %s\n\n", r.Error)
		return
	}
	w := columns.NewWriter(out)
	_, _ = fmt.Fprintln(w, "  CHECK\tSTATUS\tDETAIL")
	for _, f := range r.Findings {
		check, status := printable.Escape(f.Check), printable.Escape(f.Status)
		for line := range strings.SplitSeq(strings.TrimSpace(f.Detail+"\n"+f.Remedy), "\n") {
			_, _ = fmt.Fprintf(w, "  %s\t%s\t%s\n", check, status, printable.Escape(line))
			check, status = "", ""
		}
	}
	_, _ = fmt.Fprintln(w)
	_ = w.Flush()
}

// defaultJournalLines is how many lines `muster machine logs` shows without --since.
const defaultJournalLines = 100

func newMachineLogs() *cobra.Command {
	var flags remoteFlags
	var query remote.LogQuery
	var since cmdline.Time
	c := &cobra.Command{
		Use:   "logs MACHINE",
		Short: "Print the journal of Muster's services on a machine over SSH",
		Long:  "Print the journal of Muster's services on a machine. For the logs of pods, use\n`muster logs`." + aboutRemote,
		Example: `  muster machine logs first --since 1h
  muster machine logs pi@kitchen --follow`,
		Args:              cmdline.ExactArgs(1),
		ValidArgsFunction: once(completeMachines),
		RunE: func(c *cobra.Command, args []string) error {
			if query.Lines < -1 {
				return cmdline.UsageError(errors.New("--lines must be a number of lines, or -1 for all lines"))
			}
			query.Since = since.At(time.Now())
			if !query.Since.IsZero() && !c.Flags().Changed("lines") {
				query.Lines = -1
			}
			return flags.printJournal(c, args[0], query)
		},
	}
	flags.add(c)
	c.Flags().BoolVarP(&query.Follow, "follow", "f", false, "keep printing new lines")
	c.Flags().Var(&since, "since", "show lines from this `TIME` on: "+cmdline.TimeFormats)
	c.Flags().IntVar(&query.Lines, "lines", defaultJournalLines, "show at most `N` existing lines; -1 shows all lines, which is the default with --since")
	return c
}

func (r *remoteFlags) printJournal(c *cobra.Command, name string, query remote.LogQuery) error {
	machines, err := r.find(c, []string{name})
	if err != nil {
		return err
	}
	client, err := r.client(c)
	if err != nil {
		return err
	}
	m := machines[0]
	err = client.Logs(c.Context(), m.Login, query, func(line string) { _, _ = fmt.Fprintln(c.OutOrStdout(), line) })
	if err == nil || (query.Follow && c.Context().Err() != nil) {
		return nil
	}
	return fmt.Errorf("%s: %w", m.Name, m.Explain(err))
}

// completeMachines completes the names that the kubeconfig remembers.
func completeMachines(c *cobra.Command, _ []string, _ string) (names []string, _ cobra.ShellCompDirective) {
	flags := cmdline.AccessFlagsOf(c)
	access, _ := flags.Load() // Without a kubeconfig, there are no names.
	for _, m := range inventory.Remembered(access) {
		names = append(names, m.Name)
	}
	return names, cobra.ShellCompDirectiveNoFileComp
}
