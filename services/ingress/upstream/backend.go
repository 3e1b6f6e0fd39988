package upstream

import (
	"crypto/tls"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"sync/atomic"

	"github.com/cespare/xxhash/v2"

	"github.com/musterhq/muster/internal/model/ingressconfig"
)

// Backend is a compiled ingressconfig.Backend.
type Backend struct {
	// ID is the same on all proxies.
	ID uint64

	service *service
	port    string
	http2   bool
	tls     *tls.Config
	profile profile
	dialer  net.Dialer
	check   *check
	turn    atomic.Uint32
}

// Use returns a backend that follows its Service's endpoints until release is called.
func (r *Registry) Use(spec *ingressconfig.Backend) (b *Backend, release func(), err error) {
	key := serviceKey{namespace: spec.Namespace, name: spec.Service}
	b = &Backend{port: spec.PortName, http2: spec.HTTP2}
	if spec.Address != "" {
		if _, _, err := net.SplitHostPort(spec.Address); err != nil {
			return nil, nil, fmt.Errorf("backend: %w", err)
		}
		key = serviceKey{address: spec.Address, reach: fmt.Sprint(spec.Reach)}
		b.port = ""
		b.dialer = r.dialerWithin(spec.Reach)
	}
	if spec.TLS != nil {
		if b.tls, b.profile, err = clientTLS(spec); err != nil {
			return nil, nil, fmt.Errorf("TLS to backend %s%s: %w", spec.Service, spec.Address, err)
		}
	}
	if err := validCheck(spec.Check); err != nil {
		return nil, nil, err
	}
	b.ID = Hash(key.namespace + "/" + key.name + "/" + key.address + "/" + b.port)
	// Start at a random endpoint, so that proxies that load a route together do not all pick the same one.
	b.turn.Store(rand.Uint32N(1 << 16))

	r.mu.Lock()
	defer r.mu.Unlock()
	b.service = r.service(key)
	b.service.users++
	if spec.Check != nil {
		b.check = r.useCheck(b, *spec.Check)
	}
	return b, func() { r.release(b) }, nil
}

func (r *Registry) release(b *Backend) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if b.check != nil {
		b.service.releaseCheck(b.check)
	}
	b.service.users--
	r.pruneService(b.service)
}

func (b *Backend) endpoints() []*Endpoint { return (*b.service.ports.Load())[b.port] }

// Choice constrains the selection of an endpoint. The zero value is round robin.
type Choice struct {
	// Key, if not 0, selects the same endpoint while that endpoint exists.
	Key uint64
	// Not lists the endpoints that were already tried.
	Not []*Endpoint
	// Preview, if set, is the only side to pick from.
	Preview *Side
}

// Empty reports whether Pick would find no endpoint. It does not advance the round robin.
func (b *Backend) Empty() bool { return !b.anyHealthy(b.endpoints()) }

func (b *Backend) anyHealthy(endpoints []*Endpoint) bool {
	return slices.ContainsFunc(endpoints, func(e *Endpoint) bool { return !b.check.fails(e) })
}

// Has reports whether an endpoint exists, passes its health check and is not withdrawn. It may be ejected.
func (b *Backend) Has(e *Endpoint) bool {
	return slices.Contains(b.endpoints(), e) && !b.check.fails(e) && b.open(e.Side())
}

// Pick returns an endpoint, or nil. It never picks an endpoint that fails its health check, and picks an
// ejected endpoint only as a last resort.
func (b *Backend) Pick(c Choice) *Endpoint {
	if c.Key == 0 && len(c.Not) > 0 {
		// If a retry advanced the round robin, the failed endpoint would be next again.
		c.Key = rand.Uint64()
	}
	usable := func(e *Endpoint) bool { return !b.check.fails(e) && !slices.Contains(c.Not, e) }
	if e := b.pick(c, func(e *Endpoint) bool { return usable(e) && !e.isEjected() }); e != nil {
		return e
	}
	return b.pick(c, usable)
}

// pick first chooses as if there were no rollout, so that the Deployments behind a Service share its requests by
// their numbers of endpoints. If that finds an endpoint of a rollout, the rollout's weights decide.
func (b *Backend) pick(c Choice, fits func(*Endpoint) bool) *Endpoint {
	if s := c.Preview; s != nil {
		return choose(s.endpoints, &s.turn, c.Key, fits)
	}
	e := choose(b.endpoints(), &b.turn, c.Key, func(e *Endpoint) bool { return fits(e) && b.open(e.Side()) })
	if e == nil {
		// The sides may have switched during the search.
		e = choose(b.endpoints(), &b.turn, c.Key, fits)
	}
	if e != nil {
		if s := e.Side(); s != nil {
			return b.pickSide(s.split, c, fits)
		}
	}
	return e
}

func choose(all []*Endpoint, turn *atomic.Uint32, key uint64, fits func(*Endpoint) bool) (best *Endpoint) {
	if key == 0 {
		// A skipped endpoint uses up its turn, or the next endpoint would get a double share.
		for range all {
			if e := all[turn.Add(1)%uint32(len(all))]; fits(e) {
				return e
			}
		}
		// Concurrent requests also advanced the counter, so some endpoints may have been missed.
		key = rand.Uint64()
	}
	// Rendezvous hashing: adding or removing an endpoint moves only its own keys.
	var highest uint64
	for _, e := range all {
		if score := mix(key ^ e.ID); score >= highest && fits(e) {
			best, highest = e, score
		}
	}
	return best
}

// Find returns the endpoint with an ID, if it exists and is healthy. It must be on the side of a preview if
// there is one, and must not be withdrawn otherwise.
func (b *Backend) Find(id uint64, preview *Side) *Endpoint {
	all := b.endpoints()
	if preview != nil {
		all = preview.endpoints
	}
	for _, e := range all {
		if e.ID == id && !b.check.fails(e) && !e.isEjected() && (preview != nil || b.open(e.Side())) {
			return e
		}
	}
	return nil
}

// Hash is the same in all processes and versions.
func Hash(s string) uint64 { return xxhash.Sum64String(s) }

// mix is the finalizer of SplitMix64.
func mix(x uint64) uint64 {
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}
