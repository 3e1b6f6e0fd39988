package host

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
	"github.com/musterhq/muster/cmd/muster/internal/daemon/node"
	"github.com/musterhq/muster/cmd/muster/internal/host/firewall"
	"github.com/musterhq/muster/cmd/muster/internal/identity/datadir"
)

func newFirewall() *cobra.Command {
	var confirm cmdline.ConfirmFlags
	var dataDir string
	var from, tunnelFrom []string
	var remove bool
	c := &cobra.Command{
		Use:        "firewall",
		SuggestFor: []string{"ufw", "firewalld", "iptables"},
		Short:      "Allow Muster's traffic in this machine's firewall",
		Long: `Allow Muster's traffic in this machine's firewall: ufw, firewalld, or your own rules
for iptables or nftables. Run the command on every machine that has a firewall. It shows
what is missing, asks for confirmation, and then changes both the running firewall and
its saved configuration. Docker's rules alone need no change.

Afterwards, the cluster's machines can reach Muster's ports, pods can reach each other
and the outside, and any client can reach node ports, host ports and load balancer IPs.
Pod IPs stay closed to other machines. The command does not open the Kubernetes API
to other networks, or the dashboard.

The command only adds rules. Use --remove or ` + "`muster uninstall`" + ` to delete them.`,
		Example: `  # Show what would change
  sudo muster firewall --dry-run

  sudo muster firewall

  # The machines are in two networks
  sudo muster firewall --from 10.0.0.0/24,10.0.1.0/24`,
		Args: cmdline.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			config, err := firewallConfig(dataDir)
			if err != nil {
				return err
			}
			if config.From, err = parseNetworks("from", from); err != nil {
				return err
			}
			if config.TunnelFrom, err = parseNetworks("tunnel-from", tunnelFrom); err != nil {
				return err
			}
			if slices.ContainsFunc(config.From, func(p netip.Prefix) bool { return p.Bits() == 0 }) {
				return cmdline.UsageError(errors.New("--from would let anyone send packets to pods: for nodes behind NAT, use --tunnel-from"))
			}
			if err := node.CheckRoot(); err != nil {
				return errors.New("reading and changing the firewall requires root: try with sudo")
			}
			if remove {
				return closeFirewall(c, confirm, config.DataDir)
			}
			return openFirewall(c, confirm, config)
		},
	}
	f := c.Flags()
	f.StringVar(&dataDir, "data-dir", datadir.Default, "data directory of the server, the node or both; it does not have to exist")
	f.StringSliceVar(&from, "from", nil,
		"`CIDRS` or addresses of the cluster's machines, besides those of known members (default: this machine's subnet, if it is private)")
	f.StringSliceVar(&tunnelFrom, "tunnel-from", nil,
		"`CIDRS` from which nodes behind NAT connect, such as 0.0.0.0/0; opens only the APIs and WireGuard, which need credentials")
	f.BoolVar(&remove, "remove", false, "delete the rules that this command has added")
	c.MarkFlagsMutuallyExclusive("remove", "from")
	c.MarkFlagsMutuallyExclusive("remove", "tunnel-from")
	confirm.Add(c)
	return c
}

func parseNetworks(flag string, values []string) (out []netip.Prefix, err error) {
	for _, text := range values {
		p, err := netip.ParsePrefix(text)
		if address, notAddress := netip.ParseAddr(text); notAddress == nil {
			p, err = address.Prefix(address.BitLen())
		}
		if err != nil {
			return nil, cmdline.UsageError(fmt.Errorf("--%s: %q is neither a CIDR nor an IP address", flag, text))
		}
		out = append(out, p)
	}
	return out, nil
}

