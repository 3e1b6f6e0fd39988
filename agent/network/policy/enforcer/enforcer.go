// Package enforcer watches NetworkPolicies, pods, namespaces and nodes, and keeps a node's policy rules in
// sync.
package enforcer

import (
	"context"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"

	"github.com/musterhq/muster/agent/network/policy/nftables"
	"github.com/musterhq/muster/internal/model/networkpolicy"
	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/events"
	"github.com/musterhq/muster/sdk/informer"
)

const (
	// A burst of changes costs one sync per interval. A slow sync is followed by a longer interval.
	minInterval, maxInterval = 5 * time.Millisecond, 60 * time.Millisecond
	// resync is how often the rules are computed without a change, to drop the addresses of terminated pods.
	resync = 5 * time.Minute
	// backoff is the delay after a failed sync.
	backoff = time.Second
	// peerSyncTimeout is how long a sync waits for the peer pods that policies select. It is longer than a
	// failover to another server, because unknown peers are denied and their connections are reset.
	peerSyncTimeout = 10 * time.Second
)

// Applier writes rules to the kernel. It is called from one goroutine.
type Applier interface {
	Sync(rules networkpolicy.Rules) error
	Refused() ([]nftables.Refusal, error)
}

// Config configures an Enforcer.
type Config struct {
	Client  *sdk.Client
	Applier Applier
	// Pods holds this node's pods, and Nodes all nodes.
	Pods  *informer.Informer[*corev1.Pod]
	Nodes *informer.Informer[*corev1.Node]
	// Addresses returns the current addresses of this node's pods, by UID.
	Addresses func() (map[string][]netip.Addr, error)
	// PodRanges returns all pod CIDRs of a node, given its primary one.
	PodRanges func(first netip.Prefix) []netip.Prefix
	DNS       netip.Addr
	Events    *events.Recorder
	Logger    *slog.Logger
}

// Enforcer enforces network policies on one node.
type Enforcer struct {
	cfg             Config
	policies        *informer.Informer[*networkingv1.NetworkPolicy]
	namespaces      *informer.Informer[*corev1.Namespace]
	watchNamespaces sync.Once // starts with the first policy
	watches         watches
	changed         chan struct{}
	// synced is closed once the policies are known.
	synced chan struct{}

	mu      sync.Mutex
	waiting []chan struct{} // closed after the next sync
	// admissions holds a channel for each pod UID until the pod starts. lastErr is why the last sync failed.
	admissions map[string]chan struct{}
	lastErr    error

	// Used only by Run's goroutine.
	known      networkpolicy.Cluster
	rules      networkpolicy.Rules
	reported   map[nftables.Refusal]denialHistory
	reportedAt time.Time
}

// New prepares an Enforcer; nothing happens before Run.
func New(cfg Config) *Enforcer {
	cfg.Logger = cfg.Logger.With("component", "policies")
	e := &Enforcer{
		cfg:        cfg,
		policies:   informer.New[*networkingv1.NetworkPolicy](cfg.Client, informer.Options{Logger: cfg.Logger}),
		namespaces: informer.New[*corev1.Namespace](cfg.Client, informer.Options{Logger: cfg.Logger}),
		changed:    make(chan struct{}, 1),
		synced:     make(chan struct{}),
		admissions: map[string]chan struct{}{},
	}
	e.watches = watches{client: cfg.Client, logger: cfg.Logger, notify: e.notify, open: map[networkpolicy.Scope]*watch{}}
	return e
}

// notify never blocks.
func (e *Enforcer) notify() { wait.Notify(e.changed) }

// Run enforces policies until ctx ends. The rules remain when it returns.
func (e *Enforcer) Run(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer e.watches.group.Wait()
	defer cancel()
	e.watches.group.Go(func() { runInformer(ctx, e.policies.Run, e.cfg.Logger, func() {}) })
	// The existing rules remain until all caches have synced.
	for _, wait := range []func(context.Context) error{e.policies.WaitSynced, e.cfg.Pods.WaitSynced, e.cfg.Nodes.WaitSynced} {
		if wait(ctx) != nil {
			return nil
		}
	}
	close(e.synced)
	defer e.listen()()
	for ctx.Err() == nil {
		start, waiting := time.Now(), e.take()
		err := e.reconcile(ctx)
		e.mu.Lock()
		e.lastErr = err
		e.mu.Unlock()
		if err == nil {
			e.release(waiting)
			e.reportDenials()
			e.wait(ctx, min(max(4*time.Since(start), minInterval), maxInterval))
			continue
		}
		if ctx.Err() == nil {
			e.cfg.Logger.Error("network policy sync failed", "error", err)
		}
		e.mu.Lock()
		e.waiting = append(e.waiting, waiting...)
		e.mu.Unlock()
		e.notify()
		e.wait(ctx, backoff)
	}
	return nil
}

// listen subscribes to the changes that may affect the rules.
func (e *Enforcer) listen() (stop func()) {
	removes := []func(){
		e.policies.OnChange(func(_, _ *networkingv1.NetworkPolicy) { e.notify() }),
		e.cfg.Pods.OnChange(func(old, now *corev1.Pod) {
			if now == nil {
				e.forget(string(old.UID))
			}
			if e.policies.Len() > 0 && (old == nil || now == nil || !maps.Equal(old.Labels, now.Labels)) {
				e.notify()
			}
		}),
		e.cfg.Nodes.OnChange(func(old, now *corev1.Node) {
			if e.policies.Len() > 0 && (old == nil || now == nil || old.Spec.PodCIDR != now.Spec.PodCIDR || !slices.Equal(old.Status.Addresses, now.Status.Addresses)) {
				e.notify()
			}
		}),
		e.namespaces.OnChange(func(old, now *corev1.Namespace) {
			if old == nil || now == nil || !maps.Equal(old.Labels, now.Labels) {
				e.notify()
			}
		}),
	}
	return func() {
		for _, remove := range removes {
			remove()
		}
	}
}

// wait sleeps for the interval, and then until there is a change or a resync is due. Meanwhile it reports denials.
func (e *Enforcer) wait(ctx context.Context, interval time.Duration) {
	wait.Sleep(ctx, interval)
	for due := time.After(resync); ; e.reportDenials() {
		var report <-chan time.Time
		if len(e.rules.Pods) > 0 {
			report = time.After(reportInterval)
		}
		select {
		case <-report:
			continue
		case <-ctx.Done():
		case <-e.changed:
		case <-due:
		}
		return
	}
}

// reconcile computes and applies the rules.
func (e *Enforcer) reconcile(ctx context.Context) error {
	c, err := e.cluster(ctx)
	if err != nil {
		return err
	}
	e.watches.set(ctx, networkpolicy.Scopes(c), peerSyncTimeout)
	if ctx.Err() != nil {
		return ctx.Err()
	}
	c.Peers = e.watches.pods()
	rules := networkpolicy.Compute(c)
	if err := e.cfg.Applier.Sync(rules); err != nil {
		return err
	}
	e.known, e.rules = c, rules
	return nil
}

// take returns the channels that wait for the sync that starts now.
func (e *Enforcer) take() []chan struct{} {
	e.mu.Lock()
	defer e.mu.Unlock()
	out := e.waiting
	e.waiting = nil
	return out
}

func (e *Enforcer) release(waiting []chan struct{}) {
	for _, c := range waiting {
		close(c)
	}
}
