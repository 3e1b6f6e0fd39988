package apiserver

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/services/apiserver/internal/agentclient"
	"github.com/musterhq/muster/services/apiserver/internal/features/custommetrics"
)

// newCustomMetrics returns the built-in custom and external metrics APIs, or nil if they are disabled.
func (s *Server) newCustomMetrics() *custommetrics.Service {
	if !s.config.CustomMetrics {
		return nil
	}
	client := s.agents
	return custommetrics.New(s.objects, scrapeAgents{client, nodeAgents{s.objects, client}})
}

// scrapeAgents implements custommetrics.Agents.
type scrapeAgents struct {
	*agentclient.Client
	nodes nodeAgents
}

// ReachableAddress implements custommetrics.Agents.
func (a scrapeAgents) ReachableAddress(ctx context.Context, node string) (string, error) {
	found, err := a.nodes.node(ctx, node)
	if err != nil {
		return "", err
	}
	for _, c := range found.Status.Conditions {
		if c.Type == corev1.NodeReady && c.Status == corev1.ConditionUnknown {
			return "", fmt.Errorf("node %s is not responding", node)
		}
	}
	return addressOf(found)
}
