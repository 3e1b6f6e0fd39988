package network

import (
	"context"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/network/connectivity"
	"github.com/musterhq/muster/agent/network/podnetwork"
	"github.com/musterhq/muster/agent/network/watch"
	"github.com/musterhq/muster/agent/node"
	"github.com/musterhq/muster/internal/model/clusternetwork"
	"github.com/musterhq/muster/internal/model/nodefault"
	"github.com/musterhq/muster/internal/process/wait"
	agentv1 "github.com/musterhq/muster/proto/muster/agent/v1"
)

const (
	// monitoredPeers is how many other nodes each agent tests regularly.
	monitoredPeers = 3
	// probeGap precedes each probe, so that a change can complete, and a firewall's reload cannot fail several.
	probeGap = 3 * time.Second
	// faultInterval is the longest time between probes while there is a fault.
	faultInterval = time.Minute
	// idleInterval finds the changes that cause no event: iptables-legacy, sysctls, and firewalls between nodes.
	idleInterval = 15 * time.Minute
	// A program that changes the kernel's rules all the time causes a probe every changeInterval.
	changeInterval, changeBurst = 30 * time.Second, 5
)

// ProbeConfig returns the configuration that tests the pod network of the agent with this DataDir.
func ProbeConfig(dataDir string, plan clusternetwork.Plan, peers []podnetwork.Peer) connectivity.Config {
	const dnsPort, apiPort = 53, 443
	return connectivity.Config{
		StateDir: networkDir(dataDir), Peers: peers, Name: plan.APIName() + ".",
		DNS: netip.AddrPortFrom(plan.DNSAddress(), dnsPort), Service: netip.AddrPortFrom(plan.APIAddress(), apiPort),
	}
}

// ProbePeers is ReadyPeers with the secondary IP family.
func ProbePeers(nodes []*corev1.Node, self string, plan clusternetwork.Plan, limit int) []podnetwork.Peer {
	peers := ReadyPeers(nodes, self, limit)
	index := make(map[string]int, len(peers))
	for i, p := range peers {
		index[p.Node] = i
	}
	for _, n := range nodes {
		if i, ok := index[n.Name]; ok {
			peers[i], _ = completePeer(n, plan)
		}
	}
	return peers
}

// isProbed reports whether the node has the built-in pod network. CNI plugins attach only real pods.
func (c *Config) isProbed() bool { return c.Connect == nil && c.CNIDir == "" }

// monitor tests the pod network. idleAtStart and the first health are set before the network is ready.
type monitor struct {
	cfg           *Config
	idleAtStart   bool
	health        atomic.Pointer[Health]
	healthChanged chan struct{}
}

// Health returns what the probes have shown. The network must be ready.
func (m *monitor) Health() Health { return *m.health.Load() }

// HealthChanged receives a value after the result of Health has changed.
func (m *monitor) HealthChanged() <-chan struct{} { return m.healthChanged }

// IdleAtStart reports whether no pod had started on this node when the agent did. It is false after an
// upgrade, which must not make a node NotReady. The network must be ready.
func (m *monitor) IdleAtStart() bool { return m.idleAtStart }

// prepare sets the initial health. Call it before any pod can start.
func (m *monitor) prepare(ctx context.Context) error {
	if err := m.cfg.Pods.WaitSynced(ctx); err != nil {
		return err
	}
	m.idleAtStart = m.idleAtStart && !slices.ContainsFunc(m.cfg.Pods.List(), hasStarted)
	health := Health{Known: true}
	if m.cfg.isProbed() {
		health = newEvidence(m.idleAtStart).Health
	}
	m.health.Store(&health)
	return nil
}

// healthyPeers returns the nodes to test. A node that blocks its own pods says so itself.
func (m *monitor) healthyPeers() []podnetwork.Peer {
	return ProbePeers(slices.DeleteFunc(slices.Clone(m.cfg.Nodes.List()), blocksPods), m.cfg.NodeName, m.cfg.Plan, monitoredPeers)
}

func blocksPods(n *corev1.Node) bool { return nodefault.Of(n, nodefault.PodNetworkProblem).IsLocal() }

