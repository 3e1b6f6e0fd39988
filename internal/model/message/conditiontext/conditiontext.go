// Package conditiontext reads state that the conditions of pods and nodes hold only in their messages. Members of
// two versions write and read these messages during an upgrade, so their wording cannot change.
package conditiontext

import "strings"

// Unhealthy returns the message of a pod's Healthy condition for a container whose health check fails.
func Unhealthy(container, output string) string {
	return "container " + container + ": " + output
}

// ParseUnhealthy returns the health check's output if the message is about the container.
func ParseUnhealthy(message, container string) (output string, ok bool) {
	return strings.CutPrefix(message, Unhealthy(container, ""))
}

// ParseRejectedBinding returns the API server's reason if the message of a PodScheduled condition reports a
// rejected binding.
func ParseRejectedBinding(message string) (reason string, ok bool) {
	_, reason, ok = strings.Cut(message, "binding the pod and its ResourceClaims failed: ")
	return reason, ok
}

// NeverReached is the message of the Ready condition of a node that has not responded since it registered.
const NeverReached = "The node has registered, but the servers cannot connect to its agent. Open TCP port 10250 on the node. " +
	"If it is behind NAT, set --overlay wireguard on all nodes, and --tunnel always on this node if that is not enough."

// IsNeverReached reports whether the message of a Ready condition is NeverReached.
func IsNeverReached(message string) bool {
	return message == NeverReached
}
