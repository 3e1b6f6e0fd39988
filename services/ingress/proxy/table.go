package proxy

import (
	"net/http"
	"slices"
	"sync"

	"github.com/musterhq/muster/internal/model/ingressconfig"
)

// table indexes the virtual hosts of all shards. An update touches only the entries of its shard, and is
// atomic for requests. The zero value is empty.
type table struct {
	mu         sync.RWMutex
	shards     map[string]*shard
	ports      map[frontendPort]*portVirtualHosts
	challenges map[challenge][]*ingressconfig.Challenge
}

type challenge struct{ frontend, host, token string }

// portVirtualHosts are the virtual hosts of one port.
type portVirtualHosts struct {
	count         int
	plain, secure scopes
	// handshakes holds the virtual hosts that handle TLS handshakes, and streams those for TCP or UDP.
	handshakes, streams hosts
}

// index is a lookup structure for virtual hosts.
type index interface {
	add(*vhost)
	remove(*vhost)
}

func (ps *portVirtualHosts) indexes(s *vhost) []index {
	switch {
	case s.Protocol == ingressconfig.HTTP:
		return []index{ps.plain}
	case s.Protocol == ingressconfig.HTTPS && s.TLS != nil:
		return []index{ps.secure, ps.handshakes}
	case s.Protocol == ingressconfig.HTTPS:
		return []index{ps.secure}
	case s.Protocol == ingressconfig.TLS:
		return []index{ps.handshakes}
	}
	return []index{ps.streams}
}

// replace returns the previous shard with that name.
func (t *table) replace(name string, next *shard) *shard {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.shards == nil {
		t.shards, t.ports, t.challenges = map[string]*shard{}, map[frontendPort]*portVirtualHosts{}, map[challenge][]*ingressconfig.Challenge{}
	}
	old := t.shards[name]
	if old != nil {
		t.remove(old)
		delete(t.shards, name)
	}
	if next != nil {
		t.add(next)
		t.shards[name] = next
	}
	return old
}

func (p *shard) portOf(s *vhost) frontendPort {
	return frontendPort{p.Frontend.Name, Port{s.Port, s.Protocol == ingressconfig.UDP}}
}

func (t *table) add(p *shard) {
	for _, s := range p.vhosts {
		ps := t.ports[p.portOf(s)]
		if ps == nil {
			ps = &portVirtualHosts{plain: scopes{}, secure: scopes{}, handshakes: hosts{}, streams: hosts{}}
			t.ports[p.portOf(s)] = ps
		}
		ps.count++
		for _, i := range ps.indexes(s) {
			i.add(s)
		}
	}
	for i, c := range p.Challenges {
		k := challenge{p.Frontend.Name, c.Host, c.Token}
		t.challenges[k] = append(t.challenges[k], &p.Challenges[i])
	}
}

func (t *table) remove(p *shard) {
	for _, s := range p.vhosts {
		ps := t.ports[p.portOf(s)]
		for _, i := range ps.indexes(s) {
			i.remove(s)
		}
		ps.count--
		if ps.count == 0 {
			delete(t.ports, p.portOf(s))
		}
	}
	for i, c := range p.Challenges {
		k := challenge{p.Frontend.Name, c.Host, c.Token}
		t.challenges[k] = slices.DeleteFunc(t.challenges[k], func(other *ingressconfig.Challenge) bool { return other == &p.Challenges[i] })
		if len(t.challenges[k]) == 0 {
			delete(t.challenges, k)
		}
	}
}

func (t *table) answer(c challenge) (string, bool) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	if all := t.challenges[c]; len(all) > 0 {
		return all[0].Answer, true
	}
	return "", false
}

// challenged reports whether a frontend has a pending challenge for a host.
func (t *table) challenged(frontend, host string) bool {
	t.mu.RLock()
	defer t.mu.RUnlock()
	for c := range t.challenges {
		if c.frontend == frontend && c.host == host {
			return true
		}
	}
	return false
}

// protocolAt returns a port's TCP or UDP virtual host, or else whether connections start with a TLS handshake.
func (t *table) protocolAt(at frontendPort) (stream *vhost, secure bool) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	ps := t.ports[at]
	if ps == nil {
		return nil, false
	}
	return ps.streams.best(""), len(ps.handshakes)+len(ps.secure) > 0
}

func (t *table) hasHTTPS(at frontendPort) bool {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.ports[at] != nil && len(t.ports[at].secure) > 0
}

// handshake returns the virtual host for an SNI name, or nil.
func (t *table) handshake(at frontendPort, name string) *vhost {
	t.mu.RLock()
	defer t.mu.RUnlock()
	if ps := t.ports[at]; ps != nil {
		return ps.handshakes.best(name)
	}
	return nil
}

// vhosts appends the virtual hosts to search for a route, or returns an error status.
func (t *table) vhosts(all []*vhost, at frontendPort, c *client, host string) ([]*vhost, int) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	ps := t.ports[at]
	if ps == nil {
		return nil, http.StatusNotFound
	}
	in := ps.plain
	var handshakeHost *vhost
	if c.vhost != nil {
		in, handshakeHost = ps.secure, ps.handshakes.best(host)
	}
	// Browsers reuse a connection for all names in its certificate, but a TLS stream needs a dedicated connection.
	if handshakeHost != nil && handshakeHost.Protocol == ingressconfig.TLS {
		return nil, http.StatusMisdirectedRequest
	}
	scope, vhosts := in.best(host)
	if vhosts == nil {
		return nil, http.StatusNotFound
	}
	if c.vhost != nil {
		named, others := in.best(c.serverName)
		if (others != nil && named != scope) || !c.clientCertRequested(handshakeHost) {
			return nil, http.StatusMisdirectedRequest
		}
	}
	for s := range vhosts.matching(host) {
		all = append(all, s)
		if s.Final {
			break
		}
	}
	return all, 0
}
