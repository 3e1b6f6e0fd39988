package ruleset_test

import (
	"testing"

	"github.com/musterhq/muster/agent/network/ruleset"
)

func TestFinalDrop(t *testing.T) {
	for rules, want := range map[string]int{
		"": -1,
		"-A INPUT -p tcp --dport 22 -j ACCEPT\n-A INPUT -j REJECT --reject-with icmp-host-prohibited": 1,
		"[3:180] -A INPUT -m comment --comment \"the -j ACCEPT rest\" -j DROP":                        0,
		"-A INPUT -m conntrack --ctstate INVALID -j DROP\n-A INPUT -m state --state NEW -j DROP":      1,
		"-A INPUT -p icmp -j DROP\n-A INPUT -p udp -j REJECT":                                         1,
		"-A INPUT -i wg0 -j DROP\n-A INPUT -i eth0 -j DROP":                                           1,
		"-A INPUT -s 192.0.2.1 -j DROP\n-A INPUT ! -s 10.0.0.0/8 -j DROP":                             -1,
		"-A INPUT -j ACCEPT\n-A INPUT -j DROP":                                                        -1,
		"-A INPUT -j rest\n-A rest -j LOG\n-A rest -j DROP":                                           0,
		"-A INPUT -j rest\n-A rest -m addrtype --dst-type LOCAL -j RETURN\n-A rest -j DROP":           -1,
	} {
		table := ruleset.Parse(ruleset.IPv4, "*nat\n-A INPUT -j DROP\nCOMMIT\n*filter\n:INPUT ACCEPT [0:0]\n:rest - [0:0]\n"+rules+"\nCOMMIT\n")
		table.Uplinks = []string{"eth0"}
		if got := table.FinalDrop(table.Chain("INPUT")); got != want || len(table.Closed(ruleset.Input)) > 0 != (want >= 0) {
			t.Errorf("the final drop is rule %d, want %d:\n%s", got, want, rules)
		}
	}
}
