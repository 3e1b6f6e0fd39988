package network

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"golang.zx2c4.com/wireguard/wgctrl/wgtypes"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/network/switchover"
	"github.com/musterhq/muster/agent/network/wireguard"
	"github.com/musterhq/muster/agent/network/wireguard/paths"
	"github.com/musterhq/muster/agent/node"
	"github.com/musterhq/muster/internal/model/nodefault"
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
	encryption  *encryption
	unencrypted atomic.Pointer[nodefault.Fault]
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
	// started is when this process loaded the key.
	started time.Time
	// verifier is nil until the peers are known. It calls changed.
	verifier *switchover.Verifier
	changed  func()
	// settled is true if the node sends to all peers through WireGuard.
	settled bool
}

func loadEncryption(dir, nodeName string) (*encryption, error) {
	key, err := wireguard.LoadKey(dir, nodeName)
	if err != nil {
		return nil, err
	}
	e := &encryption{active: key, started: time.Now()}
	e.saved.Store(&key)
	return e, nil
}

// overlayState is what a Node says about its overlay.
type overlayState struct {
	nodelink.Link
	proof, overlay              string
	rotate, switching, demanded bool
	// addresses lists the addresses of the machine's other interfaces.
	addresses string
}

func overlayOf(n *corev1.Node) overlayState {
	_, rotate := n.Annotations[wireguard.RotateAnnotation]
	return overlayState{
		Link: nodelink.Of(n), proof: n.Annotations[wireguard.ProofAnnotation], overlay: n.Annotations[wireguard.OverlayAnnotation],
		rotate: rotate, switching: n.Annotations[nodelink.SwitchingAnnotation] != "", addresses: n.Annotations[addressesAnnotation],
		demanded: n.Annotations[wireguard.DemandedAnnotation] != "",
	}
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

// publish rotates the node's key when that is due, and keeps the Node's annotations current.
func (o *overlay) publish(ctx context.Context, self *corev1.Node, nodes []*corev1.Node) error {
	e, have := o.encryption, overlayOf(self)
	want := overlayState{Link: have.Link, overlay: o.cfg.Overlay, addresses: o.cfg.otherAddresses(self)}
	want.Key = ""
	var key wireguard.Key
	if e != nil {
		var err error
		if key, err = o.currentKey(self, nodes); err != nil {
			return err
		}
		want.Key, want.proof = key.Public().String(), key.Proof()
		want.overlay = o.fallback(self, nodes)
		want.switching = want.overlay != "" && !e.settled
		want.demanded = want.overlay != "" && o.demandsWireGuard()
	}
	if want != have {
		if err := o.patch(ctx, want, have); err != nil {
			return err
		}
	}
	if e != nil {
		e.active = key
	}
	return nil
}

// currentKey returns the saved key, after replacing it if a rotation is due.
func (o *overlay) currentKey(self *corev1.Node, nodes []*corev1.Node) (wireguard.Key, error) {
	if key := *o.encryption.saved.Load(); !needsRotation(key, overlayOf(self), nodes, time.Now()) {
		return key, nil
	}
	key, err := wireguard.NewKey(networkDir(o.cfg.DataDir), o.cfg.NodeName)
	if err != nil {
		return key, err
	}
	o.encryption.saved.Store(&key)
	o.cfg.Recorder.Event(self, corev1.EventTypeNormal, "WireGuardKeyRotated", "The node's WireGuard public key is now %s", key.Public())
	return key, nil
}

func (o *overlay) patch(ctx context.Context, want, have overlayState) error {
	annotations := map[string]any{
		nodelink.KeyAnnotation: want.Key, wireguard.ProofAnnotation: want.proof, wireguard.OverlayAnnotation: want.overlay,
		addressesAnnotation: want.addresses, wireguard.RotateAnnotation: "", nodelink.SwitchingAnnotation: "", wireguard.DemandedAnnotation: "",
	}
	if want.switching {
		annotations[nodelink.SwitchingAnnotation] = "true"
	}
	if want.demanded {
		annotations[wireguard.DemandedAnnotation] = "true"
	}
	for name, value := range annotations {
		if value == "" {
			annotations[name] = nil
		}
	}
	begun := time.Now()
	if err := o.annotate(ctx, annotations); err != nil {
		return fmt.Errorf("publish the node's overlay: %w", err)
	}
	if want.Key == "" || want.Key == have.Key {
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
