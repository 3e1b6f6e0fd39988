package forward_test

import (
	"net/netip"
	"testing"

	"github.com/musterhq/muster/agent/network/forward"
	"github.com/musterhq/muster/agent/network/ruleset"
)

const (
	openInput   = ":INPUT ACCEPT [0:0]\n"
	closedInput = ":INPUT DROP [0:0]\n"
	policy      = ":FORWARD DROP [0:0]\n"
	docker      = `:DOCKER - [0:0]
:DOCKER-USER - [0:0]
-A FORWARD -j DOCKER-USER
-A FORWARD -o docker0 -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT
-A FORWARD -o docker0 -j DOCKER
-A FORWARD -i docker0 ! -o docker0 -j ACCEPT
`
	docker28 = `:DOCKER - [0:0]
:DOCKER-BRIDGE - [0:0]
:DOCKER-FORWARD - [0:0]
-A FORWARD -j DOCKER-FORWARD
-A DOCKER ! -i docker0 -o docker0 -j DROP
-A DOCKER-BRIDGE -o docker0 -j DOCKER
-A DOCKER-FORWARD -j DOCKER-BRIDGE
-A DOCKER-FORWARD -i docker0 -j ACCEPT
`
	ufw = `:ufw-user-input - [0:0]
:ufw-before-forward - [0:0]
-A FORWARD -j ufw-before-forward
-A ufw-before-forward -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT
`
	neighbours = `:ts-forward - [0:0]
-A INPUT -p tcp -m multiport --dports 22 -j REJECT
-A FORWARD -j ts-forward
-A FORWARD -i wg0 -j ACCEPT
-A ts-forward -m mark --mark 0x40000/0xff0000 -j ACCEPT
`
	allowList = "-A FORWARD -s 10.244.0.0/16 -j ACCEPT\n"
)

func table(rules string) ruleset.Table {
	t := ruleset.Parse(ruleset.IPv4, "*filter\n"+rules+"COMMIT\n")
	t.Uplinks = []string{"eth0"}
	return t
}

func TestWhoSetThePolicy(t *testing.T) {
	firewalld := ruleset.Table{Family: ruleset.Both, Name: "firewalld"}
	for name, test := range map[string]struct {
		rules, saved string
		other        ruleset.Table
		isDockers    bool
		afterUpgrade forward.Scope
	}{
		"no policy":                  {rules: ":FORWARD ACCEPT [0:0]\n" + docker, afterUpgrade: forward.All},
		"Docker":                     {rules: openInput + policy + docker, isDockers: true, afterUpgrade: forward.All},
		"Docker 28":                  {rules: openInput + policy + docker28, isDockers: true, afterUpgrade: forward.All},
		"Docker and other programs":  {rules: openInput + policy + docker + neighbours, isDockers: true, afterUpgrade: forward.All},
		"Docker and an explicit ban": {rules: policy + docker + "-A DOCKER-USER -i eth0 -j DROP\n", isDockers: true, afterUpgrade: forward.All},
		"Docker and firewalld":       {rules: policy + docker, other: firewalld, isDockers: true, afterUpgrade: forward.Pods},
		"Docker and an allow list":   {rules: policy + docker + allowList, isDockers: true, afterUpgrade: forward.None},
		"a list in DOCKER-USER":      {rules: policy + docker + "-A DOCKER-USER -i muster0 -j ACCEPT\n", isDockers: true, afterUpgrade: forward.None},
		"Docker and ufw":             {rules: openInput + policy + docker + ufw, afterUpgrade: forward.None},
		"Docker and a closed INPUT":  {rules: closedInput + policy + docker, afterUpgrade: forward.Pods},
		"Docker and a final REJECT":  {rules: openInput + policy + docker + "-A INPUT -j REJECT\n", afterUpgrade: forward.Pods},
		"Docker and a saved policy":  {rules: policy + docker, saved: policy, afterUpgrade: forward.All},
		"Docker's saved rules":       {rules: policy + docker, saved: policy + docker, isDockers: true, afterUpgrade: forward.All},
		"only the policy":            {rules: policy, isDockers: true, afterUpgrade: forward.Pods},
		"an allow list":              {rules: policy + allowList, afterUpgrade: forward.None},
	} {
		if got := forward.IsDockers(table(test.rules), table(test.saved)); got != test.isDockers {
			t.Errorf("%s: the policy is Docker's: %t", name, got)
		}
		tables := []ruleset.Table{table(test.rules), test.other}
		if got := forward.Inherit(tables, []netip.Prefix{netip.MustParsePrefix("10.244.0.0/16")}); got != test.afterUpgrade {
			t.Errorf("%s: the scope after an upgrade is %s, want %s", name, got, test.afterUpgrade)
		}
	}
}
