package network

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"sync"
	"sync/atomic"

	"golang.org/x/sync/errgroup"
	"golang.zx2c4.com/wireguard/wgctrl/wgtypes"

	"github.com/musterhq/muster/agent/network/nft"
	"github.com/musterhq/muster/agent/network/proxy"
	"github.com/musterhq/muster/agent/network/watch"
	"github.com/musterhq/muster/internal/model/networkpolicy"
	"github.com/musterhq/muster/internal/process/wait"
)

// A repair applies again what was applied last, so it needs neither a server nor the informers. The checkpoint
// carries that state over a restart. It may be behind after a crash, so it is applied only if the kernel's
// state is damaged.

// repairer applies the agent's rules and routes to the kernel, and applies them again when they are damaged.
type repairer struct {
	cfg *Config
	// kernel reports changes by other programs. It is set before Manager.started is closed, and may be nil.
	kernel *watch.Watcher
	// forwarding writes the rules that pass Docker's DROP policy. It is set together with kernel.
	forwarding *watch.Subscription
	ledger     *nft.Ledger
	// spawn runs a function until the agent stops.
	spawn func(func(context.Context))
	// changed is signalled when the checkpoint is outdated.
	changed chan struct{}

	policies keptPolicies
	rules    [ruleSets]keptRules
	network  keptNetwork
}

// savedState is the checkpoint's part of a repairer. Nil means unknown.
type savedState struct {
	// Origin identifies the boot and the configuration for which the rest is valid.
	Origin   string
	Policies *networkpolicy.Rules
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
		wait.Notify(changed)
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
func (r *repairer) watchKernel(ctx context.Context, group *errgroup.Group) {
	var err error
	r.kernel, err = watch.Open(r.cfg.Logger.With("component", "network"))
	if err == nil {
		group.Go(func() error { return r.kernel.Run(ctx) })
	} else {
		r.cfg.Logger.Warn("watching the kernel failed; changes by other programs will not be repaired", "error", err)
	}
	r.ledger, r.changed = &nft.Ledger{Watcher: r.kernel}, make(chan struct{}, 1)
	r.spawn = func(run func(context.Context)) { group.Go(func() error { run(ctx); return nil }) }
}

// keep runs the repairs of a subscription until the agent stops.
func (r *repairer) keep(s *watch.Subscription, repair func() error) {
	r.spawn(func(ctx context.Context) { s.Run(ctx, repair) })
}

func (r *repairer) origin() string {
	boot, _ := os.ReadFile("/proc/sys/kernel/random/boot_id") // Without it, a reboot looks like a flush.
	c := r.cfg
	return fmt.Sprintln(string(boot), c.NodeName, c.NodeIP, c.Overlay, c.ProxyMode, c.CNIDir, c.ClusterCIDR, c.ServiceCIDR, c.ClusterDNS)
}

// encode returns the state for the checkpoint.
func (r *repairer) encode() []byte {
	s := savedState{Origin: r.origin(), Policies: r.policies.last.Load(), Network: r.network.saved()}
	for i := range s.Rules {
		s.Rules[i] = r.rules[i].last.Load()
	}
	encoded, _ := json.Marshal(s) // It has only plain data.
	return encoded
}

// load adopts the state of the previous process, if it is still valid.
func (r *repairer) load(encoded []byte) {
	var s savedState
	if json.Unmarshal(encoded, &s) != nil || s.Origin != r.origin() {
		return
	}
	r.policies.last.Store(s.Policies)
	r.network.previous = s.Network
	for i, rules := range s.Rules {
		r.rules[i].last.Store(rules)
	}
}

// resume starts to repair what the previous process applied. The setup meets the same errors, and
// reports them.
func (r *repairer) resume(key func() wgtypes.Key) {
	if r.policies.last.Load() != nil {
		_, _ = r.policyApplier()
	}
	for set := range ruleSets {
		if r.rules[set].last.Load() != nil {
			_, _ = r.applier(set)
		}
	}
	if r.network.previous != nil {
		_ = r.resumeNetwork(key)
	}
}
