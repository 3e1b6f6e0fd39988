package agentclient

import (
	"fmt"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/nodelink"
)

// Address returns the host:port of a node's agent, or Kubernetes' error.
func Address(n *corev1.Node) (string, error) {
	if address := nodelink.AgentAddress(n); address != "" {
		return address, nil
	}
	return "", fmt.Errorf("no preferred addresses found; known addresses: %v", n.Status.Addresses)
}

// Unreachable reports whether the node controller has lost contact with a node, with the message of its condition.
func Unreachable(n *corev1.Node) (message string, unreachable bool) {
	for _, c := range n.Status.Conditions {
		if c.Type == corev1.NodeReady && c.Status == corev1.ConditionUnknown {
			return c.Message, true
		}
	}
	return "", false
}
