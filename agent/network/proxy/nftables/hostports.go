package nftables

import (
	"context"

	"github.com/google/nftables"

	"github.com/musterhq/muster/agent/network/proxy"
	"github.com/musterhq/muster/agent/network/proxy/conntrack"
)

// hostPorts applies the rules for pods' host ports. They have a separate table in both proxy modes, and take
// precedence over Services. The table exists only while there are host ports, which most nodes do not have.
type hostPorts struct{ *Applier }

// NewHostPorts checks that the kernel has nftables.
func NewHostPorts(cfg Config) (proxy.Applier, error) {
	a, err := newApplier(cfg, proxy.HostPortsTable, new(*nftables.ChainPriorityNATDest-2))
	if err != nil {
		return nil, err
	}
	return &hostPorts{Applier: a}, nil
}

// Sync implements proxy.Applier.
func (h *hostPorts) Sync(ctx context.Context, rules proxy.Rules) error {
	if len(rules.Services) > 0 {
		return h.Applier.Sync(ctx, rules)
	}
	last := h.last
	if err := h.Cleanup(ctx); err != nil {
		return err
	}
	return conntrack.DeleteStale(last, rules)
}
