// Package upstream connects the ingress proxy to its backends. It tracks endpoints and their health, balances
// load among them, and pools connections.
package upstream

import (
	"context"
	"log/slog"
	"maps"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/musterhq/muster/internal/model/rollout"
	"github.com/musterhq/muster/services/ingress/traffic"
)

// sweepInterval is how often idle connections are checked for expiry.
const sweepInterval = 10 * time.Second

// Registry has the endpoints of all backends.
type Registry struct {
	// Logger logs the endpoints that fail their health checks. It may be set before the first use.
	Logger *slog.Logger
	// Resolver resolves user-supplied hostnames; nil is the default. It may be set before the first use.
	Resolver *net.Resolver
	// Trials has the counts of the rollouts that the endpoints take part in.
	Trials traffic.Trials

	allowLoopback bool
	ctx           context.Context
	cancel        context.CancelFunc
	tasks         sync.WaitGroup

	mu       sync.Mutex
	services map[serviceKey]*service
}

// serviceKey names a Service, or a user-supplied address. A connection to an address is reused only within the same reach.
type serviceKey struct{ namespace, name, address, reach string }

// service is kept while it has endpoints or users.
type service struct {
	key    serviceKey
	users  int
	checks map[checkKey]*check
	ports  atomic.Pointer[map[string][]*Endpoint]
	// newSides has the new side of each rollout, by port. It is nil without rollouts.
	newSides atomic.Pointer[map[string][]*Side]
	// releaseTrials releases the counters of those rollouts.
	releaseTrials []func()
}

// Traits are the properties of an endpoint that most endpoints lack.
type Traits struct {
	Side rollout.SliceSide
	// MaySleep says that the pod stops when it has no connections, and that a connection wakes it.
	MaySleep bool
}

// NewRegistry returns an empty registry. allowLoopback is for tests: see Forbidden.
func NewRegistry(allowLoopback bool) *Registry {
	r := &Registry{Logger: slog.New(slog.DiscardHandler), allowLoopback: allowLoopback, services: map[serviceKey]*service{}}
	r.ctx, r.cancel = context.WithCancel(context.Background())
	return r
}

// Run closes expired idle connections. When ctx ends, it stops the tasks of Go and closes all connections.
func (r *Registry) Run(ctx context.Context) {
	ticker := time.NewTicker(sweepInterval)
	defer ticker.Stop()
	for {
		select {
		case now := <-ticker.C:
			r.each(func(e *Endpoint) { e.sweep(now.Add(-idleTimeout)) })
		case <-ctx.Done():
			r.mu.Lock()
			r.cancel()
			r.mu.Unlock()
			r.tasks.Wait()
			r.each((*Endpoint).retire)
			return
		}
	}
}

// Go runs a task that no client waits for, unless Run has ended.
func (r *Registry) Go(task func(context.Context)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.ctx.Err() == nil {
		r.tasks.Go(func() { task(r.ctx) })
	}
}

func (r *Registry) each(do func(*Endpoint)) {
	r.mu.Lock()
	all := slices.Collect(maps.Values(r.services))
	r.mu.Unlock()
	for _, s := range all {
		for _, endpoints := range *s.ports.Load() {
			for _, e := range endpoints {
				do(e)
			}
		}
	}
}

// Set sets the usable endpoints of a Service, and the traits of those that have any. Requests in flight to other
// endpoints continue.
func (r *Registry) Set(namespace, name string, byPortName map[string][]netip.AddrPort, traits map[netip.AddrPort]Traits) {
	byAddress := make(map[string]Traits, len(traits))
	for a, t := range traits {
		byAddress[a.String()] = t
	}
	addresses := map[string][]string{}
	for port, list := range byPortName {
		for _, a := range list {
			addresses[port] = append(addresses[port], a.String())
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	s := r.service(serviceKey{namespace: namespace, name: name})
	s.set(addresses, byAddress, &r.Trials)
	r.pruneService(s)
}

func (r *Registry) service(key serviceKey) *service {
	s := r.services[key]
	if s == nil {
		s = &service{key: key}
		s.ports.Store(&map[string][]*Endpoint{})
		if key.address != "" {
			s.set(map[string][]string{"": {key.address}}, nil, &r.Trials)
		}
		r.services[key] = s
	}
	return s
}

func (r *Registry) pruneService(s *service) {
	if s.users == 0 && (s.key.address != "" || len(*s.ports.Load()) == 0) {
		// A request in flight may still pick the address.
		for _, e := range (*s.ports.Load())[""] {
			e.retire()
		}
		delete(r.services, s.key)
	}
}

// set keeps the endpoints that stay, with their connections and their health.
func (s *service) set(addresses map[string][]string, traits map[string]Traits, trials *traffic.Trials) {
	left := map[[2]string]*Endpoint{}
	for port, endpoints := range *s.ports.Load() {
		for _, e := range endpoints {
			left[[2]string{port, e.Address}] = e
		}
	}
	ports := make(map[string][]*Endpoint, len(addresses))
	for port, list := range addresses {
		// An endpoint can be in two slices for a while.
		slices.Sort(list)
		for _, address := range slices.Compact(list) {
			e := left[[2]string{port, address}]
			if maySleep := traits[address].MaySleep; e == nil || e.maySleep != maySleep {
				e = &Endpoint{Address: address, ID: Hash(address), maySleep: maySleep}
			} else {
				delete(left, [2]string{port, address})
			}
			ports[port] = append(ports[port], e)
		}
	}
	if len(traits) > 0 || s.newSides.Load() != nil {
		s.setSides(ports, traits, trials)
	}
	s.ports.Store(&ports)
	for _, e := range left {
		e.retire()
	}
}
