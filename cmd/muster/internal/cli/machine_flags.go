package cli

import (
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
	"github.com/musterhq/muster/cmd/muster/internal/machine"
	"github.com/musterhq/muster/cmd/muster/internal/machine/lostvolume"
)

const defaultMachineTimeout = 2 * time.Minute

// machineFlags are the flags of the commands that change machines.
type machineFlags struct {
	config                                  machine.Config
	confirm                                 cmdline.ConfirmFlags
	role, sshConfig, identity, passwordFile string
	names, addresses, settings, sshOptions  []string
}

func (m *machineFlags) add(c *cobra.Command, defaultRole machine.Role) {
	f := c.Flags()
	f.StringVar(&m.config.From, "from", "", "`LOCATION` of the release files: a directory on this computer, or a URL (default: where an earlier command found the cluster's version, or else its published release)")
	f.BoolVar(&m.config.Build, "build", false, "build the packages for the machines' architectures from the checkout in the current directory; requires Linux")
	f.StringVar(&m.role, "role", "", "`ROLE` of the machines: server, node, or both (default: "+string(defaultRole)+"; a member keeps its role)")
	f.StringSliceVar(&m.names, "name", nil, "`NAMES` of the machines in the cluster, one for each machine (default: the hostnames)")
	f.StringSliceVar(&m.addresses, "address", nil, "IP `ADDRESSES` at which the machines reach each other, one for each machine (default: detected)")
	f.StringArrayVar(&m.settings, "set", nil, "`KEY=VALUE` for /etc/muster/muster.yaml on every machine, such as max-pods=200, or for the cluster if muster settings has the key; can be repeated")
	f.BoolVar(&m.config.Firewall.Allowed, "firewall", false, "run muster firewall on the machines without asking for confirmation")
	f.StringSliceVar(&m.config.Firewall.From, "firewall-from", nil, "`CIDRS` or addresses of future machines to allow in the firewalls; implies --firewall")
	f.StringSliceVar(&m.config.Firewall.TunnelFrom, "tunnel-from", nil, "`CIDRS` from which the firewalls accept nodes behind NAT, such as 0.0.0.0/0; implies --firewall")
	f.DurationVar(&m.config.Timeout, "timeout", defaultMachineTimeout, "how long to wait for each machine to become ready")
	m.addLogin(c)
}

// addLogin adds the flags that do not concern an installation.
func (m *machineFlags) addLogin(c *cobra.Command) {
	f := c.Flags()
	f.StringVarP(&m.sshConfig, "ssh-config", "F", "", "configuration `FILE` for ssh (default: ~/.ssh/config)")
	f.StringVarP(&m.identity, "identity", "i", "", "private key `FILE` for ssh")
	f.StringArrayVar(&m.sshOptions, "ssh-option", nil, "`OPTION` for ssh -o, such as ProxyJump=bastion; can be repeated")
	f.StringVar(&m.passwordFile, "sudo-password-file", "", "`FILE` whose first line is the password for sudo, or - for standard input (default: prompt on the terminal)")
	f.BoolVar(&m.config.DryRun, "dry-run", false, "inspect the machines and show the plan without changing anything")
	f.BoolVar(&m.config.AcceptLoss, lostvolume.AcceptFlag, false, "continue although the data of a local volume is lost; a volume without a standby or a backup becomes empty")
	m.confirm.AddYes(c)
}

func (m *machineFlags) addVia(c *cobra.Command) {
	c.Flags().StringVar(&m.config.Via, "via", "", "SSH `DESTINATION` of a server through which to reach the API (default: directly, or else through a listed machine)")
}

