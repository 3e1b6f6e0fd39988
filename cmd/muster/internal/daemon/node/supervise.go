package node

import (
	"context"
	"errors"
	"net/netip"
	"os"
	"slices"
	"time"

	agentnode "github.com/musterhq/muster/agent/node"
	"github.com/musterhq/muster/cmd/muster/internal/daemon/lock"
	"github.com/musterhq/muster/cmd/muster/internal/daemon/supervise"
	"github.com/musterhq/muster/cmd/muster/internal/identity/provision"
	"github.com/musterhq/muster/internal/membership/join"
	"github.com/musterhq/muster/internal/model/clusternetwork"
	"github.com/musterhq/muster/internal/model/nodefault"
	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/sdk"
)

// reportTimeout bounds the attempt to record a failure on the Node.
const reportTimeout = 3 * time.Second

// Supervise calls run, which runs the node, and records its failure in the data directory and on the Node. A node
// alone then returns the error, and its supervisor restarts the process. Alongside a server, the node restarts
// with backoff, because the cluster's quorum may depend on the process.
func Supervise(ctx context.Context, config Config, run func(context.Context) error) error {
	ip, _, _ := config.complete() // run reports the error.
	return supervise.Supervise(ctx, supervise.Component{
		DataDir: config.DataDir,
		Run: func(ctx context.Context) error {
			stop := config.reportOutage(ctx)
			err := run(ctx)
			stop()
			// A node that keeps failing does not watch its address, which the server must follow.
			if err != nil && config.BesideServer && !Moved(err) && ip.IsValid() && CheckAddress(ip) != nil {
				if to, _, failed := config.complete(); failed == nil && to != ip {
					return movedError{to}
				}
			}
			if err != nil && config.BesideServer {
				_ = os.MkdirAll(config.DataDir, 0o700) // for the error of a node that has not joined
			}
			return err
		},
		Benign: func(err error) bool {
			// Another process that holds the lock runs this node, and a directory without a key may be a mistake.
			_, noKey := join.LoadPair(config.DataDir, provision.NodePair)
			return Moved(err) || errors.As(err, new(*lock.HeldError)) || (noKey != nil && !config.BesideServer)
		},
		Restart: func(err error, _ bool, backoff time.Duration) bool {
			if config.BesideServer {
				config.Logger.Error("the node failed; restarting it while the server keeps running", "path", config.DataDir, "error", err, "after", backoff)
			}
			if failed := config.reportFailure(ctx, ip, err); failed != nil {
				config.Logger.Debug("the Node does not show the failure", "path", config.DataDir, "cause", failed)
			}
			if config.BesideServer && config.Ready != nil {
				config.Ready() // Otherwise `systemctl start` would hang, although the server runs.
			}
			return config.BesideServer
		},
	})
}

// dial returns a client with the node's identity that does not depend on a running agent. ip is the machine's address.
func (c *Config) dial(ip netip.Addr) (*sdk.Client, join.Membership, error) {
	m, err := join.LoadMembership(c.DataDir)
	if err != nil {
		return nil, m, err
	}
	pair, err := join.LoadPair(c.DataDir, provision.NodePair)
	if err != nil {
		return nil, m, err
	}
	if c.BesideServer && ip.IsValid() {
		m.APIAddresses = withOwn(m.APIAddresses, ip)
	}
	client, err := sdk.Dial(sdk.Config{Servers: m.APIAddresses, TLS: pair.PeerTLS(pki.IsServer, "h2"), UserAgent: "muster-agent", ProbeInterval: -1, FirstConnectTimeout: -1})
	return client, m, err
}

// reportFailure sets the Node's condition AgentFailed, which the next agent that starts removes.
func (c *Config) reportFailure(ctx context.Context, ip netip.Addr, cause error) error {
	client, m, err := c.dial(ip)
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()
	// Other nodes would take a Node without its WireGuard key for an unencrypted one.
	create := c.overlayFor(m.Traffic) != clusternetwork.OverlayWireGuard
	return agentnode.ReportFailure(ctx, agentnode.Config{Client: client, Name: m.Name, Labels: c.Labels, Taints: c.Taints, Cloud: c.Cloud}, create, cause)
}

// checkHost implements agent.Config.CheckHost.
func (n *node) checkHost(ctx context.Context) nodefault.Fault {
	if c, err := agentnode.ReadCgroups(); err == nil && !slices.Contains(c.Controllers, "memory") {
		return nodefault.Fault{Reason: "MemoryCgroupMissing",
			Message: "the kernel has no memory cgroup, so memory limits cannot be enforced: add " + agentnode.EnableMemoryCgroup}
	}
	if err := n.runtime.CheckVersion(ctx); err != nil {
		return nodefault.Fault{Reason: "ContainerdTooOld", Message: err.Error()}
	}
	if err := n.runtime.CheckSnapshotter(ctx); err != nil {
		return nodefault.Fault{Reason: "SnapshotterUnavailable", Message: err.Error()}
	}
	if err := n.runtime.CheckDefaultHandler(ctx); err != nil {
		return nodefault.Fault{Reason: "DefaultRuntimeUnusable", Message: err.Error()}
	}
	return nodefault.Fault{}
}
