package networkpolicy

import (
	"fmt"
	"net/netip"
	"slices"

	corev1 "k8s.io/api/core/v1"
)

// Compute turns policies into the rules of one node. It is pure. Without a policy that
// selects a pod of the node, there are no rules.
func Compute(c Cluster) Rules {
	p := newPlan(&c)
	if len(p.pods) == 0 {
		return Rules{}
	}
	classes := newClasses(p)
	segments := p.partition(c.podRanges())
	rules := Rules{
		Peers: classes.pods(c.peers(), c.Namespaces, segments), Nodes: classes.nodes(c.Nodes, segments), Others: classes.others(segments),
		Pods: map[netip.Addr]Pod{}, DNS: c.DNS,
	}
	rules.Classes = classes.names
	known := map[string]*Allowed{}
	// Pods that the same policies select share one Allowed.
	shared := func(direction string, parts []*part, own []corev1.ContainerPort) *Allowed {
		if len(parts) == 0 {
			return nil
		}
		key := direction + fmt.Sprint(own)
		for _, part := range parts {
			key += " " + part.policy
		}
		if known[key] == nil {
			known[key] = classes.allowed(parts, own)
		}
		return known[key]
	}
	for _, pod := range p.pods {
		own := containerPorts(pod.Pod)
		if own == nil {
			own = []corev1.ContainerPort{}
		}
		out := Pod{
			Name:    pod.Namespace + "/" + pod.Name,
			Ingress: shared("ingress "+pod.Namespace, pod.ingress, own), Egress: shared("egress "+pod.Namespace, pod.egress, nil),
		}
		for _, a := range pod.Addresses {
			rules.Pods[a] = out
		}
	}
	return rules
}

// allowed returns the union of what the policies allow. Named ports are resolved against the destination pod:
// own for ingress, or the peer's class if own is nil.
func (c *classes) allowed(parts []*part, own []corev1.ContainerPort) *Allowed {
	out := &Allowed{Ports: map[int][]Ports{}}
	for _, part := range parts {
		out.Policies = append(out.Policies, part.policy)
		for _, rule := range part.rules {
			for _, class := range c.byList[rule.list] {
				has := own
				if has == nil {
					has = c.ports[class]
				}
				out.Ports[class] = append(out.Ports[class], rule.ports.at(has)...)
			}
		}
	}
	for class, ports := range out.Ports {
		out.Ports[class] = union(ports)
		if len(ports) == 0 {
			delete(out.Ports, class)
		}
	}
	return out
}

// Refused evaluates a new connection as the kernel would. It returns the pod whose policies deny it, and those
// policies, or the zero Addr and nil if it is allowed.
func (r *Rules) Refused(from, to netip.Addr, protocol corev1.Protocol, port uint16) (pod netip.Addr, why *Reason) {
	if from == to {
		return netip.Addr{}, nil
	}
	if pod := r.Pods[from]; pod.Egress != nil && !pod.Egress.has(r.classOf(to), protocol, port) {
		return from, &Reason{Direction: "egress", Policies: pod.Egress.Policies}
	}
	if pod := r.Pods[to]; pod.Ingress != nil && !pod.Ingress.has(r.classOf(from), protocol, port) {
		return to, &Reason{Direction: "ingress", Policies: pod.Ingress.Policies}
	}
	return netip.Addr{}, nil
}

func (r *Rules) classOf(a netip.Addr) int {
	if class, ok := r.Peers[a]; ok {
		return class
	}
	if class, ok := r.Nodes[a]; ok {
		return class
	}
	for _, other := range r.Others {
		if other.First.BitLen() == a.BitLen() && other.First.Compare(a) <= 0 && a.Compare(other.Last) <= 0 {
			return other.Class
		}
	}
	return none
}

func (a *Allowed) has(class int, protocol corev1.Protocol, port uint16) bool {
	return slices.ContainsFunc(a.Ports[class], func(p Ports) bool {
		return p == everything || (p.Protocol == protocol && p.First <= port && port <= p.Last)
	})
}
