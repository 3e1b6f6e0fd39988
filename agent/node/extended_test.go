package node_test

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/musterhq/muster/agent/node"
	"github.com/musterhq/muster/sdk"
)

func TestExtendedResources(t *testing.T) {
	inBubble(t, func(r *rig) {
		r.register()
		patch := func(list, name string, amount any) {
			if _, err := sdk.MergePatch[*corev1.Node](r.Context(), r.client, "", "n1", "status", map[string]any{"status": map[string]any{list: map[string]any{name: amount}}}); err != nil {
				r.Fatal(err)
			}
		}
		patch("capacity", "a.io/limited", "4")
		patch("allocatable", "a.io/limited", "2")
		var capacity, allocatable corev1.ResourceList
		changed := make(chan struct{})
		ctx, cancel := context.WithCancel(r.Context())
		defer cancel()
		extended := node.ExtendedResources{
			Client: r.client, Node: r.node, Changed: changed, Logger: r.config.Logger,
			Plugins: func() (_, _ corev1.ResourceList) { return capacity, allocatable },
		}
		go func() { _ = extended.Run(ctx) }()
		want := func(name corev1.ResourceName, want string) {
			r.Helper()
			for range 2 { // The Node's update is a change too.
				changed <- struct{}{}
				synctest.Wait()
			}
			s := r.node().Status
			all, usable := s.Capacity[name], s.Allocatable[name]
			_, listed := s.Allocatable[name]
			if got := fmt.Sprintf("%s/%s %t", &all, &usable, listed); got != want {
				r.Errorf("%s = %s, want %s", name, got, want)
			}
		}
		patch("capacity", "a.io/dongle", "3")
		want("a.io/dongle", "3/3 true")
		capacity, allocatable = corev1.ResourceList{"a.io/gpu": resource.MustParse("2")}, corev1.ResourceList{"a.io/gpu": resource.MustParse("1")}
		want("a.io/gpu", "2/1 true")
		capacity, allocatable = nil, nil
		want("a.io/gpu", "0/0 true")
		patch("capacity", "a.io/gpu", "7")
		want("a.io/gpu", "7/7 true")
		want("a.io/dongle", "3/3 true")
		patch("capacity", "a.io/dongle", nil)
		want("a.io/dongle", "0/0 false")
		writes := r.cluster.Calls("Patch")
		want("a.io/limited", "4/2 true")
		if writes == 0 || r.cluster.Calls("Patch") != writes {
			r.Errorf("%d patches after %d, want no more", r.cluster.Calls("Patch"), writes)
		}
	})
}
