package network

import (
	"context"
	"reflect"

	"github.com/musterhq/muster/agent/network/nft"
	"github.com/musterhq/muster/agent/network/podnetwork"
	policies "github.com/musterhq/muster/agent/network/policy/nftables"
	"github.com/musterhq/muster/agent/network/proxy"
	"github.com/musterhq/muster/agent/network/proxy/ipvs"
	"github.com/musterhq/muster/agent/network/proxy/nftables"
	"github.com/musterhq/muster/agent/network/watch"
	"github.com/musterhq/muster/internal/model/networkpolicy"
)

// keptPolicies implements enforcer.Applier, and repairs what it has applied.
type keptPolicies struct {
	keeper[networkpolicy.Rules]
	applier *policies.Applier
	changed chan<- struct{}
}

// Sync implements enforcer.Applier.
func (k *keptPolicies) Sync(rules networkpolicy.Rules) error {
	return k.set(rules, func(a, b networkpolicy.Rules) bool { return reflect.DeepEqual(a, b) }, k.changed)
}

// Refused implements enforcer.Applier.
func (k *keptPolicies) Refused() ([]policies.Refusal, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.applier.Refused()
}

// policyApplier returns the applier of NetworkPolicies. The first call starts its repairs.
func (r *repairer) policyApplier() (k *keptPolicies, err error) {
	k = &r.policies
	if k.applier != nil {
		return k, nil
	}
	if k.applier, err = policies.New(r.ledger, r.cfg.Logger); err != nil {
		return nil, err
	}
	k.apply, k.changed = k.applier.Sync, r.changed
	repairs := r.kernel.Subscribe("NetworkPolicies", watch.Tables(policies.Table))
	repairs.Urgent = true // Without their rules, pods are not isolated.
	if saved := k.last.Load(); saved != nil && policies.Missing(*saved) {
		repairs.Trigger()
	}
	r.keep(repairs, k.repair)
	return k, nil
}

// ruleSet identifies one of the node's proxy appliers. The checkpoint depends on the values.
type ruleSet int

const (
	primaryServices ruleSet = iota
	secondaryServices
	primaryHostPorts
	secondaryHostPorts
	ruleSets // their number
)

// keptRules implements proxy.Applier, and repairs what it has applied.
type keptRules struct {
	proxy.Applier
	keeper[proxy.Rules]
	changed chan<- struct{}
}

// Sync implements proxy.Applier.
func (k *keptRules) Sync(ctx context.Context, rules proxy.Rules) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	return k.set(rules, proxy.Rules.Equal, k.changed)
}

// applier returns the applier of a rule set. The first call starts its repairs.
func (r *repairer) applier(set ruleSet) (proxy.Applier, error) {
	k := &r.rules[set]
	if k.Applier != nil {
		return k, nil
	}
	applier, err := r.newApplier(set)
	if err != nil {
		return nil, err
	}
	k.Applier, k.changed = applier, r.changed
	k.apply = func(rules proxy.Rules) error { return applier.Sync(context.Background(), rules) }
	name, table, inTables := "Services", proxy.Table, watch.Tables(proxy.Table, proxy.InClusterTable)
	if set >= primaryHostPorts {
		name, table, inTables = "host ports", proxy.HostPortsTable, watch.Tables(proxy.HostPortsTable)
	}
	servers, isIPVS := applier.(*ipvs.Applier)
	repairs := r.kernel.Subscribe(name, func(e watch.Event) bool { return inTables(e) || (isIPVS && servers.Affected(e)) })
	if isIPVS {
		r.spawn(func(ctx context.Context) { servers.Poll(ctx, repairs.Trigger) })
	}
	if saved := k.last.Load(); saved != nil && len(saved.Services) > 0 {
		if !nft.FamilyOf(saved.ServiceCIDR.Addr()).HasRules(table) || (isIPVS && servers.Empty()) {
			repairs.Trigger()
		}
	}
	r.keep(repairs, k.repair)
	return k, nil
}

// newApplier uses nftables for all but the Services of the primary IP family, which have the proxy mode.
func (r *repairer) newApplier(set ruleSet) (proxy.Applier, error) {
	isSecondary := set == secondaryServices || set == secondaryHostPorts
	cfg := nftables.Config{IPv6: r.cfg.Plan.IsIPv6() != isSecondary, Ledger: r.ledger, Logger: r.cfg.Logger}
	switch set {
	case primaryHostPorts, secondaryHostPorts:
		if r.cfg.CNIDir == "" {
			cfg.ReturnPaths = []string{podnetwork.DefaultBridge, podnetwork.ClientsDevice}
		}
		return nftables.NewHostPorts(cfg)
	case secondaryServices:
		return nftables.New(cfg)
	}
	mode, err := r.cfg.detectProxyMode()
	switch {
	case err != nil:
		return nil, err
	case mode == proxy.ModeIPVS:
		return ipvs.New(ipvs.Config{Sysctls: sysctls(r.cfg.DataDir), Ledger: r.ledger, Logger: r.cfg.Logger})
	}
	return nftables.New(cfg)
}
