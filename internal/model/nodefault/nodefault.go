// Package nodefault defines the Node conditions in which an agent reports the faults of its machine. A Node has
// such a condition only while the fault lasts.
package nodefault

import (
	corev1 "k8s.io/api/core/v1"
)

// The types of the conditions.
const (
	// AgentFailed has the error with which the agent last stopped.
	AgentFailed corev1.NodeConditionType = "AgentFailed"
	// DiskFailed means that a disk of the node is read-only, returns errors or hangs. The node gets no new pods.
	DiskFailed corev1.NodeConditionType = "DiskFailed"
	// DiskLow means that a disk is close to an eviction threshold for its space or its inodes.
	DiskLow corev1.NodeConditionType = "DiskLow"
	// HostProblem means that the kernel or containerd lacks something that ordinary pods need.
	HostProblem corev1.NodeConditionType = "HostProblem"
	// PodNetworkProblem means that a test pod's packets are lost.
	PodNetworkProblem corev1.NodeConditionType = "PodNetworkProblem"
	// PodNetworkUnencrypted means that the cluster's overlay is WireGuard, but the node sends some pod traffic without it.
	PodNetworkUnencrypted corev1.NodeConditionType = "PodNetworkUnencrypted"
)

// The reasons of PodNetworkUnencrypted.
const (
	WireGuardBlocked     = "WireGuardBlocked"
	WireGuardUnavailable = "WireGuardUnavailable"
	PeerWithoutKey       = "PeerWithoutKey"
)

// The reasons of PodNetworkProblem. For the first two, see IsLocal.
const (
	ForwardingBlocked      = "ForwardingBlocked"
	DNSBlocked             = "DNSBlocked"
	SecondaryFamilyBlocked = "SecondaryFamilyBlocked"
	ServiceUnreachable     = "ServiceUnreachable"
	PeerUnreachable        = "PeerUnreachable"
)

// Fault is the reason and the message of a condition. The zero value means that there is no fault.
type Fault struct{ Reason, Message string }

// IsLocal reports whether the fault breaks every ordinary pod's network, and was found without a packet leaving
// the machine. No other machine can have caused it.
func (f Fault) IsLocal() bool { return f.Reason == ForwardingBlocked || f.Reason == DNSBlocked }

// Of returns the fault in a condition of a Node, which may be nil.
func Of(node *corev1.Node, kind corev1.NodeConditionType) Fault {
	if node == nil {
		return Fault{}
	}
	for _, c := range node.Status.Conditions {
		if c.Type == kind && c.Status == corev1.ConditionTrue {
			return Fault{c.Reason, c.Message}
		}
	}
	return Fault{}
}
