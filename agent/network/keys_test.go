package network

import (
	"context"
	"log/slog"
	"maps"
	"sync"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/network/wireguard"
	"github.com/musterhq/muster/internal/model/clusternetwork"
	"github.com/musterhq/muster/internal/testing/poll"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/events"
	"github.com/musterhq/muster/sdk/informer"
	"github.com/musterhq/muster/sdk/sdktest"
)

func TestPublishOverlay(t *testing.T) {
	client, logger := sdktest.New(t).Client(t), slog.New(slog.DiscardHandler)
	nodes := informer.New[*corev1.Node](client, informer.Options{})
	var running sync.WaitGroup
	running.Go(func() { _ = nodes.Run(t.Context()) })
	t.Cleanup(running.Wait)
	// current waits until the informer has the stored Node.
	current := func(name string) *corev1.Node {
		stored, err := sdk.Get[*corev1.Node](t.Context(), client, "", name)
		if err != nil {
			t.Fatal(err)
		}
		poll.True(t, "the Node is cached", func() bool {
			cached, ok := nodes.Get("", name)
			return ok && cached.ResourceVersion == stored.ResourceVersion
		})
		return stored
	}
	register := func(name string) *overlay {
		if _, err := sdk.Create(t.Context(), client, &corev1.Node{Name: name}); err != nil {
			t.Fatal(err)
		}
		return &overlay{cfg: &Config{NodeName: name, DataDir: t.TempDir(), Overlay: clusternetwork.OverlayRoutes, Client: client, Nodes: nodes, Logger: logger,
			Recorder: events.New(events.Config{Client: client, Logger: logger})}}
	}
	publish := func(o *overlay) *corev1.Node {
		if err := o.publish(t.Context(), current(o.cfg.NodeName), nodes.List()); err != nil {
			t.Fatal(err)
		}
		return current(o.cfg.NodeName)
	}
	a, b := register("a"), register("b")
	if before := publish(b); publish(b).ResourceVersion != before.ResourceVersion {
		t.Error("an unchanged Node was written")
	}

	a.encryption, _ = loadEncryption(networkDir(a.cfg.DataDir), "a")
	first := overlayOf(publish(a))
	if _, err := wireguard.Verify("a", first.Key, first.proof); err != nil {
		t.Error(err)
	}
	if got := overlayOf(publish(b)).overlay; got != clusternetwork.OverlayRoutes {
		t.Errorf("the node without WireGuard published the overlay %q", got)
	}

	request := map[string]any{"metadata": map[string]any{"annotations": map[string]string{wireguard.RotateAnnotation: "now"}}}
	if _, err := sdk.MergePatch[*corev1.Node](t.Context(), client, "", "a", "", request); err != nil {
		t.Fatal(err)
	}
	unreachable, cancel := context.WithCancel(t.Context())
	cancel()
	if err := a.publish(unreachable, current("a"), nodes.List()); err == nil || a.encryption.active.Public().String() != first.Key {
		t.Errorf("a key that was not published is in use (%v)", err)
	}
	second := overlayOf(publish(a))
	onDisk, _ := wireguard.LoadKey(networkDir(a.cfg.DataDir), "a")
	if second.Key == first.Key || second.rotate || second.Key != a.encryption.active.Public().String() || second.Key != onDisk.Public().String() {
		t.Errorf("after the rotation of %s: %+v", first.Key, second)
	}

	a.encryption = nil
	left := maps.Clone(publish(a).Annotations)
	delete(left, addressesAnnotation) // These are the addresses of the machine that runs the test.
	if len(left) != 1 || left[wireguard.OverlayAnnotation] != clusternetwork.OverlayRoutes {
		t.Errorf("the node keeps %v after the switch back", left)
	}
}
