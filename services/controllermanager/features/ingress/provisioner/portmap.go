package provisioner

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/ingressconfig"
)

// The proxies listen on ports in this range. It is unprivileged, and outside the kernel's ephemeral port range.
const (
	firstLocal = 20000
	lastLocal  = 29999
)

// Port is a public port, in the format of its name in the Service: tcp-443.
type Port string

func portOf(vhost *ingressconfig.VirtualHost) Port {
	if vhost.Protocol == ingressconfig.UDP {
		return Port("udp-" + strconv.Itoa(int(vhost.Port)))
	}
	return Port("tcp-" + strconv.Itoa(int(vhost.Port)))
}

func (p Port) split() (corev1.Protocol, int32) {
	protocol, digits, _ := strings.Cut(string(p), "-")
	number, _ := strconv.ParseInt(digits, 10, 32) // The API server rejects port 0.
	return corev1.Protocol(strings.ToUpper(protocol)), int32(number)
}

// fixed returns the number on which the proxies always serve a port, or 0. NetworkPolicies see the
// pod's port, so only these let a policy that allows ports 80 and 443 reach the Ingresses.
func fixed(frontend string, port Port) int32 {
	if _, number := port.split(); frontend == ingressconfig.IngressFrontend && (port == "tcp-80" || port == "tcp-443") {
		return number
	}
	return 0
}

// PortMap maps public ports to the proxies' ports. It is stored before the Services that are derived from it,
// with optimistic concurrency, so no port is assigned twice.
type PortMap struct {
	// Ports by frontend.
	Ports map[string]map[Port]int32 `json:"ports,omitempty"`
	// Last is the most recently assigned port. Ports are assigned round robin, so a freed port is reused as
	// late as possible: a node with outdated rules must not send the clients of one frontend to another.
	Last int32 `json:"last,omitempty"`
}

// assign returns the port map for these frontends. A port keeps its assignment from the map or, if the map
// was deleted, from its Service. The exception is a port with a fixed number, which moves to that number once
// all proxies are current: an older proxy would drop clients during the move.
func (l PortMap) assign(frontends map[string]*Demand, services []*corev1.Service, current bool) PortMap {
	next := PortMap{Ports: map[string]map[Port]int32{}, Last: l.Last}
	taken := map[int32]bool{}
	keep := func(frontend string, port Port, local int32) {
		f := frontends[frontend]
		if f == nil || taken[local] || next.Ports[frontend][port] != 0 {
			return
		}
		switch _, wanted := slices.BinarySearch(f.Ports, port); {
		case !wanted && !f.Unreadable:
		case local >= firstLocal && local <= lastLocal && (fixed(frontend, port) == 0 || !current):
			next.Ports[frontend][port], taken[local] = local, true
		case fixed(frontend, port) != 0:
			next.Ports[frontend][port] = fixed(frontend, port)
		}
	}
	names := slices.Sorted(maps.Keys(frontends))
	for _, frontend := range names {
		next.Ports[frontend] = map[Port]int32{}
		for port, local := range l.Ports[frontend] {
			keep(frontend, port, local)
		}
	}
	for _, s := range services {
		for _, p := range s.Spec.Ports {
			keep(s.Name, Port(p.Name), p.TargetPort.IntVal)
			// A port is not free while a Service targets it, for example because the Service's update was rejected.
			if local := p.TargetPort.IntVal; local >= firstLocal && local <= lastLocal {
				taken[local] = true
			}
		}
	}
	for _, frontend := range names {
		for _, port := range frontends[frontend].Ports {
			keep(frontend, port, fixed(frontend, port))
			for next.Ports[frontend][port] == 0 && len(taken) <= lastLocal-firstLocal {
				next.Last++
				if next.Last < firstLocal || next.Last > lastLocal {
					next.Last = firstLocal
				}
				keep(frontend, port, next.Last)
			}
		}
	}
	return next
}
