package service

import (
	"fmt"
	"net/netip"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/validation/field"

	"github.com/musterhq/muster/internal/model/lbpool"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
)

// The tables of Service claims.
const (
	ClusterIPTable  = "_clusterips"
	NodePortTable   = "_nodeports"
	BalancerIPTable = "_balancerips"
)

const (
	ipTaken   = "provided IP is already allocated"
	portTaken = "provided port is already allocated"
)

// serviceAllocator allocates cluster IPs and node ports.
type serviceAllocator struct {
	stack  families
	ranges map[corev1.IPFamily]addressRange
	ports  registry.PortRange
	// reserved maps addresses to the only Service that may use them, even if it does not exist.
	reserved map[netip.Addr]string
}

func newServiceAllocator(o registry.Options) *serviceAllocator {
	a := &serviceAllocator{ranges: map[corev1.IPFamily]addressRange{}, ports: o.NodePorts}
	for _, cidr := range o.ServiceCIDRs {
		f := familyOf(cidr.Addr())
		a.stack, a.ranges[f] = append(a.stack, f), addressRange{cidr.Masked()}
	}
	first := a.ranges[a.stack[0]]
	a.reserved = map[netip.Addr]string{
		first.address(1):  "default/kubernetes",
		first.address(10): "kube-system/kube-dns",
	}
	return a
}

// claims returns the IPs and ports that a Service holds.
func (a *serviceAllocator) claims(obj *corev1.Service) []registry.Claim {
	var list []registry.Claim
	if wantsClusterIP(obj.Spec.Type) {
		for _, ip := range obj.Spec.ClusterIPs {
			if ip != "" && ip != corev1.ClusterIPNone {
				list = append(list, registry.Claim{Table: ClusterIPTable, Value: ip})
			}
		}
	}
	if externalType(obj.Spec.Type) {
		for _, p := range obj.Spec.Ports {
			if c := portClaim(p.Protocol, p.NodePort); p.NodePort != 0 && !slices.Contains(list, c) {
				list = append(list, c)
			}
		}
	}
	if needsHealthCheck(obj) && obj.Spec.HealthCheckNodePort != 0 {
		list = append(list, portClaim(corev1.ProtocolTCP, obj.Spec.HealthCheckNodePort))
	}
	for _, ip := range lbpool.Addresses(obj) {
		list = append(list, registry.Claim{Table: BalancerIPTable, Value: ip.String()})
	}
	return list
}

func portClaim(protocol corev1.Protocol, port int32) registry.Claim {
	return registry.Claim{Table: NodePortTable, Value: fmt.Sprintf("%s/%d", protocol, port)}
}

// claimTaken returns Kubernetes' error for a value that another Service holds.
func (a *serviceAllocator) claimTaken(obj *corev1.Service, c registry.Claim, holder string) error {
	if c.Table == BalancerIPTable {
		if lbpool.SharingKey(obj) != "" {
			return nil // The controller decides which Services share an address.
		}
		return field.Invalid(field.NewPath("status", "loadBalancer", "ingress"), c.Value, "belongs to Service "+holder)
	}
	if c.Table == NodePortTable {
		for i, p := range obj.Spec.Ports {
			if portClaim(p.Protocol, p.NodePort) == c {
				return field.Invalid(nodePortPath(i), p.NodePort, portTaken)
			}
		}
		return healthCheckPortError(obj.Spec.HealthCheckNodePort, portTaken)
	}
	return ipError(obj, c.Value, ipTaken)
}

func nodePortPath(i int) *field.Path {
	return field.NewPath("spec", "ports").Index(i).Child("nodePort")
}

func ipError(obj *corev1.Service, ip, why string) *field.Error {
	return field.Invalid(field.NewPath("spec", "clusterIPs"), obj.Spec.ClusterIPs, fmt.Sprintf("failed to allocate IP %v: %s", ip, why))
}

func (a *serviceAllocator) allocate(obj, old *corev1.Service, from registry.AllocationSource) *field.Error {
	if wantsClusterIP(obj.Spec.Type) {
		if err := a.allocateIPs(obj, old, from); err != nil {
			return err
		}
	}
	if !externalType(obj.Spec.Type) {
		return nil
	}
	if err := a.allocatePorts(obj, old, from); err != nil {
		return err
	}
	return a.allocateHealthCheck(obj, old, from.Taken, from.Pick)
}

// allocateIPs allocates a cluster IP for each of the Service's IP families.
func (a *serviceAllocator) allocateIPs(obj, old *corev1.Service, from registry.AllocationSource) *field.Error {
	if old != nil {
		if err := validateRelease(obj, old); err != nil {
			return err
		}
	}
	spec := &obj.Spec
	if spec.ClusterIP == "" && len(spec.ClusterIPs) > 0 {
		spec.ClusterIP = spec.ClusterIPs[0]
	}
	if spec.ClusterIP == corev1.ClusterIPNone || len(a.stack.validate(spec, field.NewPath("spec"))) > 0 {
		return nil // Validation reports the error.
	}
	for i, f := range spec.IPFamilies {
		if i == len(spec.ClusterIPs) {
			ip, err := a.pickIP(f, from)
			if err != nil {
				return err
			}
			spec.ClusterIPs = append(slices.Clone(spec.ClusterIPs), ip)
		} else if err := a.checkIP(obj, old, i, from); err != nil {
			return err
		}
	}
	spec.ClusterIP = spec.ClusterIPs[0]
	return nil
}

