//go:build root

package nftables_test

import (
	"bytes"
	"fmt"
	"log/slog"
	"testing"

	"github.com/musterhq/muster/agent/network/nft"
	"github.com/musterhq/muster/agent/network/policy/nftables"
	"github.com/musterhq/muster/internal/testing/randtest"
)

// The kernel takes every change of the rules as one: ranges of addresses and ports that grow,
// shrink, part and overlap. Otherwise the table would be written anew, and a warning logged.
func TestRandomChanges(t *testing.T) {
	random := randtest.New(t)
	r := newRig(t)
	var log bytes.Buffer
	r.node.Do(t, func() (err error) {
		r.applier, err = nftables.New(new(nft.Ledger), slog.New(slog.NewTextHandler(&log, nil)))
		return err
	})
	policy := func() string {
		first := 1 + random.IntN(30)
		return fmt.Sprintf(`{%s, ingress: [{from: [{ipBlock: {cidr: 10.%d.%d.0/%d}}, {ipBlock: {cidr: 172.16.0.0/12, except: [172.%d.0.0/16]}}], ports: [{port: %d, endPort: %d}, {port: %d, protocol: UDP}]}]}`,
			[]string{ofWeb, ofClient, `podSelector: {}`}[random.IntN(3)], random.IntN(3), random.IntN(4), 8+random.IntN(20), 16+random.IntN(3), first, first+random.IntN(9), first)
	}
	for range 30 {
		policies := []string{`{` + ofWeb + `}`}
		for range random.IntN(6) {
			policies = append(policies, policy())
		}
		r.enforce(policies...)
	}
	if log.Len() > 0 {
		t.Error(log.String())
	}
	r.refused("client", "web", "web")
}
