package nftables

import (
	"encoding/binary"
	"net/netip"

	"github.com/musterhq/muster/agent/network/nft"
	"github.com/musterhq/muster/agent/network/proxy"
	"golang.org/x/sys/unix"
)

// The maps and sets of the table.
const (
	setServices  = "services"   // address . protocol . port : chain
	setNodePorts = "node-ports" // protocol . port : chain
	setEndpoints = "endpoints"  // address . protocol . port . choice : address . port
	setClients   = "clients"    // client . address . protocol . port : endpoint's number
	setChoices   = "choices"    // address . protocol . port . choice : endpoint's number
	setNumbered  = "numbered"   // address . protocol . port . number : address . port
	setHairpin   = "hairpin"    // address . address of endpoints that may be on this node
	setAddresses = "addresses"  // the node's own
	setRefused   = "refused"    // protocol . port of node ports without an endpoint : chain
	setClosed    = "closed"     // address . protocol . port of other frontends without an endpoint : chain
)

// part holds a service's elements and chains.
type part struct {
	service proxy.Service
	nft.Part
	chains []endpointChain
}

// layOut returns each service's part, reusing the previous one if the service is unchanged. Both lists should
// be sorted by name; otherwise fewer parts are reused.
func (f family) layOut(services []proxy.Service, before []*part) []*part {
	parts := make([]*part, len(services))
	for i := range services {
		s := &services[i]
		for len(before) > 0 && before[0].service.Name < s.Name {
			before = before[1:]
		}
		for j := 0; j < len(before) && before[j].service.Name == s.Name; j++ {
			if before[j].service.Equal(s) {
				parts[i], before = before[j], before[j+1:]
				break
			}
		}
		if parts[i] == nil {
			parts[i] = f.newPart(s)
		}
	}
	return parts
}

// newPart converts a service to set elements: one, plus one per endpoint. A service has no chain of its own.
func (f family) newPart(service *proxy.Service) *part {
	p := &part{service: *service}
	p.Elements = make([]nft.Element, 0, 1+len(service.Endpoints))
	chain := endpointChain{choices: len(service.Endpoints), affinity: service.Affinity, allPorts: service.Protocol == proxy.AnyProtocol}
	noEndpoints := chainReject
	if service.Silent {
		noEndpoints = chainDrop
	}
	if service.ClusterIP.IsValid() {
		frontend := frontendKey(service.ClusterIP, service.Protocol, service.Port)
		switch {
		case chain.choices > 0:
			p.add(setServices, frontend, p.addFrontend(frontend, chain))
		case service.Silent: // Otherwise the packets are rejected as undeliverable.
			p.add(setClosed, frontend, noEndpoints)
		}
	}
	for _, a := range service.External {
		frontend := frontendKey(a, service.Protocol, service.Port)
		if chain.choices == 0 {
			p.add(setClosed, frontend, noEndpoints)
			continue
		}
		chain := chain
		chain.preserveSource = service.PreserveSource
		p.add(setServices, frontend, p.addFrontend(frontend, chain))
	}
	if service.NodePort == 0 {
		return p
	}
	key := portKey(service.Protocol, service.NodePort)
	if chain.choices == 0 {
		p.add(setRefused, key, noEndpoints)
		return p
	}
	chain.nodePort, chain.preserveSource = true, service.PreserveSource
	p.add(setNodePorts, key, p.addFrontend(nft.AddrKey(f.anyAddress)+key, chain))
	return p
}

func (p *part) add(set, key, value string) {
	p.Elements = append(p.Elements, nft.Element{Set: set, Key: key, Value: value})
}

// addFrontend adds a frontend's endpoints, and returns the name of the chain that chooses among them.
func (p *part) addFrontend(frontend string, chain endpointChain) string {
	chain.counter = counterOf(frontend)
	p.chains = append(p.chains, chain)
	var numbers []uint32
	if chain.affinity > 0 {
		numbers = number(p.service.Endpoints)
	}
	for i, e := range p.service.Endpoints {
		address := nft.AddrKey(e.Addr())
		target := address + nft.PortKey(e.Port())
		if !p.service.Remote {
			p.add(setHairpin, address+address, "")
		}
		if chain.affinity == 0 {
			p.add(setEndpoints, frontend+numberKey(uint32(i)), target)
			continue
		}
		p.add(setChoices, frontend+numberKey(uint32(i)), numberKey(numbers[i]))
		p.add(setNumbered, frontend+numberKey(numbers[i]), target)
	}
	return chain.name()
}

func numberKey(n uint32) string { return string(binary.NativeEndian.AppendUint32(nil, n)) }

func frontendKey(a netip.Addr, p proxy.Protocol, port uint16) string {
	return nft.AddrKey(a) + portKey(p, port)
}

func portKey(p proxy.Protocol, port uint16) string {
	number := byte(unix.IPPROTO_TCP)
	switch p {
	case proxy.UDP:
		number = unix.IPPROTO_UDP
	case proxy.AnyProtocol:
		number = 0
	}
	return nft.ProtocolKey(number) + nft.PortKey(port)
}
