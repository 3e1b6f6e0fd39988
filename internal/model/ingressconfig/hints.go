package ingressconfig

import "slices"

// hintsKey is the Secret key of a shard's hints.
const hintsKey = "hints.json"

// hints are route settings without which an older proxy serves a route as it did before. They have a separate key
// because a proxy fails closed on a shard with an unknown field, which would take its hosts down during an
// upgrade. Never put a user's access rule here. Each list has the routes with the setting, by their index in Shard.routes.
type hints struct {
	Nginx        []int `json:"nginx,omitempty"`
	BufferBody   []int `json:"bufferBody,omitempty"`
	Compressed   []int `json:"compressed,omitempty"`
	Uncompressed []int `json:"uncompressed,omitempty"`
	// Reach is by host. What a host resolves to does not depend on the route.
	Reach map[string]*Reach `json:"reach,omitempty"`
}

func (h *hints) isEmpty() bool {
	return len(slices.Concat(h.Nginx, h.BufferBody, h.Compressed, h.Uncompressed)) == 0 && len(h.Reach) == 0
}

func (p *Shard) routes() (all []*Route) {
	for _, vhost := range p.VirtualHosts {
		for i := range vhost.Routes {
			all = append(all, &vhost.Routes[i])
		}
	}
	return all
}

func (p *Shard) hints() (h hints) {
	for i, r := range p.routes() {
		if r.Nginx {
			h.Nginx = append(h.Nginx, i)
		}
		if r.BufferBody {
			h.BufferBody = append(h.BufferBody, i)
		}
		switch {
		case r.Compression == nil:
		case *r.Compression:
			h.Compressed = append(h.Compressed, i)
		default:
			h.Uncompressed = append(h.Uncompressed, i)
		}
	}
	h.Reach = map[string]*Reach{}
	for d := range p.Destinations() {
		if host, field := d.reach(); field != nil && *field != nil {
			h.Reach[host] = *field
		}
	}
	return h
}

func (h *hints) apply(p *Shard) {
	for d := range p.Destinations() {
		if host, field := d.reach(); field != nil {
			*field = h.Reach[host]
		}
	}
	routes := p.routes()
	set := func(indexes []int, change func(*Route)) {
		for _, i := range indexes {
			if i >= 0 && i < len(routes) {
				change(routes[i])
			}
		}
	}
	set(h.Nginx, func(r *Route) { r.Nginx = true })
	set(h.BufferBody, func(r *Route) { r.BufferBody = true })
	set(h.Compressed, func(r *Route) { r.Compression = new(true) })
	set(h.Uncompressed, func(r *Route) { r.Compression = new(false) })
}
