package translate

import (
	"maps"
	"slices"

	"github.com/musterhq/muster/internal/model/ingressconfig"
)

// frontendShard names the shard with the frontend's own settings. It cannot collide with a hostname.
const frontendShard = "(front)"

// shards returns a shard for each touched hostname, so that a route change rewrites only its own hosts.
func (g *gateway) shards() map[string]*ingressconfig.Shard {
	out := map[string]*ingressconfig.Shard{}
	if g.rejected != nil {
		return out
	}
	for host := range g.touched {
		out[host] = nil
	}
	for _, p := range append([]*parent{g.own}, g.sets...) {
		for _, l := range p.listeners {
			for _, vhost := range l.vhosts(g.touched) {
				if out[vhost.Host] == nil {
					out[vhost.Host] = &ingressconfig.Shard{Frontend: ingressconfig.Frontend{Name: g.frontend, Of: "Gateway " + g.Namespace + "/" + g.Name}}
				}
				out[vhost.Host].VirtualHosts = append(out[vhost.Host].VirtualHosts, vhost)
			}
		}
	}
	if i := g.Spec.Infrastructure; g.touched == nil && (i != nil || len(g.addresses) > 0) {
		frontend := ingressconfig.Frontend{Name: g.frontend, Addresses: g.addresses}
		if i != nil {
			frontend.Labels, frontend.Annotations = plain(i.Labels), plain(i.Annotations)
		}
		out[frontendShard] = &ingressconfig.Shard{Frontend: frontend}
	}
	return out
}

func plain[K, V ~string](m map[K]V) map[string]string {
	out := map[string]string{}
	for k, v := range m {
		out[string(k)] = string(v)
	}
	return out
}

// vhosts returns a virtual host for the listener's hostname and for each other hostname of its routes. If
// only is not nil, the result is limited to those hosts.
func (l *listener) vhosts(only map[string]bool) (out []ingressconfig.VirtualHost) {
	if l.conflict != nil || protocols[l.protocol] == nil {
		return nil
	}
	own := only == nil || only[l.host]
	switch {
	case l.fault() != nil && own:
		return l.closed()
	case l.fault() != nil:
		return nil
	case own:
		out = append(out, l.vhost(l.host, l.attached[l.host]))
	}
	hosts := maps.Keys(only)
	if only == nil {
		hosts = maps.Keys(l.attached)
	}
	for host := range hosts {
		if attached := l.attached[host]; len(attached) > 0 && host != l.host && l.owns(host) {
			out = append(out, l.vhost(host, attached))
		}
	}
	return out
}

// closed reserves the port and hostname of a listener that is not served, so that its clients are rejected
// and do not fall through to a wildcard's routes.
func (l *listener) closed() []ingressconfig.VirtualHost {
	vhost := ingressconfig.VirtualHost{Port: uint16(l.Port), Protocol: l.protocol, Host: l.host, Scope: l.host}
	if l.protocol != ingressconfig.HTTPS {
		return []ingressconfig.VirtualHost{vhost}
	}
	handshake := vhost
	handshake.Protocol = ingressconfig.TLS
	return []ingressconfig.VirtualHost{vhost, handshake}
}

func (l *listener) vhost(host string, attached []*attachment) ingressconfig.VirtualHost {
	vhost := ingressconfig.VirtualHost{Port: uint16(l.Port), Protocol: l.protocol, Host: host, Scope: l.host}
	// For HTTPS, the listener's own virtual host handles all of the listener's handshakes.
	if l.protocol == ingressconfig.TLS || host == l.host {
		vhost.TLS = l.tls
	}
	if !l.hasRequests() {
		if len(attached) > 0 {
			vhost.Stream = &ingressconfig.Stream{Source: attached[0].rules.source(), Backends: attached[0].backends}
		}
		return vhost
	}
	var rules []*rule
	for _, a := range attached {
		for i := range a.rules.rules {
			rules = append(rules, &a.rules.rules[i])
		}
	}
	// On a tie, the older route wins, and then the earlier rule.
	slices.SortStableFunc(rules, func(a, b *rule) int { return slices.Compare(b.rank[:], a.rank[:]) })
	vhost.Routes = slices.Grow(vhost.Routes, len(rules))
	for _, r := range rules {
		vhost.Routes = append(vhost.Routes, r.Route)
	}
	return vhost
}