// firewallConfig describes the machine. With the default data directory, it has the settings of the service.
func firewallConfig(dataDir string) (config firewall.Config, err error) {
	if config.DataDir, err = filepath.Abs(dataDir); err != nil || config.DataDir != datadir.Default {
		return config, err
	}
	service := &cobra.Command{}
	addPodNetworkFlags(service, &config.Node)
	addChoiceFlags(service, &config.Networking)
	for key, value := range map[string]*string{
		"node-ip": &config.Address, "advertise-address": &config.Address,
		"overlay": &config.Overlay, "proxy-mode": &config.ProxyMode, "cni-conf-dir": &config.CNIDir,
	} {
		service.Flags().StringVar(value, key, "", "")
	}
	acceptList(service.Flags(), "node-ip", "advertise-address")
	err = inherit(service, serviceConfig, "node-ip", "advertise-address", "pod-cidr", "service-cidr",
		"overlay", "proxy-mode", "cni-conf-dir", "vxlan-port", "forward-rules")
	if errors.Is(err, fs.ErrPermission) { // The caller reports that it needs root.
		err = nil
	}
	return config, err
}

func openFirewall(c *cobra.Command, confirm cmdline.ConfirmFlags, config firewall.Config) error {
	ctx, out := c.Context(), c.OutOrStdout()
	plan, err := firewall.Inspect(ctx, config)
	if err != nil {
		return err
	}
	if steps := plan.Steps(); len(steps) > 0 {
		printSteps(out, "This lets pods and the cluster's machines through, and opens node ports, host ports and load balancer IPs:", steps)
		for _, note := range plan.Notes {
			_, _ = fmt.Fprintf(out, "\n%s\n", note)
		}
		if err := confirm.Ask(c); err != nil {
			return err
		}
		if plan, err = applyAndVerify(ctx, config, steps); err != nil {
			return err
		}
		_, _ = fmt.Fprintln(out)
	}
	return reportFirewall(out, plan)
}

func applyAndVerify(ctx context.Context, config firewall.Config, steps []firewall.Step) (firewall.Plan, error) {
	if err := firewall.Apply(ctx, steps); err != nil {
		return firewall.Plan{}, fmt.Errorf("%w; the change is incomplete: run the command again, or undo it with --remove", err)
	}
	plan, err := firewall.Inspect(ctx, config)
	if left := plan.Steps(); err == nil && len(left) > 0 {
		err = fmt.Errorf("the steps succeeded, but more are needed, such as `%s`: run the command again", left[0])
	}
	return plan, err
}

// reportFirewall describes a plan that has no steps.
func reportFirewall(out io.Writer, plan firewall.Plan) error {
	var unsaved []error
	for _, change := range plan.Changes {
		if change.Unsaved != "" {
			unsaved = append(unsaved, fmt.Errorf("%s has Muster's rules only until the next reboot, because %s",
				change.Firewall, change.Unsaved))
		} else {
			_, _ = fmt.Fprintf(out, "%s has all of Muster's rules, now and after a reboot.\n", change.Firewall)
		}
	}
	if len(plan.Docker) > 0 {
		_, _ = fmt.Fprintf(out, "The agent maintains its own rules for the DROP policy of %s.\n", strings.Join(plan.Docker, " and "))
	} else if len(plan.Changes) == 0 {
		_, _ = fmt.Fprintln(out, "Nothing to change: no active firewall drops Muster's traffic by default.")
	}
	_, _ = fmt.Fprintln(out, "To test the traffic itself, run `muster doctor` on each machine, or `muster machine doctor`.")
	return errors.Join(unsaved...)
}

func closeFirewall(c *cobra.Command, confirm cmdline.ConfirmFlags, dataDir string) error {
	ctx, out := c.Context(), c.OutOrStdout()
	steps, err := firewall.Removal(ctx, dataDir)
	if err != nil {
		return err
	}
	if len(steps) == 0 {
		_, err := fmt.Fprintf(out, "Nothing to remove: the firewall has no rules that this command added for %s.\n", dataDir)
		return err
	}
	printSteps(out, "This removes Muster's rules, after which the firewall may block pods and the cluster's machines:", steps)
	if err := confirm.Ask(c); err != nil {
		return err
	}
	if err := firewall.Remove(ctx, dataDir); err != nil {
		return err
	}
	_, err = fmt.Fprintln(out, "Done.")
	return err
}

func printSteps(out io.Writer, heading string, steps []firewall.Step) {
	_, _ = fmt.Fprintln(out, heading)
	for _, step := range steps {
		_, _ = fmt.Fprintf(out, "  %s\n", step)
	}
}
