package rpc

import (
	"sync"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/nodelink"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
	"github.com/musterhq/muster/services/apiserver/internal/wire"
)

const (
	nodeType = "k8s.io.api.core.v1.Node"
	// sparePeers is how many outdated Nodes a peerCache keeps in addition to one for each current Node.
	sparePeers = 64
)

// peerCache holds the trimmed Nodes that agents watch, so that each is encoded once for all agents.
type peerCache struct {
	nodes func() int

	mu      sync.RWMutex
	trimmed map[*state.Entry][]byte
}

// of returns the projection for the agent of a node, which sees all fields of its own Node.
func (c *peerCache) of(node string, omitManagedFields bool) objects.Projection {
	return func(e *state.Entry) []byte {
		if e.Key.Name == node {
			if omitManagedFields {
				return wire.DropManagedFields(e.AppendValue(nil))
			}
			return e.Value()
		}
		c.mu.RLock()
		value, ok := c.trimmed[e]
		c.mu.RUnlock()
		if !ok {
			value = trimPeer(e.Value())
			c.add(e, value)
		}
		return value
	}
}

func (c *peerCache) add(e *state.Entry, value []byte) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.trimmed == nil || len(c.trimmed) >= 2*c.nodes()+sparePeers {
		c.trimmed = map[*state.Entry][]byte{}
	}
	c.trimmed[e] = value
}

// trimPeer returns a malformed Node unchanged, and the client reports it.
func trimPeer(stored []byte) []byte {
	var node corev1.Node
	if node.Unmarshal(stored) != nil {
		return stored
	}
	nodelink.TrimPeer(&node)
	trimmed, err := node.Marshal()
	if err != nil {
		return stored
	}
	return trimmed
}
