package bootstrap

import (
	"context"
	"fmt"
)

// ensureIPAddresses creates the IPAddresses of cluster IPs allocated before the feature level allowed them.
// It takes two complete passes, because a Service prepared before the level was raised may be stored after
// the first.
func (c *Controller) ensureIPAddresses(ctx context.Context) error {
	if c.mirrored == 2 {
		return nil
	}
	complete, err := c.config.Objects.MirrorClaims(ctx)
	if err != nil {
		return fmt.Errorf("create IPAddresses of services: %w", err)
	}
	c.mirrored++
	if !complete {
		c.mirrored = 0
	}
	return nil
}
