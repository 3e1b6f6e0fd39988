package firewall

import (
	"context"
	"encoding/hex"
	"errors"
	"net/netip"
	"os/exec"
	"slices"
	"strings"

	"github.com/musterhq/muster/agent/network/ruleset"
)

// ufwComment marks Muster's rules in `ufw status`.
const ufwComment = "Muster"

// ufwFiles hold the rules that follow those of the ufw command. Only there can a rule tell a connection to a Service
// from one to a pod IP.
var ufwFiles = map[string]string{ruleset.IPv4: "/etc/ufw/after.rules", ruleset.IPv6: "/etc/ufw/after6.rules"}

var ufwForwardChains = map[string]string{ruleset.IPv4: "ufw-after-forward", ruleset.IPv6: "ufw6-after-forward"}

func (h host) planUFW(ctx context.Context, n needs, t ruleset.Table, program string, closed []string) (Change, error) {
	added, err := h.run(ctx, "ufw", "show", "added")
	if err != nil {
		return Change{}, err
	}
	var present []string
	for line := range strings.Lines(added) {
		withoutComment, _, _ := strings.Cut(strings.TrimSpace(line), " comment '")
		present = append(present, withoutComment)
	}
	change := Change{Firewall: "ufw"}
	for _, hook := range closed {
		if hook == ruleset.Forward {
			continue
		}
		for _, r := range n.rulesFor(t, hook) {
			if words := r.ufwCommand(hook); !slices.Contains(present, strings.Join(words, " ")) {
				change.Steps = append(change.Steps, command(append(words, "comment", ufwComment)...))
			}
		}
	}
	if slices.Contains(closed, ruleset.Forward) {
		chain := newIptablesChain(n, t, ruleset.Forward, ufwForwardChains[t.Family])
		check := []string{program + "-restore", "--test", "--noflush"}
		steps := append(h.runtimeSteps(ctx, t, program, chain), h.saveSteps(t, ufwFiles[t.Family], check, []iptablesChain{chain})...)
		change.Steps, change.Forwards = append(change.Steps, steps...), len(steps) > 0
	}
	return change, nil
}

// ufwCommand returns the rule as `ufw show added` prints it.
func (r rule) ufwCommand(hook string) []string {
	words := []string{"ufw", "allow"}
	if hook == ruleset.Output {
		words = append(words, "out")
	}
	if r.In != "" {
		return append(words, "in", "on", r.In)
	}
	source, dest := ufwAddress(r.Source), ufwAddress(r.Dest)
	if source == anywhere && dest == anywhere {
		return append(words, r.portList()+"/"+r.protocol)
	}
	if source != anywhere {
		words = append(words, "from", source)
	}
	if dest != anywhere || r.protocol != "" {
		words = append(words, "to", dest)
	}
	if r.protocol != "" {
		words = append(words, "port", r.portList(), "proto", r.protocol)
	}
	return words
}

const anywhere = "any"

func ufwAddress(p netip.Prefix) string {
	switch {
	case !p.IsValid() || p.Bits() == 0:
		return anywhere
	case p.IsSingleIP():
		return p.Addr().String()
	}
	return p.String()
}

func (h host) removeFromUFW(ctx context.Context) (steps []Step, err error) {
	rules := h.read("/etc/ufw/user.rules") + h.read("/etc/ufw/user6.rules")
	if !strings.Contains(rules, "comment="+hex.EncodeToString([]byte(ufwComment))+"\n") {
		return nil, nil
	}
	added, err := h.run(ctx, "ufw", "show", "added")
	if errors.Is(err, exec.ErrNotFound) { // The package was removed, but not purged.
		return nil, nil
	}
	for line := range strings.Lines(added) {
		if own, ok := strings.CutSuffix(strings.TrimSpace(line), " comment '"+ufwComment+"'"); ok {
			steps = append(steps, command(slices.Insert(strings.Fields(own), 1, "delete")...))
		}
	}
	return steps, err
}
