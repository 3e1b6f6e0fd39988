package nftables

import (
	"github.com/google/nftables"

	"github.com/musterhq/muster/agent/network/proxy"
)

// InCluster applies the services for in-cluster clients, in both proxy modes. Such clients get different
// endpoints than external clients of the same node port, and can reach all ports of a cluster IP. IPVS can
// express neither. The rules have a separate table, which comes after host ports and before the main table,
// and exists only while there are such services, or pods with a proxy.SourceAddress.
type InCluster struct{ *Applier }

// NewInCluster checks that the kernel has nftables.
func NewInCluster(cfg Config) (*InCluster, error) {
	a, err := newApplier(cfg, proxy.InClusterTable, new(*nftables.ChainPriorityNATDest-1))
	if err != nil {
		return nil, err
	}
	a.inside = true
	return &InCluster{Applier: a}, nil
}

// Around applies the in-cluster rules, and calls others for the rest. The table is added first and removed
// last, so an in-cluster client sees either the old or the new rules.
func (i *InCluster) Around(rules proxy.Rules, others func(proxy.Rules) error) error {
	rest, inside := rules.Split()
	if len(inside.Services)+len(inside.Sources) > 0 {
		if err := i.apply(inside); err != nil {
			return err
		}
		return others(rest)
	}
	if err := others(rest); err != nil {
		return err
	}
	return i.Remove()
}

// Remove removes the table, even if an earlier process created it.
func (i *InCluster) Remove() error { return i.table.Delete() }
