package network

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"sync"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"github.com/musterhq/muster/agent/network/nft"
	"github.com/musterhq/muster/agent/network/policy"
	"github.com/musterhq/muster/agent/network/proxy"
	"github.com/musterhq/muster/agent/network/watch"
)

// A repair applies again what was applied last, so it needs neither a server nor the informers. The checkpoint
// carries that state over a restart. It may be behind after a crash, so it is applied only if the kernel's
// state is damaged.

// applied holds what the agent keeps in the kernel.
type applied struct {
	ledger *nft.Ledger
	// spawn runs a function until the agent stops.
	spawn func(func(context.Context))
	// changed is signalled when the checkpoint is outdated.
	changed chan struct{}

	policies keptPolicies
	rules    [ruleSets]keptRules
	network  keptNetwork
}

// savedState is the checkpoint's part of applied. Nil means unknown.
type savedState struct {
	// Origin identifies the boot and the configuration for which the rest is valid.
	Origin   string
	Policies *policy.Rules
	Rules    [ruleSets]*proxy.Rules
	Network  *savedNetwork
}

// keeper serializes the writes of a component and their repairs.
type keeper[T any] struct {
	mu    sync.Mutex
	apply func(T) error
	last  atomic.Pointer[T]
}

// set applies rules, and records them for repairs. It signals changed unless they are equal to the last rules.
func (k *keeper[T]) set(rules T, equal func(T, T) bool, changed chan<- struct{}) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	if err := k.apply(rules); err != nil {
		return err
	}
	if before := k.last.Swap(&rules); before == nil || !equal(*before, rules) {
		signal(changed)
	}
	return nil
}

func (k *keeper[T]) repair() error {
	k.mu.Lock()
	defer k.mu.Unlock()
	if last := k.last.Load(); last != nil {
		return k.apply(*last)
	}
	return nil
}

// watchKernel starts the Watcher. A kernel that cannot be watched lacks nftables, which the setup reports.
func (m *Manager) watchKernel(ctx context.Context, group *errgroup.Group) {
	var err error
	if m.kernel, err = watch.Open(m.cfg.Logger.With("component", "network")); err == nil {
		group.Go(func() error { return m.kernel.Run(ctx) })
	} else {
		m.cfg.Logger.Warn("watching the kernel failed; changes by other programs will not be repaired", "error", err)
	}
	m.applied.ledger, m.applied.changed = &nft.Ledger{Watcher: m.kernel}, make(chan struct{}, 1)
	m.applied.spawn = func(run func(context.Context)) { group.Go(func() error { run(ctx); return nil }) }
}

// keep runs the repairs of a subscription until the agent stops.
func (m *Manager) keep(s *watch.Subscription, repair func() error) {
	m.applied.spawn(func(ctx context.Context) { s.Run(ctx, repair) })
}

func (m *Manager) origin() string {
	boot, _ := os.ReadFile("/proc/sys/kernel/random/boot_id") // Without it, a reboot looks like a flush.
	c := &m.cfg
	return fmt.Sprintln(string(boot), c.NodeName, c.NodeIP, c.Overlay, c.ProxyMode, c.CNIDir, c.ClusterCIDR, c.ServiceCIDR, c.ClusterDNS)
}

// encodeApplied returns the state for the checkpoint.
func (m *Manager) encodeApplied() []byte {
	s := savedState{Origin: m.origin(), Policies: m.applied.policies.last.Load(), Network: m.applied.network.saved()}
	for i := range s.Rules {
		s.Rules[i] = m.applied.rules[i].last.Load()
	}
	encoded, _ := json.Marshal(s) // It has only plain data.
	return encoded
}

// loadApplied adopts the state of the previous process, if it is still valid.
func (m *Manager) loadApplied(encoded []byte) {
	var s savedState
	if json.Unmarshal(encoded, &s) != nil || s.Origin != m.origin() {
		return
	}
	m.applied.policies.last.Store(s.Policies)
	m.applied.network.previous = s.Network
	for i, rules := range s.Rules {
		m.applied.rules[i].last.Store(rules)
	}
}

// resumeRepairs starts to repair what the previous process applied. The setup meets the same errors, and
// reports them.
func (m *Manager) resumeRepairs() {
	if m.applied.policies.last.Load() != nil {
		_, _ = m.policyApplier()
	}
	for set := range ruleSets {
		if m.applied.rules[set].last.Load() != nil {
			_, _ = m.applier(set)
		}
	}
	if m.applied.network.previous != nil {
		_ = m.resumeNetwork()
	}
}
