//go:build root && !vm

// Needs Debian's nft, which the machine of the ipvs tests does not have.

package nftables_test

import (
	"strings"
	"testing"
)

// TestTableIsReadable wants that an administrator can read the table with nft.
func TestTableIsReadable(t *testing.T) {
	r := newRig(t)
	r.enforce(`{`+ofWeb+`, ingress: [{from: [{podSelector: {}}], ports: [{port: 80}, {port: 90, endPort: 99}]}]}`,
		`{`+ofClient+`, egress: [{to: [{ipBlock: {cidr: 192.0.2.0/24}}]}]}`)
	r.refused("remote", "web", "web")
	listed := r.node.Ruleset(t)
	for _, want := range []string{
		r.addressOf("web").String() + " . 0x", "192.0.2.0/24 . ", "tcp . 90-99", "ct direction reply", "@ingress jump ingress", "@refused", "counter packets",
	} {
		if !strings.Contains(listed, want) {
			t.Errorf("nft does not list %q in:\n%s", want, listed)
		}
	}
}
