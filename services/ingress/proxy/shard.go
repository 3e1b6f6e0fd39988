package proxy

import (
	"errors"
	"fmt"
	"slices"

	"github.com/musterhq/muster/internal/model/ingressconfig"
	"github.com/musterhq/muster/services/ingress/route"
	"github.com/musterhq/muster/services/ingress/traffic"
	"github.com/musterhq/muster/services/ingress/upstream"
)

// shard is a compiled ingressconfig.Shard.
type shard struct {
	*ingressconfig.Shard
	vhosts   []*vhost
	releases []func()
}

// vhost is a compiled ingressconfig.VirtualHost. It is immutable.
type vhost struct {
	*ingressconfig.VirtualHost
	shard  string
	tls    *serverTLS
	routes route.List
	stream *stream
}

// stream is a compiled ingressconfig.Stream. A nil backend closes its share of the connections.
type stream struct {
	spec     *ingressconfig.Stream
	meter    *traffic.Meter
	backends []*upstream.Backend
	shares   upstream.Shares
}

var protocols = []ingressconfig.Protocol{ingressconfig.HTTP, ingressconfig.HTTPS, ingressconfig.TLS, ingressconfig.TCP, ingressconfig.UDP}

func newShard(name string, spec *ingressconfig.Shard, shared *route.Shared) (*shard, error) {
	p := &shard{Shard: spec}
	var errs []error
	for i := range spec.VirtualHosts {
		s := &vhost{VirtualHost: &spec.VirtualHosts[i], shard: name}
		if !slices.Contains(protocols, s.Protocol) {
			errs = append(errs, fmt.Errorf("unknown protocol %q", s.Protocol))
			continue
		}
		var err error
		if s.TLS != nil {
			if s.tls, err = newServerTLS(s.VirtualHost); err != nil {
				errs = append(errs, fmt.Errorf("TLS for %q on port %d: %w", s.Host, s.Port, err))
			}
		}
		for i := range s.Routes {
			r, err := route.New(&s.Routes[i], shared)
			s.routes, errs = append(s.routes, r), append(errs, err)
		}
		if s.Stream != nil {
			s.stream, err = p.newStream(s.Stream, shared)
			errs = append(errs, err)
		}
		p.vhosts = append(p.vhosts, s)
	}
	return p, errors.Join(errs...)
}

func (p *shard) newStream(spec *ingressconfig.Stream, shared *route.Shared) (s *stream, errs error) {
	meter, release := shared.Meters.Use(spec.Source)
	s, p.releases = &stream{spec: spec, meter: meter, backends: make([]*upstream.Backend, len(spec.Backends))}, append(p.releases, release)
	for i := range spec.Backends {
		b := &spec.Backends[i]
		s.shares.Add(b.Weight)
		if b.Status != 0 {
			continue
		}
		backend, release, err := shared.Registry.Use(b)
		errs = errors.Join(errs, err)
		if err == nil {
			s.backends[i], p.releases = backend, append(p.releases, release)
		}
	}
	return s, errs
}

func (p *shard) release() {
	for _, s := range p.vhosts {
		for _, r := range s.routes {
			r.Release()
		}
	}
	for _, release := range p.releases {
		release()
	}
}
