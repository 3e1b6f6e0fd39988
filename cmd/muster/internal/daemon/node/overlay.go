package node

import (
	"context"
	"errors"
	"time"

	"github.com/musterhq/muster/agent/network"
	"github.com/musterhq/muster/internal/membership/join"
	"github.com/musterhq/muster/internal/model/clusternetwork"
	"github.com/musterhq/muster/internal/process/wait"
)

const (
	// switchDelay is the mean time until a node switches. It is spread, so that other nodes serve DNS while an agent restarts.
	switchDelay = 10 * time.Second
	// overlayRecheck is how often a node that could not run WireGuard tries again.
	overlayRecheck = time.Minute
)

// errOverlayChanged restarts the agent within the process. Pods keep running.
var errOverlayChanged = errors.New("the cluster's overlay has changed")

// overlayFor returns the overlay with which the agent runs. CNI plugins have none.
func (c *Config) overlayFor(traffic clusternetwork.Traffic) string {
	if c.CNIDir != "" {
		return ""
	}
	return network.ChooseOverlay(traffic, c.Overlay, c.agentDir())
}

// mayEncrypt reports whether the node uses WireGuard, or may use it once it has joined.
func (c *Config) mayEncrypt() bool {
	traffic := clusternetwork.Traffic{Overlay: clusternetwork.OverlayWireGuard}
	if m, err := join.LoadMembership(c.DataDir); err == nil {
		traffic = m.Traffic
	}
	return c.overlayFor(traffic) == clusternetwork.OverlayWireGuard
}

func (c *Config) warnOfIgnoredOverlay(traffic clusternetwork.Traffic) {
	if c.CNIDir == "" && c.Overlay != "" && traffic.OverlayOf(c.Overlay) != c.Overlay {
		c.Logger.Warn("the node's own overlay has no effect, because the cluster has settled on another; remove it, or run `muster settings set overlay=MODE`",
			"node", c.Name, "own", c.Overlay, "cluster", traffic.Overlay)
	}
}

// followOverlay returns errOverlayChanged when the agent must run with another overlay than inUse.
func (n *node) followOverlay(ctx context.Context, inUse string, changed <-chan struct{}) error {
	wanted := func() string { return n.config.overlayFor(n.member.Load().Traffic) }
	for ctx.Err() == nil {
		if wanted() == inUse {
			wait.For(ctx, changed, n.recheckDelay(inUse))
			continue
		}
		delay := wait.Spread(switchDelay)
		if inUse == clusternetwork.OverlayWireGuard { // The other nodes must first learn to accept a node without a key.
			delay += join.RestartInterval
		}
		if wait.Sleep(ctx, delay) && wanted() != inUse {
			n.config.Logger.Info("switching the pod network's overlay", "node", n.member.Load().Name, "from", inUse, "to", wanted())
			return errOverlayChanged
		}
	}
	return nil
}

func (n *node) recheckDelay(inUse string) time.Duration {
	if inUse != "" && n.member.Load().Traffic.OverlayOf(n.config.Overlay) != inUse {
		return overlayRecheck
	}
	return wait.Forever
}
