package registry

import (
	"cmp"
	"net/netip"
	"time"

	"github.com/musterhq/muster/internal/model/clusternetwork"
	"github.com/musterhq/muster/internal/model/ports"
)

// Options are the cluster settings that kinds depend on.
type Options struct {
	// ServiceCIDRs provide cluster IPs, with one CIDR per IP family. The default is in
	// clusternetwork.Default.
	ServiceCIDRs []netip.Prefix
	// PodCIDRs provide pod IPs, with one CIDR per IP family.
	PodCIDRs []netip.Prefix
	// NodePorts is the node port range. The default is 30000-32767.
	NodePorts PortRange
	// RootCA returns the cluster's CA bundle in PEM, which every new namespace gets in a ConfigMap. It is
	// optional.
	RootCA func() []byte
	// EmptyNamespaces creates namespaces without that ConfigMap and the default ServiceAccount.
	EmptyNamespaces bool
	// NoStorageProtection creates PVCs, volumes and their attribute classes without the protection finalizers.
	NoStorageProtection bool
	// EventTTL is how long an event is kept after its last write. The default is 1 h, like Kubernetes'
	// --event-ttl.
	EventTTL time.Duration
	// ActedOn names the resources that a controller or agent acts on ("deployments"). Creating any other
	// resource that needs a controller returns a warning. Nil means all resources.
	ActedOn map[string]bool
}

// HasController reports whether a controller or agent acts on a resource.
func (o Options) HasController(on string) bool { return o.ActedOn == nil || o.ActedOn[on] }

// PortRange is a range of ports, both ends included.
type PortRange struct {
	First, Last int32
}

// Contains reports whether the port lies in the range.
func (r PortRange) Contains(port int32) bool { return port >= r.First && port <= r.Last }

// Size is how many ports the range has.
func (r PortRange) Size() int { return int(r.Last-r.First) + 1 }

func (o Options) WithDefaults() Options {
	if len(o.ServiceCIDRs) == 0 {
		o.ServiceCIDRs = clusternetwork.Default().ServiceCIDRs()
	}
	if len(o.PodCIDRs) == 0 {
		o.PodCIDRs = clusternetwork.Default().PodCIDRs()
	}
	if o.NodePorts == (PortRange{}) {
		o.NodePorts = PortRange{First: ports.NodePortFirst, Last: ports.NodePortLast}
	}
	o.EventTTL = cmp.Or(o.EventTTL, time.Hour)
	return o
}
