package ingressconfig

import (
	"iter"
	"net"
	"net/netip"
	"net/url"
	"slices"
	"strings"
)

// Reach limits the addresses to which a user's hostname may resolve. A nil Reach has no limits.
type Reach struct {
	// Closed are the cluster's CIDRs, and Except the addresses in them that the route may use.
	Closed []netip.Prefix `json:"closed,omitempty"`
	Except []netip.Addr   `json:"except,omitempty"`
}

// Includes reports whether a proxy may connect to an address.
func (r *Reach) Includes(address netip.Addr) bool {
	if r == nil {
		return true
	}
	address = address.Unmap().WithZone("")
	isClosed := slices.ContainsFunc(r.Closed, func(cidr netip.Prefix) bool { return cidr.Contains(address) })
	return !isClosed || slices.Contains(r.Except, address)
}

// Host returns the hostname or IP address in Address, or "".
func (b *Backend) Host() string {
	host, _, _ := net.SplitHostPort(b.Address) // A Service has no address.
	return host
}

// Host returns the hostname or IP address of the authentication server, or "" if the request decides it.
func (a *ExternalAuth) Host() string {
	for _, part := range a.URL.Parts {
		_, rest, found := strings.Cut(part.Text, "://")
		if !found {
			continue
		}
		end := strings.IndexAny(rest+"/", "/?")
		server := url.URL{Host: rest[:end]}
		return server.Hostname()
	}
	return ""
}

// Destination is a server to which a route makes the proxies connect. One of Backend and Auth is set.
type Destination struct {
	Source  Source
	Backend *Backend
	Auth    *ExternalAuth
}

// Destinations returns the backends, mirrors, fallbacks and authentication servers of a shard.
func (p *Shard) Destinations() iter.Seq[Destination] {
	return func(yield func(Destination) bool) {
		for _, r := range p.routes() {
			for _, d := range r.destinations() {
				if !yield(d) {
					return
				}
			}
		}
		for _, vhost := range p.VirtualHosts {
			if vhost.Stream == nil {
				continue
			}
			for i := range vhost.Stream.Backends {
				if !yield(Destination{Source: vhost.Stream.Source, Backend: &vhost.Stream.Backends[i]}) {
					return
				}
			}
		}
	}
}

func (r *Route) destinations() (all []Destination) {
	add := func(b *Backend) { all = append(all, Destination{Source: r.Source, Backend: b}) }
	addMirrors := func(f *Filters) {
		for i := range f.Mirrors {
			add(&f.Mirrors[i].Backend)
		}
	}
	addMirrors(&r.Filters)
	for i := range r.Backends {
		add(&r.Backends[i])
		addMirrors(&r.Backends[i].Filters)
	}
	if r.Fallback != nil {
		add(&r.Fallback.Backend)
	}
	if r.Access != nil && r.Access.External != nil {
		all = append(all, Destination{Source: r.Source, Auth: r.Access.External})
	}
	return all
}

// reach returns the destination's host, and the field with its limits. The field is nil for a Service's endpoints.
func (d Destination) reach() (host string, field **Reach) {
	switch {
	case d.Auth != nil:
		return d.Auth.Host(), &d.Auth.Reach
	case d.Backend.Address != "":
		return d.Backend.Host(), &d.Backend.Reach
	}
	return "", nil
}