// run probes the pod network until ctx ends: at the start, after another program has changed the kernel's
// rules, when the tested peers change, and rarely otherwise.
func (m *monitor) run(ctx context.Context, kernel *watch.Watcher) error {
	nodesChanged := make(chan struct{}, 1)
	defer m.cfg.Nodes.OnChange(func(old, new *corev1.Node) {
		if old == nil || new == nil || node.IsReady(old) != node.IsReady(new) || peerOf(old) != peerOf(new) || blocksPods(old) != blocksPods(new) {
			wait.Notify(nodesChanged)
		}
	})()
	kernelChanged := make(chan struct{}, 1)
	subscription := kernel.Subscribe("pod network test", mayBlockPods)
	var watching sync.WaitGroup
	defer watching.Wait()
	watching.Go(func() { subscription.Run(ctx, func() error { wait.Notify(kernelChanged); return nil }) })
	// The first probe stays on this machine, so that a silent peer or server does not delay the node's readiness.
	config := ProbeConfig(m.cfg.DataDir, m.cfg.Plan, nil)
	config.Service = netip.AddrPort{}
	found := m.probe(ctx, newEvidence(m.idleAtStart), config)
	changes := rate.NewLimiter(rate.Every(changeInterval), changeBurst)
	for wait.Sleep(ctx, probeGap) {
		select {
		case <-kernelChanged: // This probe covers it.
		default:
		}
		peers := m.healthyPeers()
		found = m.probe(ctx, found, ProbeConfig(m.cfg.DataDir, m.cfg.Plan, peers))
		due := time.After(found.pause())
		changed := false
		for waiting := true; waiting && !changed; {
			select {
			case <-ctx.Done():
				return nil
			case <-due:
				waiting = false
			case <-kernelChanged:
				changed = true
			case <-nodesChanged:
				changed = !slices.Equal(peers, m.healthyPeers())
			}
		}
		if changed {
			_ = changes.Wait(ctx) // It fails only when ctx ends.
		}
	}
	return nil
}

// probeNow tests the pod network to other nodes. A fault on this node comes first, under this node's name.
func (m *monitor) probeNow(ctx context.Context) (out []*agentv1.PeerProbe) {
	config := ProbeConfig(m.cfg.DataDir, m.cfg.Plan, ProbePeers(m.cfg.Nodes.List(), m.cfg.NodeName, m.cfg.Plan, maxProbedPeers))
	config.Service = netip.AddrPort{}
	result, _ := connectivity.Run(ctx, config) // The client lists the nodes without a result as untested.
	if i := slices.IndexFunc(result.Faults, func(f connectivity.Fault) bool { return f.IsLocal() && !f.Uncertain }); i >= 0 {
		out = append(out, &agentv1.PeerProbe{Node: m.cfg.NodeName, Error: result.Faults[i].Message})
	}
	BlameVXLANPorts(result.Peers, m.cfg.Nodes.List(), m.cfg.NodeName)
	for _, p := range result.Peers {
		probe := &agentv1.PeerProbe{Node: p.Node}
		if p.Failed() {
			probe.Error = p.Err.Error()
		}
		out = append(out, probe)
	}
	return out
}

// mayBlockPods selects the changes that the agent does not repair. The test pods cause none of them.
func mayBlockPods(e watch.Event) bool {
	switch e.Kind {
	case watch.TableChanged:
		return !strings.HasPrefix(e.Table, "muster")
	case watch.SettingChanged:
		return e.Link.Name == ""
	case watch.LinkChanged:
		return e.On(podnetwork.DefaultBridge) && e.Link.MTU != e.Before.MTU
	}
	return e.Kind == watch.RuleDeleted
}

// pause returns how long the next probe can wait if nothing changes, in addition to probeGap.
func (e evidence) pause() time.Duration {
	if len(e.streaks) == 0 {
		return idleInterval
	}
	shortest := slices.Min(slices.Collect(maps.Values(e.streaks)))
	return min(probeGap*time.Duration(max(shortest-isolations, 0)), faultInterval)
}

// probe tests the network once, and publishes the health.
func (m *monitor) probe(ctx context.Context, before evidence, config connectivity.Config) evidence {
	result, err := connectivity.Run(ctx, config)
	if ctx.Err() != nil {
		return before
	}
	if err != nil {
		m.cfg.Logger.Info("the pod network was not tested", "cause", err)
	}
	BlameVXLANPorts(result.Peers, m.cfg.Nodes.List(), m.cfg.NodeName)
	after := before.after(result, err == nil, m.cfg.Pods.List(), len(m.healthyPeers()) > 0)
	switch {
	case after.Problem == before.Problem:
	case after.Problem.Reason == "":
		m.cfg.Logger.Info("the pod network works again")
	default:
		m.cfg.Logger.Warn("the pod network test failed", "reason", after.Problem.Reason, "error", after.Problem.Message)
	}
	m.health.Store(&after.Health)
	wait.Notify(m.healthChanged)
	return after
}
