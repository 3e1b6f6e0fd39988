package firewall

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/musterhq/muster/agent/network/podnetwork"
)

// The zone trusts the pod CIDR. The other rules are in policies, which apply whatever zone a machine is in. Binding
// the machines' network to a zone would take away the services of its present zone, such as SSH.
const (
	podZone       = "muster-pods"
	inputPolicy   = "muster-input"
	forwardPolicy = "muster-forward"
)

var strictForwardPorts = regexp.MustCompile(`(?mi)^StrictForwardPorts=(yes|true)`)

// firewalldState is the output of firewall-cmd for each zone and each policy, by name.
type firewalldState struct{ zones, policies map[string]string }

func (h host) readFirewalld(ctx context.Context, flags ...string) (firewalldState, error) {
	zones, err := h.run(ctx, slices.Concat([]string{"firewall-cmd"}, flags, []string{"--list-all-zones"})...)
	if err != nil {
		return firewalldState{}, err
	}
	policies, err := h.run(ctx, slices.Concat([]string{"firewall-cmd"}, flags, []string{"--list-all-policies"})...)
	if err != nil {
		return firewalldState{}, fmt.Errorf("firewalld 0.9 or later is required: %w", err)
	}
	return firewalldState{sections(zones), sections(policies)}, nil
}

// sections splits a listing at its lines without indentation.
func sections(listing string) map[string]string {
	out, name := map[string]string{}, ""
	for line := range strings.Lines(listing) {
		if words := strings.Fields(line); len(words) > 0 && strings.HasPrefix(line, words[0]) {
			name = words[0]
		}
		out[name] += line
	}
	return out
}

// binds reports whether a zone has the source or the interface.
func (s firewalldState) binds(name string) bool {
	for _, zone := range s.zones {
		if slices.Contains(strings.Fields(zone), name) {
			return true
		}
	}
	return false
}

func (h host) planFirewalld(ctx context.Context, n needs, p *Plan) (Change, error) {
	permanent, err := h.readFirewalld(ctx, "--permanent")
	if err != nil {
		return Change{}, err
	}
	change := Change{Firewall: "firewalld", Steps: permanent.steps(n)}
	change.Forwards = len(permanent.zoneSteps(n)) > 0
	change.Known = len(permanent.unboundSources(n)) == 0 || permanent.binds(podnetwork.DefaultBridge)
	if n.node && strictForwardPorts.MatchString(h.read("/etc/firewalld/firewalld.conf")) {
		p.note("firewalld has StrictForwardPorts=yes, which blocks Services from outside the cluster. That setting is not changed.")
	}
	if len(change.Steps) == 0 {
		runtime, err := h.readFirewalld(ctx)
		if err != nil || len(runtime.steps(n)) == 0 {
			return change, err
		}
	}
	p.note("Reloading firewalld discards the settings that you made without --permanent.")
	change.Steps = append(change.Steps, command("firewall-cmd", "--reload"))
	return change, nil
}

func permanently(args ...string) Step {
	return command(append([]string{"firewall-cmd", "--permanent"}, args...)...)
}

// steps needs no rule for Services, because firewalld accepts connections with DNAT.
func (s firewalldState) steps(n needs) []Step {
	var direct []rule
	for _, r := range n.forwardRules() {
		if slices.Contains(n.peers, r.Source) {
			direct = append(direct, rule{Source: r.Source, Dest: r.Dest})
		}
	}
	return slices.Concat(s.zoneSteps(n), s.policySteps(inputPolicy, "HOST", n.portRules()), s.policySteps(forwardPolicy, "ANY", direct))
}

// zoneSteps skips a pod CIDR that the administrator has bound to another zone.
func (s firewalldState) zoneSteps(n needs) (steps []Step) {
	sources := s.unboundSources(n)
	// Another node has translated the connections that arrive through the client tunnel.
	needsTunnel := n.node && !n.plugins && !s.binds(podnetwork.ClientsDevice)
	if len(sources) == 0 && !needsTunnel {
		return nil
	}
	if s.zones[podZone] == "" {
		steps = append(steps, permanently("--new-zone="+podZone))
	}
	zone := "--zone=" + podZone
	steps = append(steps, permanently(zone, "--set-target=ACCEPT"))
	if len(sources) > 0 {
		steps = append(steps, permanently(append([]string{zone}, sources...)...))
	}
	if needsTunnel { // firewall-cmd rejects an interface and a source in one command.
		steps = append(steps, permanently(zone, "--add-interface="+podnetwork.ClientsDevice))
	}
	return steps
}

// unboundSources returns the options that add the pod CIDRs that are in no zone.
func (s firewalldState) unboundSources(n needs) (options []string) {
	for _, cidr := range n.podCIDRs {
		if n.node && !s.binds(cidr.String()) {
			options = append(options, "--add-source="+cidr.String())
		}
	}
	return options
}

func (s firewalldState) policySteps(name, egress string, rules []rule) (steps []Step) {
	if len(rules) == 0 {
		return nil
	}
	listing, policy := s.policies[name], "--policy="+name
	if listing == "" {
		steps = append(steps, permanently("--new-policy="+name))
	}
	if !strings.Contains(listing, "egress-zones: "+egress) { // A positive priority comes after the zone's own rules.
		for _, setting := range []string{"--set-priority=100", "--add-ingress-zone=ANY", "--add-egress-zone=" + egress} {
			steps = append(steps, permanently(policy, setting))
		}
	}
	for _, r := range rules {
		for _, text := range r.richRules() {
			if !strings.Contains(listing, text) {
				steps = append(steps, permanently(policy, "--add-rich-rule", text))
			}
		}
	}
	return steps
}

// richRules returns the rule as firewall-cmd lists it.
func (r rule) richRules() (out []string) {
	text := "rule"
	if a := r.address(); a.Is4() {
		text += ` family="ipv4"`
	} else if a.Is6() {
		text += ` family="ipv6"`
	}
	if r.Source.IsValid() {
		text += fmt.Sprintf(` source address="%s"`, r.Source)
	}
	if r.Dest.IsValid() {
		text += fmt.Sprintf(` destination address="%s"`, r.Dest)
	}
	for _, port := range r.ports {
		out = append(out, fmt.Sprintf(`%s port port="%s" protocol="%s" accept`, text, port, r.protocol))
	}
	if out == nil {
		return []string{text + " accept"}
	}
	return out
}

// removeFromFirewalld deletes files, which works even while firewalld is stopped.
func (h host) removeFromFirewalld(running bool) (steps []Step) {
	for _, name := range []string{"policies/" + inputPolicy, "policies/" + forwardPolicy, "zones/" + podZone} {
		path := "/etc/firewalld/" + name + ".xml"
		steps = slices.Concat(steps, h.remove(path), h.remove(path+".old"))
	}
	if running && len(steps) > 0 {
		steps = append(steps, command("firewall-cmd", "--reload"))
	}
	return steps
}
