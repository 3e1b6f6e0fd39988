package gossip

import (
	"encoding/json"
	"net/netip"
	"slices"
	"time"

	"github.com/hashicorp/memberlist"
)

// A node that knows no current address of any server has no seed, and cannot join the pool. Hellos are single
// encrypted packets that bring the two together. A server sends them to the last addresses of missing nodes. A node
// that sees no server broadcasts them, in case it has moved too, and servers respond.

const (
	// helloInterval is how often a member sends hellos while others are missing.
	helloInterval = 3 * time.Second
	// maxSearching bounds the nodes that a server responds to in one round.
	maxSearching = 64
)

// hello is a member's role and gossip address.
type hello struct {
	Role    Role   `json:"role"`
	Address string `json:"hello"`
}

// Search configures how a node finds servers that have moved. The zero value disables that.
type Search struct {
	// Broadcast is the host:port at which the servers on the node's link receive a broadcast, or empty.
	Broadcast string
	// Found receives the IP address of a server that has sent a hello. It is only a hint, which any holder of the
	// gossip key can forge. Found must not block.
	Found func(netip.Addr)
}

// sayHello sends the hellos that are due. It belongs to Run.
func (p *Pool) sayHello() {
	for range len(p.searching) {
		p.sendHello(<-p.searching)
	}
	if time.Since(p.greeted) < helloInterval {
		return
	}
	p.greeted = time.Now()
	if p.config.MissingNodes != nil {
		for _, address := range p.config.MissingNodes(p.nodeAlive) {
			p.sendHello(address)
		}
	}
	if address := p.config.Search.Broadcast; address != "" {
		members, _ := p.Members()
		if !slices.ContainsFunc(members, func(m Member) bool { return m.Role == Server && m.State == Alive }) {
			p.sendHello(address)
		}
	}
}

func (p *Pool) nodeAlive(name string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	member, known := p.members[string(Node)+"/"+name]
	return known && member.State == Alive
}

func (p *Pool) sendHello(to string) {
	p.mu.Lock()
	own := p.members[string(p.config.Role)+"/"+p.config.Name].Address
	p.mu.Unlock()
	message, err := json.Marshal(hello{p.config.Role, own})
	if err == nil {
		err = p.current.list.SendToAddress(memberlist.Address{Addr: to}, message)
	}
	if err != nil {
		p.logger.Debug("gossip hello was not sent", "address", to, "error", err)
	}
}

// NotifyMsg receives a hello. It must not block.
func (d delegate) NotifyMsg(message []byte) {
	var h hello
	if json.Unmarshal(message, &h) != nil {
		return
	}
	from, err := netip.ParseAddrPort(h.Address)
	switch config := &d.pool.config; {
	case err != nil:
	case h.Role == Server && config.Search.Found != nil:
		config.Search.Found(from.Addr())
	case h.Role == Node && config.Role == Server:
		select {
		case d.pool.searching <- from.String():
		default: // The node asks again.
		}
	}
}
