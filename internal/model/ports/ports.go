// Package ports lists a node's reserved ports, which Services must not take over, and the host ports of pods.
package ports

import (
	"cmp"

	corev1 "k8s.io/api/core/v1"
)

// The default node port range.
const (
	NodePortFirst = 30000
	NodePortLast  = 32767
)

// owners of the ports that Muster or the machine's administrator needs, by protocol. The dashboard's port is
// configurable, and admission reserves it.
var owners = map[corev1.Protocol]map[int32]string{
	corev1.ProtocolTCP: {
		22:    "SSH",
		6440:  "the Kubernetes API on the machine itself",
		6442:  "the API server",
		6443:  "the API server",
		6444:  "the API server",
		6445:  "the scheduler",
		6446:  "the controller manager",
		7946:  "gossip",
		7947:  "gossip",
		10250: "the agent",
		10256: "the agent",
	},
	corev1.ProtocolUDP: {
		6447: "the relay of WireGuard packets",
		6448: "WireGuard",
		6449: "the network between pods",
		7946: "gossip",
		7947: "gossip",
		8472: "the network between pods",
	},
}

// Owner returns what a node's port is reserved for, or "" if Services may use it.
func Owner(protocol corev1.Protocol, port int32) string {
	protocol = cmp.Or(protocol, corev1.ProtocolTCP)
	return owners[protocol][port]
}
