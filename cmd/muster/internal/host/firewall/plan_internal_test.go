package firewall

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/network/forward"
	"github.com/musterhq/muster/agent/network/ruleset"
)

func prefixes(texts ...string) (out []netip.Prefix) {
	for _, text := range texts {
		out = append(out, netip.MustParsePrefix(text))
	}
	return out
}

func aNode() needs {
	return needs{
		podCIDRs: prefixes("10.244.0.0/16"), machines: prefixes("10.0.0.0/24"), vxlanPort: 4789,
		node: true, automatic: true, scope: forward.All, scopeFile: forward.ScopeFile("/"),
	}
}

// withFile returns a machine with one file, on which all commands print output.
func withFile(t *testing.T, path, text, output string) host {
	h := host{root: t.TempDir(), run: func(context.Context, ...string) (string, error) { return output, nil }}
	if err := h.apply(t.Context(), []Step{{Path: path, edit: func(string) string { return text }}}); err != nil {
		t.Fatal(err)
	}
	return h
}

func mustApply(t *testing.T, h host, steps []Step) {
	t.Helper()
	if err := h.apply(t.Context(), steps); err != nil {
		t.Fatal(err)
	}
}

func script(steps []Step) (text string) {
	for _, s := range steps {
		text += s.String() + "\n"
	}
	return text
}

// inOrder checks that the text has all parts, in this order.
func inOrder(t *testing.T, text string, parts ...string) {
	t.Helper()
	rest := text
	for _, part := range parts {
		_, after, found := strings.Cut(rest, part)
		if !found {
			t.Fatalf("%q is missing or misplaced in:\n%s", part, text)
		}
		rest = after
	}
}

const cloudRules = `*filter
:INPUT ACCEPT [0:0]
:FORWARD ACCEPT [0:0]
-A INPUT -s 192.0.2.1/32 -j DROP
-A INPUT -j REJECT --reject-with icmp-host-prohibited
-A FORWARD -j REJECT --reject-with icmp-host-prohibited
COMMIT
*nat
COMMIT
`

func TestSavedIptables(t *testing.T) {
	const path = "/etc/iptables/rules.v4"
	h, closed := withFile(t, path, cloudRules, ""), []string{ruleset.Input, ruleset.Forward}
	change := h.planIptables(t.Context(), aNode(), ruleset.Parse(ruleset.IPv4, cloudRules), "iptables", closed)
	inOrder(t, script(change.Steps), "-s 10.0.0.0/24 -p udp -m multiport --dports 4789,6447:6448,7946:7947",
		"-I INPUT 2 -j MUSTER-ALLOW-INPUT",
		"-I MUSTER-ALLOW-FORWARD -o docker+ -j RETURN", "-d 10.244.0.0/16 -m conntrack --ctstate DNAT", "-I FORWARD 1", "# "+path)
	mustApply(t, h, change.Steps)
	saved := h.read(path)
	inOrder(t, saved, ":MUSTER-ALLOW-INPUT", "192.0.2.1", "-A INPUT -j MUSTER-ALLOW-INPUT", "-A INPUT -j REJECT",
		"-A FORWARD -j MUSTER-ALLOW-FORWARD", "-A FORWARD -j REJECT", "docker+ -j RETURN",
		"-A MUSTER-ALLOW-FORWARD -i muster0", "COMMIT\n*nat")
	if again := h.planIptables(t.Context(), aNode(), ruleset.Parse(ruleset.IPv4, saved), "iptables", closed); len(again.Steps) > 0 {
		t.Errorf("the second plan:\n%s", script(again.Steps))
	}
	mustApply(t, h, h.stripIptables())
	if h.read(path) != cloudRules {
		t.Errorf("after the removal:\n%s", h.read(path))
	}
}

func TestNFTables(t *testing.T) {
	const path, rules = "/etc/nftables.conf", "flush ruleset\ninclude \"/etc/rules/*.nft\"\n"
	table := ruleset.Table{Family: ruleset.Both, Name: "fw", Chains: []ruleset.Chain{{Name: "in", Hook: ruleset.Input, Policy: ruleset.Drop}}}
	h := withFile(t, path, rules, "")
	plan := func() Change { return h.planNFTables(aNode(), table, []string{ruleset.Input}, &Plan{}) }
	if plan().Unsaved == "" {
		t.Error("the rules count as saved, although no file defines the table")
	}
	mustApply(t, h, []Step{{Path: "/etc/rules/a.nft", edit: appendLines("table inet fw {", "}")}})

	broken := h
	broken.run = func(context.Context, ...string) (string, error) { return "", errors.New("syntax error") }
	steps := plan().Steps
	if err := broken.apply(t.Context(), steps[len(steps)-1:]); err == nil || h.read(path) != rules {
		t.Errorf("a file that does not load was written: %v", err)
	}
	mustApply(t, h, steps)
	inOrder(t, h.read(path), rules, "add chain inet fw muster-allow-input", "udp dport { 4789, ",
		"add rule inet fw in jump muster-allow-input")
	mustApply(t, h, h.stripNFTables())
	if h.read(path) != rules {
		t.Errorf("after the removal:\n%s", h.read(path))
	}
}

