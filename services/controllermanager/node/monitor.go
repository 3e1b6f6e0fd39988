package node

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"golang.org/x/time/rate"
	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/internal/model/message/conditiontext"
	"github.com/musterhq/muster/internal/model/nodelink"
	"github.com/musterhq/muster/internal/model/nodestate"
	"github.com/musterhq/muster/internal/process/instant"
	"github.com/musterhq/muster/internal/process/jitter"
	"github.com/musterhq/muster/internal/transport/tunnel"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/controller"
	"github.com/musterhq/muster/sdk/informer"
)

const (
	// probeInterval is the time between probes of a healthy node; gossip reports failures sooner. In large
	// clusters it grows by intervalPerNode to limit the probe rate, up to maxHealthyInterval, because an
	// agent closes a connection that is idle for 15 s.
	probeInterval      = 5 * time.Second
	intervalPerNode    = 2 * time.Millisecond
	maxHealthyInterval = 10 * time.Second
	// firstProbeRate is how many nodes per second get their first probe.
	firstProbeRate = 2000
	// retryRate limits the early probes of failing and starting nodes per second. Otherwise the restart of all agents
	// would multiply the probes by forty.
	retryRate = 500
	// Regular probes start in groups of about probesPerTick, because waking up for each would cost more than the probe.
	// The time between two groups is a multiple of probeTick, up to maxProbeTick.
	probesPerTick           = 25
	probeTick, maxProbeTick = 50 * time.Millisecond, 250 * time.Millisecond
	// failingInterval is the time between probes of an unresponsive node.
	failingInterval = time.Second
	// starting is the time between probes of a node whose agent is starting.
	starting = 250 * time.Millisecond
	// writeRetry is the delay after a failed condition update.
	writeRetry = 500 * time.Millisecond
)

// Recorder records events.
type Recorder interface {
	Event(obj sdk.Object, eventType, reason, format string, args ...any)
}

// Monitor probes nodes directly, and is the only writer of their Ready condition after registration. Nodes
// without a Muster agent report their own status.
type Monitor struct {
	client *sdk.Client
	nodes  *informer.Informer[*corev1.Node]
	pods   *informer.Informer[*corev1.Pod]
	leases *informer.Informer[*metav1.PartialObjectMetadata]
	events Recorder
	prober *Prober
	log    *slog.Logger

	// liveness and stalls may be nil.
	liveness *Liveness
	stalls   *Stalls
	outages  *Outages
	// tunnels is nil without WithTunnels. tunnelsNeeded has capacity 1.
	tunnels       *tunnel.Watcher
	tunnelsNeeded chan struct{}

	firstProbes, retries *rate.Limiter

	mu             sync.Mutex
	targets        map[string]*target
	silent         map[string]struct{} // the unresponsive targets
	probedAll      time.Time           // the last probeAll
	steppedDown    time.Time           // the last stepDown
	stepDownSignal chan struct{}       // capacity 1
}

// NewMonitor creates a monitor. Call it before the caches run.
func NewMonitor(client *sdk.Client, caches *controller.Caches, events Recorder, prober *Prober, logger *slog.Logger) *Monitor {
	return &Monitor{
		client: client, nodes: controller.Cache[*corev1.Node](caches), events: events, prober: prober,
		pods:    controller.Cache[*corev1.Pod](caches),
		leases:  controller.MetadataCache(caches, sdk.TypeNameOf[*coordinationv1.Lease]()),
		retries: rate.NewLimiter(retryRate, retryRate),
		outages: NewOutages(), firstProbes: rate.NewLimiter(firstProbeRate, handshakeRate), tunnelsNeeded: make(chan struct{}, 1),
		log: logger.With("component", "nodemonitor"), targets: map[string]*target{}, silent: map[string]struct{}{}, stepDownSignal: make(chan struct{}, 1),
	}
}

// Run probes every node until ctx is canceled. It returns ErrIsolated if another server should take over.
func (m *Monitor) Run(ctx context.Context) error {
	if err := m.nodes.WaitSynced(ctx); err != nil {
		return nil
	}
	var running sync.WaitGroup
	defer running.Wait()
	defer m.wakeAll()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer m.outages.clear()
	remove := m.nodes.OnChange(func(before, now *corev1.Node) {
		if now != nil {
			m.follow(ctx, &running, now)
		}
		switch {
		case before == nil || now == nil:
		case external(before) != external(now) || nodelink.AgentAddress(before) != nodelink.AgentAddress(now):
			m.hint(now.Name)
		case readiness(before) == corev1.ConditionTrue && readiness(now) != corev1.ConditionTrue:
			m.dispute(now.Name)
		}
	})
	defer remove()
	running.Go(func() { m.hints(ctx) })
	running.Go(func() { m.watchTunnels(ctx) })
	select {
	case <-ctx.Done():
		return nil
	case <-m.stepDownSignal:
		return ErrIsolated
	}
}

