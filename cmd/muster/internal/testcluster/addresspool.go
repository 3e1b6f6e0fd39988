package testcluster

import (
	"net/netip"
	"sync"

	"github.com/musterhq/muster/internal/model/clusternetwork"
)

// addressPool allocates consecutive addresses, and restarts at the end of its first CIDR. It is safe for concurrent use.
type addressPool struct {
	cidrs []netip.Prefix

	mu   sync.Mutex
	last netip.Addr
}

// next returns one address from each CIDR.
func (p *addressPool) next() (ips []netip.Addr) {
	p.mu.Lock()
	defer p.mu.Unlock()
	first := p.cidrs[0]
	p.last = p.last.Next()
	if !first.Contains(p.last) {
		p.last = first.Addr().Next()
	}
	for _, cidr := range p.cidrs {
		ips = append(ips, clusternetwork.SecondAddress(p.last, first, cidr))
	}
	return ips
}
