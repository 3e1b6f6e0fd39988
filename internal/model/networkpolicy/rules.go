// Package networkpolicy compiles Kubernetes NetworkPolicies into the rules of one node, as plain data. In
// agent/network/policy, nftables writes the rules to the kernel, and enforcer watches their inputs.
//
// The cost of checking a packet does not grow with the number of policies. Each possible peer belongs to one
// class, which holds all peers that match the same policy rules, and a pod's allowed traffic is listed by
// class.
package networkpolicy

import (
	"net/netip"

	corev1 "k8s.io/api/core/v1"
)

// Rules is the desired state of the kernel.
type Rules struct {
	// Classes holds the class names. Other fields refer to classes by index. Names are stable, and indexes
	// are not.
	Classes []string
	// Peers are the classes of pods, by address.
	Peers map[netip.Addr]int
	// Nodes are the classes of the nodes' addresses in pod CIDRs; -1 means no class.
	Nodes map[netip.Addr]int
	// Others are the classes of addresses that are not in Peers or Nodes. The ranges are sorted and disjoint.
	Others []Range
	// Pods are this node's pods that policies isolate.
	Pods map[netip.Addr]Pod
	// DNS is the cluster's DNS address.
	DNS netip.Addr
}

// Range is an inclusive range of addresses with its class.
type Range struct {
	First, Last netip.Addr
	Class       int
}

// Pod is an isolated pod.
type Pod struct {
	// Name is namespace/name.
	Name string
	// Ingress and Egress are nil if the pod is not isolated in that direction.
	Ingress, Egress *Allowed
}

// Allowed is an isolated pod's allowed traffic in one direction.
type Allowed struct {
	// Policies are the names of the policies that isolate the pod.
	Policies []string
	// Ports holds the allowed ports by the peer's class. A protocol's ranges are sorted and disjoint.
	Ports map[int][]Ports
}

// Ports is an inclusive port range. The zero value means all traffic.
type Ports struct {
	Protocol    corev1.Protocol
	First, Last uint16
}

var everything = Ports{}
