//go:build root && !vm

// Needs Debian's nft, which the machine of the ipvs tests does not have.

package nftables_test

import (
	"log/slog"
	"net/netip"
	"os/exec"
	"strings"
	"testing"

	"github.com/musterhq/muster/agent/network/nft"
	"github.com/musterhq/muster/agent/network/policy/nftables"
)

// While the agent is stopped, queries go to another node. A pod may send them if it may use DNS.
func TestPoliciesApplyToDNSFailover(t *testing.T) {
	r := newRig(t)
	r.at["peer"] = netip.MustParseAddrPort("10.244.2.1:10053")
	r.other.Serve(t, r.at["peer"])
	r.node.Do(t, exec.CommandContext(t.Context(), "nft", `add table ip failover
		add chain ip failover prerouting { type nat hook prerouting priority -119; }
		add rule ip failover prerouting ip daddr 10.96.0.10 meta l4proto { tcp, udp } dnat to 10.244.2.1:10053`).Run)
	r.enforce(`{`+ofWeb+`, policyTypes: [Egress]}`, `{`+ofClient+`, policyTypes: [Ingress, Egress], egress: [{
		to: [{namespaceSelector: {}, podSelector: {matchLabels: {k8s-app: kube-dns}}}], ports: [{port: 53}, {port: 53, protocol: UDP}]}]}`)
	r.reaches("client", "dns")
	r.refused("client", "peer", "peer")
	r.refused("web", "dns", "peer")
}

// Other tables change all the time, and must not cause a rewrite and a warning.
func TestUntouchedTableCountsAsIntact(t *testing.T) {
	r := newRig(t)
	var log strings.Builder
	r.node.Do(t, func() (err error) {
		r.applier, err = nftables.New(new(nft.Ledger), slog.New(slog.NewTextHandler(&log, nil)))
		return err
	})
	const deny = `{` + ofWeb + `, policyTypes: [Egress]}`
	r.enforce(deny)
	r.node.Do(t, exec.CommandContext(t.Context(), "nft", "add table ip other").Run)
	r.enforce(deny)
	if log.Len() > 0 {
		t.Error(log.String())
	}
}
