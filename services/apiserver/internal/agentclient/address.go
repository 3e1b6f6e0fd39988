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