func TestUFWKeepsTheAdministratorsRules(t *testing.T) {
	const added = "ufw allow in on muster0\nufw allow in on muster-wg comment 'Muster'\nufw allow 22 comment 'ssh'\n"
	h := withFile(t, "/etc/ufw/user.rules", "### tuple ### allow any any 0.0.0.0/0 any 0.0.0.0/0 in_muster-wg comment=4d7573746572\n", added)
	n := aNode()
	n.ipvs = true
	change, err := h.planUFW(t.Context(), n, ruleset.Table{Family: ruleset.IPv4}, "iptables", []string{ruleset.Input})
	if text := script(change.Steps); err != nil || strings.Contains(text, "muster0") || strings.Contains(text, "muster-wg") {
		t.Errorf("%v:\n%s", err, text)
	}
	inOrder(t, script(change.Steps), "in on muster-vxlan", "from 10.0.0.0/24 to any port 6442:6446,7946:7947,10250 proto tcp",
		"30000:32767/udp")
	if steps, err := h.removeFromUFW(t.Context()); err != nil || script(steps) != "ufw delete allow in on muster-wg\n" {
		t.Errorf("the removal: %v:\n%s", err, script(steps))
	}
}

func TestFirewalldTrustsThePodCIDR(t *testing.T) {
	// Trusting the bridge is not enough, because other nodes' pods arrive on the tunnel.
	h := withFile(t, "/none", "", "trusted (active)\n  interfaces: muster0\n  sources: 10.0.0.0/24\n")
	change, err := h.planFirewalld(t.Context(), aNode(), &Plan{})
	if err != nil || !change.Known || !change.Forwards {
		t.Errorf("%+v, %v", change, err)
	}
	inOrder(t, script(change.Steps), "--add-source=10.244.0.0/16\n", "--zone=muster-pods --add-interface=muster-clients\n",
		`source address="10.0.0.0/24" port port="4789" protocol="udp"`, "--reload")
}

func TestTrustedNetworkReachesPodsAndServices(t *testing.T) {
	n := aNode()
	n.trust(prefixes("192.168.7.0/24", "fd07::/64"), prefixes("10.96.0.0/12"))
	change, err := withFile(t, "/none", "", "").planFirewalld(t.Context(), n, &Plan{})
	if err != nil {
		t.Fatal(err)
	}
	inOrder(t, script(change.Steps), `source address="192.168.7.0/24" destination address="10.96.0.0/12" accept`,
		`source address="192.168.7.0/24" destination address="10.244.0.0/16" accept`)
}

func TestUpgradedNodeBesideDocker(t *testing.T) {
	h, n := withFile(t, forward.ScopeFile("/"), "pods\n", ""), aNode()
	n.scope = forward.Pods
	docker := ruleset.Parse(ruleset.IPv4, "*filter\n:FORWARD DROP [0:0]\n:DOCKER - [0:0]\nCOMMIT\n")
	plan, err := h.plan(t.Context(), n, []ruleset.Table{docker})
	if err != nil {
		t.Fatal(err)
	}
	check := func(steps []Step, want forward.Scope) {
		mustApply(t, h, steps)
		if got, err := forward.LoadScope(h.root); got != want {
			t.Errorf("the scope is %s (%v), want %s", got, err, want)
		}
	}
	check(plan.Steps(), forward.All)
	check(h.strip(n.scopeFile, liftedScopeLine), forward.Pods)
}

func TestLoadBalancersDoNotOpenTheNodesOwnPorts(t *testing.T) {
	var nodes []*corev1.Node
	for _, ip := range []string{"10.0.0.1", "10.0.0.2"} {
		nodes = append(nodes, &corev1.Node{Status: corev1.NodeStatus{Addresses: []corev1.NodeAddress{{Type: corev1.NodeInternalIP, Address: ip}}}})
	}
	service := &corev1.Service{Spec: corev1.ServiceSpec{Ports: []corev1.ServicePort{{Port: 22}, {Port: 80}}}}
	service.Status.LoadBalancer.Ingress = []corev1.LoadBalancerIngress{{IP: "10.0.0.1"}, {IP: "10.0.0.2"}, {IP: "10.0.0.50"}, {Hostname: "x"}}
	var got []string
	for _, r := range loadBalancerRules([]*corev1.Service{service}, nodes, netip.MustParseAddr("10.0.0.1")) {
		got = append(got, r.Dest.Addr().String()+":"+r.portList())
	}
	if want := []string{"10.0.0.1:80", "10.0.0.50:22", "10.0.0.50:80"}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
