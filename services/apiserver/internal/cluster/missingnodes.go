package cluster

import (
	"net"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/nodelink"
	"github.com/musterhq/muster/internal/process/jitter"
	"github.com/musterhq/muster/internal/version"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// maxMissing bounds the Nodes that one round of hellos decodes. Tunnelled and external nodes never gossip.
const maxMissing = 16

// nodeGossipPorts are those of `muster agent`, and of `muster start`, whose server may have been removed.
var nodeGossipPorts = []string{"7946", "7947"}

// missingNodes returns the gossip addresses of some nodes that are not alive, and may not know this server's address.
func missingNodes(view state.View, alive func(node string) bool) (addresses []string) {
	var missing []*state.Entry
	for entry := range view.List("nodes", "") {
		if !alive(entry.Key.Name) {
			missing = append(missing, entry)
		}
	}
	jitter.Shuffle(missing)
	for _, entry := range missing[:min(len(missing), maxMissing)] {
		var node corev1.Node
		if node.Unmarshal(entry.Value()) != nil || nodelink.Tunnelled(&node) || !version.IsMuster(node.Status.NodeInfo.KubeletVersion) {
			continue
		}
		host, _, err := net.SplitHostPort(nodelink.DirectAgentAddress(&node))
		if err != nil || net.ParseIP(host) == nil {
			continue
		}
		for _, port := range nodeGossipPorts {
			addresses = append(addresses, net.JoinHostPort(host, port))
		}
	}
	return addresses
}
