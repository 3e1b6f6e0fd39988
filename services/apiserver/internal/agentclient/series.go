package agentclient

import (
	"google.golang.org/grpc"
	corev1 "k8s.io/api/core/v1"
)

// SeriesConnection returns a new connection to a node's agent, for queries of its metrics history.
func (c *Client) SeriesConnection(node *corev1.Node) (*grpc.ClientConn, error) {
	address, err := Address(node)
	if err != nil {
		return nil, err
	}
	return c.connect(node.Name, address)
}
