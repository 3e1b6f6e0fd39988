// Package nftables implements the service proxy with nftables. All Services share a few flat maps, so the
// cost of an update depends on the size of the change, not on the number of Services. A Sync is one
// transaction.
package nftables

import (
	"context"
	"errors"
	"fmt"
	"log/slog"

	"github.com/google/nftables"

	"github.com/musterhq/muster/agent/network/nft"
	"github.com/musterhq/muster/agent/network/proxy"
	"github.com/musterhq/muster/agent/network/proxy/conntrack"
)

// Config configures an Applier.
type Config struct {
	// IPv6 selects IPv6 rules instead of IPv4 rules.
	IPv6 bool
	// ReturnPaths, if set, are the only interfaces behind which a pod replies to a foreign address through this node. A
	// connection that reaches a pod through any other interface is masqueraded.
	ReturnPaths []string
	// Ledger is shared within the network namespace; nil creates a private one.
	Ledger *nft.Ledger
	Logger *slog.Logger
}

// Applier owns the table "muster-proxy" in the calling thread's network namespace.
type Applier struct {
	family family
	table  *nft.Table
	// priority is that of the DNAT chains.
	priority *nftables.ChainPriority
	// inCluster handles the services for in-cluster clients; nil in the auxiliary tables.
	inCluster *InCluster
	// inside makes the table ignore traffic from outside the cluster.
	inside bool
	// returnPaths is Config.ReturnPaths.
	returnPaths []string
	last        proxy.Rules
	// parts are those of the last Sync.
	parts []*part
}

// New checks that the kernel has nftables.
func New(cfg Config) (proxy.Applier, error) {
	if cfg.Ledger == nil { // Both tables must share one.
		cfg.Ledger = &nft.Ledger{}
	}
	a, err := newApplier(cfg, proxy.Table, nftables.ChainPriorityNATDest)
	if err != nil {
		return nil, err
	}
	a.inCluster, err = NewInCluster(cfg)
	return a, err
}

func newApplier(cfg Config, name string, priority *nftables.ChainPriority) (*Applier, error) {
	if cfg.Logger == nil {
		return nil, errors.New("new nftables applier: logger is required")
	}
	f := ipv4
	if cfg.IPv6 {
		f = ipv6
	}
	table, err := nft.NewTableOf(f.Table, name, cfg.Logger.With("component", "proxy-nftables"), append(f.sets(), f.sourceSets()...)...)
	if err != nil {
		return nil, fmt.Errorf("new nftables applier: %w", err)
	}
	table.Share(cfg.Ledger)
	return &Applier{family: f, table: table, priority: priority, returnPaths: cfg.ReturnPaths}, nil
}

// Mode implements proxy.Applier.
func (a *Applier) Mode() string { return proxy.ModeNFTables }

// Sync implements proxy.Applier.
func (a *Applier) Sync(ctx context.Context, rules proxy.Rules) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	apply := a.apply
	if a.inCluster != nil {
		apply = func(all proxy.Rules) error { return a.inCluster.Around(all, a.apply) }
	}
	repairs := a.table.Repairs()
	if err := apply(rules); err != nil {
		return err
	}
	if a.table.Repairs() != repairs { // Flows that began without the rules would never be translated.
		if err := conntrack.DeleteStale(proxy.Rules{}, rules); err != nil {
			return err
		}
	}
	if err := conntrack.DeleteStale(a.last, rules); err != nil {
		return err
	}
	a.last = rules
	return nil
}

// apply writes the table.
func (a *Applier) apply(rules proxy.Rules) error {
	addresses := nft.Elements{}
	for _, address := range rules.NodeAddresses {
		addresses[nft.AddrKey(address)] = ""
	}
	a.parts = a.family.layOut(rules.Services, a.parts)
	content := nft.Content{
		Key:      fmt.Sprint(rules.ClusterCIDR, rules.ServiceRanges()),
		Chains:   a.family.baseChains(a.table, a.priority, a.inside, rules),
		Elements: map[string]nft.Elements{setAddresses: addresses},
		Parts:    make([]*nft.Part, 0, len(a.parts)),
	}
	a.family.addRelay(content.Chains, a.returnPaths, rules.ClusterCIDR)
	chains := map[endpointChain]bool{}
	for _, p := range a.parts {
		content.Parts = append(content.Parts, &p.Part)
		for _, c := range p.chains {
			chains[c] = true
		}
	}
	for c := range chains {
		name := c.name()
		content.Chains[name] = nft.Chain{Chain: &nftables.Chain{Name: name}, Rules: c.rules(a.family, a.table, rules.ClusterCIDR)}
	}
	Guard{a.family.Family}.AddTo(&content, a.table, rules)
	a.family.addSources(&content, a.table, rules.Sources)
	return a.table.Apply(content)
}

// Cleanup implements proxy.Applier.
func (a *Applier) Cleanup(context.Context) error {
	a.last = proxy.Rules{}
	if a.inCluster != nil {
		return errors.Join(a.table.Delete(), a.inCluster.Remove())
	}
	return a.table.Delete()
}
