package cni

import (
	"context"
	"time"

	"github.com/musterhq/muster/internal/process/wait"
)

// statusInterval is how often the plugins' STATUS is polled.
const statusInterval = 10 * time.Second

// Ready returns why pods cannot be attached now, or nil. It does not block.
func (n *Network) Ready() error {
	list, err := loadConfig(n.cfg.Dir)
	if err != nil {
		return err
	}
	if err := n.installed(list); err != nil {
		return err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.status
}

// Run polls the plugins' STATUS until ctx ends. STATUS requires version 1.1 of the specification.
func (n *Network) Run(ctx context.Context) error {
	for {
		var status error
		if list, err := loadConfig(n.cfg.Dir); err == nil && n.installed(list) == nil {
			status = n.plugins.GetStatusNetworkList(ctx, list)
		}
		if ctx.Err() != nil {
			return nil
		}
		n.mu.Lock()
		n.status = status
		n.mu.Unlock()
		if !wait.Sleep(ctx, statusInterval) {
			return nil
		}
	}
}
