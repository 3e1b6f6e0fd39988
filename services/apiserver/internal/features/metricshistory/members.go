package metricshistory

import (
	"context"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/nodelink"
	"github.com/musterhq/muster/internal/model/nodestate"
	"github.com/musterhq/muster/internal/transport/leanrpc"
	"github.com/musterhq/muster/services/apiserver/internal/features/metricshistory/fanout"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// members implements fanout.Members on the local state, so that queries work without a quorum.
type members struct{ *History }

// Servers implements fanout.Members.
func (m members) Servers() []fanout.Member { return m.config.Servers() }

// Nodes implements fanout.Members.
func (m members) Nodes() []string {
	var names []string
	for e := range m.view().List("nodes", "") {
		names = append(names, e.Key.Name)
	}
	return names
}

// Node implements fanout.Members.
func (m members) Node(name string) (fanout.Member, bool) {
	e, ok := m.view().Get(state.Key{Resource: "nodes", Name: name})
	node := new(corev1.Node)
	if !ok || node.Unmarshal(e.Value()) != nil {
		return fanout.Member{}, false
	}
	node.ManagedFields, node.Status.Images = nil, nil // A query can hold thousands of nodes.
	return fanout.Member{
		Name: name, Node: true, Tunnelled: nodelink.Tunnelled(node),
		Connect: func(ctx context.Context) (leanrpc.ClientConn, error) { return m.config.ConnectNode(ctx, node) },
		Down:    nodestate.Unreachable(node),
	}, true
}

// Unrecorded implements fanout.Members. It decodes no pods.
func (m members) Unrecorded(selected func(namespace string) bool) []string {
	recorded, view := m.recorded.Load(), m.view()
	var nodes []string
	for namespace := range view.List("namespaces", "") {
		if !selected(namespace.Key.Name) {
			continue
		}
		for pod := range view.List("pods", namespace.Key.Name) {
			if pod.ModRevision <= recorded {
				continue
			}
			for _, index := range pod.Index() {
				if node, ok := strings.CutPrefix(index, "spec.nodeName="); ok && node != "" {
					nodes = append(nodes, node)
				}
			}
		}
	}
	return nodes
}
