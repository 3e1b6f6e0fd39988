package node

import (
	"slices"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/component-helpers/node/topology"

	"github.com/musterhq/muster/internal/process/instant"
)

const (
	// A zone with at least this share and number of failed nodes probably has a network problem. The values
	// are Kubernetes'.
	disruptedPercent = 55
	disruptedNodes   = 3
	// holdInterval is how often suspended evictions are rechecked.
	holdInterval = 5 * time.Second
	// excludeDisruptionLabel marks transient nodes, such as laptops or spot instances, that do not count
	// towards zone health.
	excludeDisruptionLabel = "node.kubernetes.io/exclude-disruption"
	// returnGrace is how long evictions stay suspended after a disruption, so that the last nodes can recover.
	returnGrace = 10 * time.Second
)

// zoneHealth counts failed nodes. It suspends evictions while so many have failed that pods could go nowhere,
// or that this server is more likely at fault. As in Kubernetes, each zone is evaluated separately, and the
// pods of a completely failed zone move to the other zones.
type zoneHealth struct {
	stalls *Stalls // may be nil

	mu    sync.Mutex
	zones map[string]*zone
	// resumed is when the last failure of all nodes ended.
	resumed time.Time
}

// zone counts the nodes with the same region and zone labels. Most clusters have one zone.
type zone struct {
	nodes, lost int
	resumed     time.Time // when the last disruption ended
}

func (z *zone) disrupted() bool {
	return z.lost < z.nodes && z.lost >= disruptedNodes && z.lost*100 >= disruptedPercent*z.nodes
}

// onChange records a node change. Either argument may be nil.
func (l *zoneHealth) onChange(before, node *corev1.Node) {
	l.mu.Lock()
	defer l.mu.Unlock()
	all := l.all()
	was := map[*zone]bool{}
	for _, change := range []struct {
		node *corev1.Node
		by   int
	}{{before, -1}, {node, 1}} {
		if change.node == nil || hasLabel(change.node, excludeDisruptionLabel) {
			continue
		}
		z := l.zone(change.node)
		if _, ok := was[z]; !ok {
			was[z] = z.disrupted()
		}
		z.nodes += change.by
		if readiness(change.node) != corev1.ConditionTrue {
			z.lost += change.by
		}
	}
	now := time.Now()
	for z, disrupted := range was {
		if disrupted && !z.disrupted() {
			z.resumed = now
		}
	}
	if all && !l.all() {
		l.resumed = now
	}
}

func hasLabel(node *corev1.Node, key string) bool {
	_, ok := node.Labels[key]
	return ok
}

func (l *zoneHealth) zone(node *corev1.Node) *zone {
	key := topology.GetZoneKey(node)
	if l.zones == nil {
		l.zones = map[string]*zone{}
	}
	if l.zones[key] == nil {
		l.zones[key] = &zone{}
	}
	return l.zones[key]
}

// all reports whether there are nodes and all of them have failed.
func (l *zoneHealth) all() bool {
	nodes, lost := 0, 0
	for _, z := range l.zones {
		nodes, lost = nodes+z.nodes, lost+z.lost
	}
	return nodes > 0 && lost == nodes
}

// hold returns how long evictions from a failed node stay suspended before the next check, or 0.
func (l *zoneHealth) hold(node *corev1.Node, now time.Time) time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	z := l.zone(node)
	if l.all() || z.disrupted() {
		return holdInterval
	}
	return max(l.stalls.grace(now), instant.Latest(l.resumed, z.resumed).Add(returnGrace).Sub(now))
}

// resumedAt returns when evictions from the node's zone last resumed.
func (l *zoneHealth) resumedAt(node *corev1.Node) time.Time {
	l.mu.Lock()
	defer l.mu.Unlock()
	return instant.Latest(l.resumed, l.zone(node).resumed)
}

// withoutLoss removes the not-ready and unreachable taints.
func withoutLoss(taints []corev1.Taint) []corev1.Taint {
	return slices.DeleteFunc(slices.Clone(taints), isLoss)
}

func isLoss(t corev1.Taint) bool {
	return t.Key == corev1.TaintNodeNotReady || t.Key == corev1.TaintNodeUnreachable
}