// check probes a node once, and returns the time until the next probe.
func (m *Monitor) check(ctx context.Context, node *corev1.Node, t *target) time.Duration {
	if external(node) {
		return m.checkHeartbeat(ctx, node, &t.heartbeat)
	}
	if now := m.tunnels != nil && nodelink.Tunnelled(node); now != t.tunnelled {
		// Failures of the previous kind of probe no longer count.
		t.tunnelled, t.indirect, t.outage = now, indirectResult{}, tunnelOutage{}
		m.note(node.Name, false)
	}
	var report Report
	var certain bool
	begun, excused := time.Now(), t.excused
	if t.tunnelled {
		t.conn.close()
		report, certain = m.checkTunnel(ctx, node, t, &t.outage)
	} else {
		report, certain = m.checkDirectly(ctx, node, t)
	}
	if ctx.Err() != nil {
		return 0
	}
	if t.excused > excused || (certain && m.excuse(t, report, begun)) {
		return failingInterval
	}
	// Gossip may report a node alive that reaches other nodes but no server.
	if certain || (!t.tunnelled && !m.isolated()) {
		m.outages.probed(node.Name, report, time.Now())
	}
	if !certain {
		return failingInterval
	}
	t.ready.Store(report.Ready)
	t.health = t.health.After(report, time.Now())
	if !t.health.downSince.IsZero() { // The agent may have responded during a stall.
		t.health.downSince = instant.Latest(t.health.downSince, m.stalls.last(time.Now()))
	}
	return min(m.updateCondition(ctx, node.Name, t.health, report), m.outages.maxProbeInterval(node.Name))
}

// checkDirectly probes a node that has no tunnel. certain is false while a failure must be ignored.
func (m *Monitor) checkDirectly(ctx context.Context, node *corev1.Node, t *target) (r Report, certain bool) {
	suspected := func() bool {
		_, failed := m.liveness.since(node.Name)
		return failed
	}
	t.conn.nodes = m.nodes.Len()
	begun := time.Now()
	r = t.conn.probe(ctx, nodelink.AgentAddress(node), suspected, func() { m.backdateOutage(node.Name) })
	if ctx.Err() != nil {
		return r, false
	}
	roundTrip, _ := t.conn.roundTrip.RoundTrip()
	t.roundTrip.Store(int64(roundTrip))
	if m.excuse(t, r, begun) { // Indirect probes would add to the overload.
		return r, false
	}
	return m.confirmFailure(ctx, node.Name, r, &t.indirect)
}

// updateCondition writes the Ready condition if it changed, and returns the time until the next probe.
func (m *Monitor) updateCondition(ctx context.Context, name string, health Health, report Report) time.Duration {
	next := nextProbe(report, m.nodes.Len())
	node, ok := m.nodes.Get("", name)
	if !ok {
		return next
	}
	verdict, decided, wait := health.Verdict(readiness(node) == corev1.ConditionTrue, time.Now())
	if !decided {
		return min(next, wait)
	}
	if (report.Outcome == NoResponse || report == outOfReach) && neverReached(node) {
		verdict.Message = conditiontext.NeverReached
	}
	verdict = verdict.withAgentFailure(node)
	if verdict.Matches(node) {
		return next
	}
	if err := m.write(ctx, node, verdict, corev1.NodeReady); err != nil && !apierrors.IsNotFound(err) {
		if ctx.Err() == nil {
			m.log.Warn("node condition update failed", "node", name, "error", err)
		}
		return writeRetry
	}
	return next
}

// nextProbe returns the time until a node's next probe, given its last report and the cluster size.
func nextProbe(r Report, nodes int) time.Duration {
	switch {
	case r.Outcome == NoResponse || r.Outcome == MachineUp:
		return failingInterval
	case r.Outcome == Responded && r.Ready:
		between := min(max(probeInterval, time.Duration(nodes)*intervalPerNode), maxHealthyInterval)
		// Add jitter, so that a thousand nodes are not probed simultaneously.
		next := between*7/8 + jitter.Below(between/4)
		tick := (between * probesPerTick / time.Duration(max(nodes, 1))).Round(probeTick)
		tick = min(max(tick, probeTick), maxProbeTick)
		return next - time.Duration(time.Now().Add(next).UnixNano()%int64(tick))
	}
	return starting
}

// write patches only the given conditions, starting with Ready, so it never conflicts with the agent's updates.
func (m *Monitor) write(ctx context.Context, node *corev1.Node, v Verdict, kinds ...corev1.NodeConditionType) error {
	now := metav1.NewTime(time.Now().Truncate(time.Second))
	var conditions []corev1.NodeCondition
	for _, kind := range kinds {
		c := corev1.NodeCondition{Type: kind, Status: v.Status, Reason: v.Reason, Message: v.Message, LastHeartbeatTime: now, LastTransitionTime: now}
		if old := nodestate.Condition(node, kind); old != nil && old.Status == v.Status {
			c.LastTransitionTime = old.LastTransitionTime
		}
		conditions = append(conditions, c)
	}
	before := readiness(node)
	patch, err := json.Marshal(map[string]any{
		"metadata": map[string]any{"uid": node.UID},
		"status":   map[string]any{"conditions": conditions},
	})
	if err != nil {
		return fmt.Errorf("encode condition of node %s: %w", node.Name, err)
	}
	if _, err := sdk.Patch[*corev1.Node](ctx, m.client, "", node.Name, "status", types.StrategicMergePatchType, patch); err != nil {
		return err
	}
	m.log.Info("node condition changed", "node", node.Name, "ready", v.Status, "reason", v.Reason, "message", v.Message)
	if before != v.Status {
		reason := "NodeNotReady"
		if v.Status == corev1.ConditionTrue {
			reason = "NodeReady"
		}
		m.events.Event(node, corev1.EventTypeNormal, reason, "Node %s status is now: %s", node.Name, reason)
	}
	return nil
}