// checkIP checks that the ith requested cluster IP is available.
func (a *serviceAllocator) checkIP(obj, old *corev1.Service, i int, from registry.AllocationSource) *field.Error {
	named := obj.Spec.ClusterIPs[i]
	if old != nil && slices.Contains(old.Spec.ClusterIPs, named) {
		return nil
	}
	ip, err := netip.ParseAddr(named)
	if err != nil {
		return nil // As above.
	}
	if err := a.checkInRange(obj, ip, from); err != nil {
		return err
	}
	if owner := a.reserved[ip]; owner != "" && owner != obj.Namespace+"/"+obj.Name {
		return ipError(obj, named, ipTaken)
	}
	if from.Taken(registry.Claim{Table: ClusterIPTable, Value: ip.String()}) {
		return ipError(obj, named, ipTaken)
	}
	return nil
}

// pickFrom picks a random free number from [dynamic, end). Only if that band is full does it use [first,
// dynamic), which is meant for explicit requests.
func pickFrom(first, dynamic, end int, free func(int) bool, pick func(int) int) (int, bool) {
	dynamic = min(max(dynamic, first), end)
	for _, band := range [][2]int{{dynamic, end}, {first, dynamic}} {
		size := band[1] - band[0]
		if size <= 0 {
			continue
		}
		start := pick(size)
		for i := range size {
			if n := band[0] + (start+i)%size; free(n) {
				return n, true
			}
		}
	}
	return 0, false
}

// staticBand returns the size of the band for explicit requests (KEP-3070 and KEP-3668): a fraction of the
// range but at least 16, or 0 for a small range.
func staticBand(size, divisor, limit int) int {
	if size <= 16 {
		return 0
	}
	return min(max(16, size/divisor), limit)
}

func (a *serviceAllocator) allocatePorts(obj, old *corev1.Service, from registry.AllocationSource) *field.Error {
	used := map[int32]bool{obj.Spec.HealthCheckNodePort: true}
	for i, p := range obj.Spec.Ports {
		if p.NodePort == 0 {
			continue
		}
		used[p.NodePort] = true
		if old != nil && hasNodePort(old, p.NodePort) {
			continue
		}
		if !a.ports.Contains(p.NodePort) {
			return field.Invalid(nodePortPath(i), p.NodePort, a.outOfRange())
		}
		if portInUse(from.Taken, p.NodePort) {
			return field.Invalid(nodePortPath(i), p.NodePort, portTaken)
		}
	}
	if !allocatesNodePorts(obj) {
		return nil
	}
	for i := range obj.Spec.Ports {
		p := &obj.Spec.Ports[i]
		if p.NodePort != 0 {
			continue
		}
		p.NodePort = siblingNodePort(obj, *p)
		if p.NodePort != 0 {
			continue
		}
		n, ok := a.pickPort(func(port int32) bool { return !used[port] && !portInUse(from.Taken, port) }, from.Pick)
		if !ok {
			return field.InternalError(nodePortPath(i), fmt.Errorf("failed to allocate a nodePort: range is full"))
		}
		p.NodePort = n
		used[p.NodePort] = true
	}
	return nil
}

// portInUse reports whether another Service has the node port, with any protocol.
func portInUse(taken func(registry.Claim) bool, port int32) bool {
	return taken(portClaim(corev1.ProtocolTCP, port)) || taken(portClaim(corev1.ProtocolUDP, port))
}

func (a *serviceAllocator) pickPort(free func(port int32) bool, pick func(int) int) (int32, bool) {
	size := a.ports.Size()
	n, ok := pickFrom(0, staticBand(size, 32, 128), size, func(n int) bool { return free(a.ports.First + int32(n)) }, pick)
	return a.ports.First + int32(n), ok
}

func (a *serviceAllocator) outOfRange() string {
	return fmt.Sprintf("provided port is not in the valid range. The range of valid ports is %d-%d", a.ports.First, a.ports.Last)
}

func hasNodePort(obj *corev1.Service, port int32) bool {
	return externalType(obj.Spec.Type) &&
		slices.ContainsFunc(obj.Spec.Ports, func(p corev1.ServicePort) bool { return p.NodePort == port })
}

// siblingNodePort returns the node port of the same port with the other protocol, because TCP and UDP share
// it.
func siblingNodePort(obj *corev1.Service, port corev1.ServicePort) int32 {
	var found int32
	for _, p := range obj.Spec.Ports {
		switch {
		case p.NodePort == 0:
		case p.Port == port.Port && p.Protocol != port.Protocol:
			found = p.NodePort
		}
	}
	for _, p := range obj.Spec.Ports {
		if p.NodePort == found && p.Protocol == port.Protocol {
			return 0
		}
	}
	return found
}
