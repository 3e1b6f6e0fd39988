package nodenetwork

import (
	"context"

	"golang.org/x/sync/errgroup"

	"github.com/musterhq/muster/agent/network/nft"
	"github.com/musterhq/muster/agent/network/watch"
)

// applied holds what the agent keeps in the kernel.
type applied struct {
	ledger *nft.Ledger
}

// watchKernel starts the Watcher. A kernel that cannot be watched lacks nftables, which the setup reports.
func (m *Manager) watchKernel(ctx context.Context, group *errgroup.Group) {
	var err error
	m.applied.ledger = new(nft.Ledger)
	if m.kernel, err = watch.Open(m.cfg.Logger.With("component", "network")); err != nil {
		m.cfg.Logger.Warn("watching the kernel failed; changes by other programs are repaired only periodically", "error", err)
		return
	}
	group.Go(func() error { return m.kernel.Run(ctx) })
}
