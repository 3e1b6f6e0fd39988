package agent

import (
	"context"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/node"
	"github.com/musterhq/muster/agent/volume"
	"github.com/musterhq/muster/internal/model/poddata"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/events"
	"github.com/musterhq/muster/sdk/informer"
)

// localNode reads this node's Node, and records its events.
type localNode struct {
	name     string
	client   *sdk.Client
	nodes    *informer.Informer[*corev1.Node]
	recorder *events.Recorder
}

// cached returns this node's Node from the cache, or nil.
func (l localNode) cached() *corev1.Node {
	n, _ := l.nodes.Get("", l.name)
	return n
}

func (l localNode) labels() map[string]string {
	if n := l.cached(); n != nil {
		return n.Labels
	}
	return nil
}

// get returns this node's Node, from the cache if cached is set and the cache has it.
func (l localNode) get(ctx context.Context, cached bool) (*corev1.Node, error) {
	if n, ok := l.nodes.Get("", l.name); ok && cached {
		return n, nil
	}
	return sdk.Get[*corev1.Node](ctx, l.client, "", l.name)
}

// ready reports whether the Node is Ready.
func (l localNode) ready() bool {
	n, ok := l.nodes.Get("", l.name)
	return ok && node.IsReady(n)
}

// recordEvent records an event on this node's Node.
func (l localNode) recordEvent(eventType, reason, message string) {
	if n, ok := l.nodes.Get("", l.name); ok {
		l.recorder.Event(n, eventType, reason, "%s", message)
	}
}

// current returns this node, or nil. It bypasses the cache, which can be from before a restore of the cluster.
func (l localNode) current() *corev1.Node {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	node, err := sdk.Get[*corev1.Node](ctx, l.client, "", l.name)
	if err != nil {
		return nil
	}
	return node
}

// backedUp returns the guard of the host paths that backups include.
func (l localNode) backedUp() volume.BackedUp {
	return volume.BackedUp{Node: l.get, Store: l.expect}
}

// expect implements volume.BackedUp.Store.
func (l localNode) expect(ctx context.Context, n *corev1.Node, all []poddata.Expected) error {
	metadata := map[string]any{
		"resourceVersion": n.ResourceVersion,
		"annotations":     map[string]string{poddata.AnnotationExpected: poddata.EncodeExpected(all)},
	}
	_, err := sdk.MergePatch[*corev1.Node](ctx, l.client, "", l.name, "", map[string]any{"metadata": metadata})
	return err
}