// complete returns the configuration for a command line.
func (m *machineFlags) complete(c *cobra.Command, args []string) (config machine.Config, err error) {
	config = m.config
	config.Targets, err = m.targets(args)
	if err := errors.Join(err, m.check()); err != nil {
		return config, cmdline.UsageError(err)
	}
	config.Set = m.settings
	config.Confirm = func() error { return m.confirm.Ask(c) }
	config.ConfirmOnTerminal = func() error {
		optional := m.confirm
		optional.TerminalOnly = true
		return optional.Ask(c)
	}
	config.Verbose = cmdline.IsSet(c, cmdline.VerboseFlag)
	config.Out = c.OutOrStdout()
	config.Progress = cmdline.Progress(c)
	config.Stderr = c.Root().ErrOrStderr()
	config.SSH.Stderr = config.Stderr
	config.SSH.Arguments = m.sshArguments()
	config.CheckSettings = func(target machine.Target) error { return checkMachineSettings(c.Root(), target) }
	firewall := &config.Firewall
	firewall.Allowed = firewall.Allowed || len(firewall.From) > 0 || len(firewall.TunnelFrom) > 0
	firewall.Confirm = func(change string) bool { return new(cmdline.ConfirmFlags).AskAbout(c, change) == nil }
	config.Password, err = sudoPassword(c, m.passwordFile)
	return config, err
}

func (m *machineFlags) check() error {
	if m.config.Build && m.config.From != "" {
		return errors.New("--build and --from cannot be combined: to use existing files, run bin/muster instead of make")
	}
	if m.config.Timeout < time.Second {
		return errors.New("--timeout must be at least one second, such as 5m")
	}
	for _, network := range slices.Concat(m.config.Firewall.From, m.config.Firewall.TunnelFrom) {
		if _, err := netip.ParsePrefix(network); err != nil && net.ParseIP(network) == nil {
			return fmt.Errorf("%q is neither a CIDR nor an IP address", network)
		}
	}
	return nil
}

func (m *machineFlags) targets(args []string) (targets []machine.Target, err error) {
	if (len(m.names) > 0 && len(m.names) != len(args)) || (len(m.addresses) > 0 && len(m.addresses) != len(args)) {
		return nil, errors.New("--name and --address need one value for each machine; for a single machine, write MACHINE,name=NAME,address=IP")
	}
	for i, arg := range args {
		defaults := slices.Clone(m.settings)
		if m.role != "" {
			defaults = append(defaults, "role="+m.role)
		}
		if len(m.names) > 0 {
			defaults = append(defaults, "name="+m.names[i])
		}
		if len(m.addresses) > 0 {
			defaults = append(defaults, "address="+m.addresses[i])
		}
		target, err := machine.ParseTarget(arg, defaults)
		if err != nil {
			return nil, err
		}
		if slices.ContainsFunc(targets, func(other machine.Target) bool { return other.Destination == target.Destination }) {
			return nil, fmt.Errorf("%s is listed twice", target.Destination)
		}
		targets = append(targets, target)
	}
	return targets, nil
}

func (m *machineFlags) sshArguments() (arguments []string) {
	if m.sshConfig != "" {
		arguments = append(arguments, "-F", m.sshConfig)
	}
	if m.identity != "" {
		arguments = append(arguments, "-i", m.identity)
	}
	for _, option := range m.sshOptions {
		arguments = append(arguments, "-o", option)
	}
	return arguments
}

// checkMachineSettings rejects wrong keys and values early. A client for macOS or Windows leaves that to install.sh, because it
// lacks the services' flags.
func checkMachineSettings(root *cobra.Command, target machine.Target) error {
	service := find(root, map[machine.Role]string{machine.Both: "start", machine.Server: "server", machine.Node: "agent"}[target.Role])
	if service.DisableFlagParsing {
		return nil
	}
	for _, key := range slices.Sorted(maps.Keys(target.Settings)) {
		flag := service.Flags().Lookup(key)
		if flag == nil {
			return fmt.Errorf("unknown key %s for the role %s: see `%s --help`; to set a key on one machine, write MACHINE,KEY=VALUE",
				key, target.Role, service.CommandPath())
		}
		value := target.Settings[key]
		if cmdline.IsList(flag) || strings.ContainsAny(value, `[{"'#`) { // The service reads YAML's syntax.
			continue
		}
		if err := service.Flags().Set(key, cmdline.Canonical(flag, value)); err != nil {
			return cmdline.InvalidValue(err)
		}
	}
	return nil
}
