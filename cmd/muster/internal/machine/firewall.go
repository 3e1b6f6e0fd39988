package machine

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/musterhq/muster/internal/text/shell"
)

// Firewall has the user's choices for `muster firewall`.
type Firewall struct {
	// Allowed means that the command may run without a confirmation.
	Allowed bool
	// From and TunnelFrom are passed to its flags.
	From, TunnelFrom []string
	// Confirm shows a change, and reports whether the user agrees to it.
	Confirm func(change string) bool
}

// finding is in the JSON output of `muster doctor`, whose package builds only for Linux.
type finding struct {
	Check  string `json:"check"`
	Status string `json:"status"`
}

// offerFirewall opens a machine's firewall, if the user has allowed that or agrees to it.
func (r *run) offerFirewall(ctx context.Context, m *machine) error {
	if r.Firewall.Allowed {
		return r.openFirewall(ctx, m)
	}
	var findings []finding
	doctor := shell.Join("muster", "doctor", "--data-dir", m.dataDir, "-o", "json") + " || true"
	if err := m.queryJSON(ctx, "run muster doctor", doctor, &findings); err != nil {
		return err
	}
	if !slices.Contains(findings, finding{Check: "firewall", Status: "failed"}) {
		return nil
	}
	change := []string{"The firewall of " + m.Name + " blocks Muster."}
	err := m.session.Run(ctx, r.firewallCommand(m, "--dry-run")+" | head -n 200", func(line string) { change = append(change, line) })
	if err != nil {
		return err
	}
	if !r.Firewall.Confirm(strings.Join(change, "\n")) {
		return fmt.Errorf("the firewall of %s blocks Muster: add --firewall to run `muster firewall` there, or add the rules yourself", m.Name)
	}
	return r.openFirewall(ctx, m)
}

func (r *run) openFirewall(ctx context.Context, m *machine) error {
	m.opensFirewall = true
	return r.step(ctx, m, "running muster firewall", r.firewallCommand(m, "--yes"))
}

func (r *run) firewallCommand(m *machine, flag string) string {
	from := slices.Clone(r.Firewall.From)
	if !isPublic(m.subnet.Addr()) {
		from = append(from, m.subnet.Masked().String()) // --from replaces this default.
	}
	peers := slices.Clone(r.cluster.peers)
	for _, other := range r.machines {
		peers = append(peers, other.peer())
	}
	for _, p := range peers {
		if p.address.IsValid() && p.name != m.Name {
			from = append(from, p.address.String())
		}
		if p.external.IsValid() && p.name != m.Name {
			from = append(from, p.external.String())
		}
	}
	words := []string{"muster", "firewall", flag, "--data-dir", m.dataDir}
	for _, network := range from {
		words = append(words, "--from", network)
	}
	for _, network := range r.Firewall.TunnelFrom {
		words = append(words, "--tunnel-from", network)
	}
	return shell.Join(words...)
}
