package network

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"golang.zx2c4.com/wireguard/wgctrl/wgtypes"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/network/wireguard"
	"github.com/musterhq/muster/agent/network/wireguard/paths"
	"github.com/musterhq/muster/agent/node"
	"github.com/musterhq/muster/internal/model/nodelink"
	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/sdk"
)

const (
	// keyLifetime is the age at which a key is rotated. A node whose agent is down would not learn the new key, so
	// the rotation waits for such nodes until the key reaches maxKeyLifetime.
	keyLifetime, maxKeyLifetime = 30 * 24 * time.Hour, 60 * 24 * time.Hour
	// publishTimeout bounds the update of the Node, which delays the update of the routes.
	publishTimeout = 5 * time.Second
	// minHeadStart is the shortest time that peers get to apply a new key before this node does.
	minHeadStart = 50 * time.Millisecond
)

// overlay rotates the node's WireGuard key, and publishes the key and the VXLAN port in the Node.
type overlay struct {
	cfg *Config
	// encryption is nil unless the overlay is WireGuard. It is set before Manager.started is closed.
	encryption *encryption
}

func (o *overlay) privateKey() wgtypes.Key { return o.encryption.active.Private() }

// encryption is the state of the overlay wireguard.
type encryption struct {
	// saved is the key on disk. active is the interface's key, which follows once the Node has the saved key.
	saved  atomic.Pointer[wireguard.Key]
	active wireguard.Key
	paths  *paths.Manager
	// verdicts caches the verification of the nodes' keys.
	verdicts map[keyClaim]verdict
	// blocked has the peers with a blocked address that have been logged.
	blocked map[string]bool
}

func loadEncryption(dir, nodeName string) (*encryption, error) {
	key, err := wireguard.LoadKey(dir, nodeName)
	if err != nil {
		return nil, err
	}
	e := &encryption{active: key}
	e.saved.Store(&key)
	return e, nil
}

// overlayState is what a Node says about its overlay.
type overlayState struct {
	nodelink.Link
	proof, overlay string
	rotate         bool
}

func overlayOf(n *corev1.Node) overlayState {
	_, rotate := n.Annotations[wireguard.RotateAnnotation]
	return overlayState{nodelink.Of(n), n.Annotations[wireguard.ProofAnnotation], n.Annotations[wireguard.OverlayAnnotation], rotate}
}

// InitialAnnotations returns the annotations with which the Node must be created, so that no other node takes it
// for an unencrypted one. Call it after WaitStarted.
func (o *overlay) InitialAnnotations() map[string]string {
	if o.encryption == nil {
		return nil
	}
	key := o.encryption.saved.Load()
	return map[string]string{nodelink.KeyAnnotation: key.Public().String(), wireguard.ProofAnnotation: key.Proof()}
}

// needsRotation reports whether a key should be replaced now.
func needsRotation(key wireguard.Key, own overlayState, nodes []*corev1.Node, now time.Time) bool {
	age := now.Sub(key.Created)
	switch {
	case own.Key != key.Public().String(): // The last rotation is incomplete.
		return false
	case own.rotate || age >= maxKeyLifetime:
		return true
	}
	return age >= keyLifetime && !slices.ContainsFunc(nodes, func(n *corev1.Node) bool { return nodelink.Of(n).Key != "" && !node.IsReady(n) })
}

// publish rotates the node's key when that is due, and keeps the Node's annotations current. It writes
// nothing in a cluster that has never used WireGuard.
func (o *overlay) publish(ctx context.Context) error {
	self, ok := o.cfg.Nodes.Get("", o.cfg.NodeName)
	if !ok {
		return nil // The agent registers the Node again.
	}
	e, have, nodes := o.encryption, overlayOf(self), o.cfg.Nodes.List()
	want := overlayState{Link: have.Link}
	want.Key = ""
	var key wireguard.Key
	if e != nil {
		if key = *e.saved.Load(); needsRotation(key, have, nodes, time.Now()) {
			var err error
			if key, err = wireguard.NewKey(networkDir(o.cfg.DataDir), o.cfg.NodeName); err != nil {
				return err
			}
			e.saved.Store(&key)
			o.cfg.Recorder.Event(self, corev1.EventTypeNormal, "WireGuardKeyRotated", "The node's WireGuard public key is now %s", key.Public())
		}
		want.Key, want.proof = key.Public().String(), key.Proof()
	} else if slices.ContainsFunc(nodes, func(n *corev1.Node) bool { return n != self && n.Annotations[nodelink.KeyAnnotation] != "" }) {
		want.overlay = o.cfg.Overlay
	}
	if want != have {
		if err := o.patch(ctx, want); err != nil {
			return err
		}
	}
	if e != nil {
		e.active = key
	}
	return nil
}

func (o *overlay) patch(ctx context.Context, want overlayState) error {
	annotations := map[string]any{wireguard.RotateAnnotation: nil}
	for name, value := range map[string]string{nodelink.KeyAnnotation: want.Key, wireguard.ProofAnnotation: want.proof, wireguard.OverlayAnnotation: want.overlay} {
		if annotations[name] = value; value == "" {
			annotations[name] = nil
		}
	}
	begun := time.Now()
	if err := o.annotate(ctx, annotations); err != nil {
		return fmt.Errorf("publish the node's overlay: %w", err)
	}
	if want.Key == "" {
		return nil
	}
	// The peers learn of the key now too, and two handshakes that cross both fail. So this node acts a round trip later.
	wait.Sleep(ctx, min(max(time.Since(begun), minHeadStart), time.Second))
	return nil
}

// annotate changes the Node's annotations. A nil value deletes one.
func (o *overlay) annotate(ctx context.Context, annotations map[string]any) error {
	ctx, cancel := context.WithTimeout(ctx, publishTimeout)
	defer cancel()
	patch := map[string]any{"metadata": map[string]any{"annotations": annotations}}
	_, err := sdk.MergePatch[*corev1.Node](ctx, o.cfg.Client, "", o.cfg.NodeName, "", patch)
	return err
}
