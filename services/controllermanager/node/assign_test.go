package node_test

import (
	"context"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/internal/testing/randtest"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/controller"
	"github.com/musterhq/muster/sdk/sdktest"
	"github.com/musterhq/muster/services/controllermanager/node"
)

// told keeps the reasons of events.
type told struct{ reasons []string }

// Event implements node.Recorder.
func (r *told) Event(_ sdk.Object, _, reason, _ string, _ ...any) {
	r.reasons = append(r.reasons, reason)
}

// TestOnlyCIDRExhaustionIsReported has a cluster network with room for one node.
func TestOnlyCIDRExhaustionIsReported(t *testing.T) {
	randtest.Bubble(t, func(t *testing.T) {
		cluster := sdktest.New(t)
		client := cluster.Client(t)
		caches := controller.NewCaches(controller.CachesConfig{Client: client})
		var events told
		c := node.New(client, caches, &events, netip.MustParsePrefix("10.244.0.0/25"), 25, nil)
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan error, 1)
		go func() { done <- caches.Run(ctx) }()
		defer func() { cancel(); <-done }()
		for _, name := range []string{"first", "second"} {
			if _, err := sdk.Create(ctx, client, &corev1.Node{Name: name}); err != nil {
				t.Fatal(err)
			}
		}
		synctest.Wait()
		cluster.Fail(func(method string, _ any) error {
			if strings.HasSuffix(method, "/Transact") {
				return status.Error(codes.PermissionDenied, "not now")
			}
			return nil
		})
		_, err := c.Reconcile(ctx, controller.Request{Name: "first"})
		if (status.Code(err) != codes.PermissionDenied && !apierrors.IsForbidden(err)) || len(events.reasons) != 0 {
			t.Errorf("refused: %v, told %v", err, events.reasons)
		}
		cluster.Fail(nil)
		if _, err := c.Reconcile(ctx, controller.Request{Name: "first"}); err != nil {
			t.Errorf("the next round: %v", err)
		}
		if first, err := sdk.Get[*corev1.Node](ctx, client, "", "first"); err != nil || first.Spec.PodCIDR != "10.244.0.0/25" {
			t.Errorf("the first has %q, %v", first.Spec.PodCIDR, err)
		}
		synctest.Wait() // the cache has the first one's network
		result, err := c.Reconcile(ctx, controller.Request{Name: "second"})
		if err != nil || !slices.Equal(events.reasons, []string{"CIDRNotAvailable"}) {
			t.Errorf("no network left: %v, told %v", err, events.reasons)
		}
		for round := 1; result.RequeueAfter == 0 && err == nil && round < 3; round++ {
			synctest.Wait()
			result, err = c.Reconcile(ctx, controller.Request{Name: "second"})
		}
		if err != nil || result.RequeueAfter == 0 {
			t.Errorf("it is never asked again: %+v, %v", result, err)
		}
		// Each pod that comes there has the node looked at.
		for range 3 {
			synctest.Wait() // the cache has what the last round wrote
			if _, err := c.Reconcile(ctx, controller.Request{Name: "second"}); err != nil {
				t.Error(err)
			}
		}
		if len(events.reasons) != 1 {
			t.Errorf("told at once again: %v", events.reasons)
		}
		time.Sleep(result.RequeueAfter)
		if _, err := c.Reconcile(ctx, controller.Request{Name: "second"}); err != nil || len(events.reasons) != 2 {
			t.Errorf("after %s: %v, told %v", result.RequeueAfter, err, events.reasons)
		}
		second, err := sdk.Get[*corev1.Node](ctx, client, "", "second")
		if err != nil || len(second.Spec.Taints) == 0 {
			t.Errorf("a node that is not ready, without a network: taints %v, %v", second.Spec.Taints, err)
		}
		if err := sdk.Delete[*corev1.Node](ctx, client, "", "first", sdk.DeleteOptions{}); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		if _, err := c.Reconcile(ctx, controller.Request{Name: "first"}); err != nil {
			t.Error(err)
		}
		if second, err := sdk.Get[*corev1.Node](ctx, client, "", "second"); err != nil || second.Spec.PodCIDR == "" {
			t.Errorf("the deleted node's pod CIDR was not reassigned: %v", err)
		}
	})
}

// Nodes get a network of each family, also those that had one of the first when the cluster
// got the second.
func TestDualStackPodCIDRs(t *testing.T) {
	randtest.Bubble(t, func(t *testing.T) {
		client := sdktest.New(t).Client(t)
		caches := controller.NewCaches(controller.CachesConfig{Client: client})
		second := func(first netip.Prefix) netip.Prefix {
			if first.Addr().As4()[0] != 10 {
				return netip.Prefix{}
			}
			return netip.MustParsePrefix("fd00::/64")
		}
		c := node.New(client, caches, &told{}, netip.MustParsePrefix("10.244.0.0/16"), 24, second)
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan error, 1)
		go func() { done <- caches.Run(ctx) }()
		defer func() { cancel(); <-done }()
		for name, spec := range map[string]corev1.NodeSpec{
			"new": {}, "old": {PodCIDR: "10.244.7.0/24", PodCIDRs: []string{"10.244.7.0/24"}}, "foreign": {PodCIDR: "192.0.2.0/24", PodCIDRs: []string{"192.0.2.0/24"}},
		} {
			if _, err := sdk.Create(ctx, client, &corev1.Node{Name: name, Spec: spec}); err != nil {
				t.Fatal(err)
			}
		}
		synctest.Wait()
		for name, want := range map[string][]string{"new": {"10.244.0.0/24", "fd00::/64"}, "old": {"10.244.7.0/24", "fd00::/64"}, "foreign": {"192.0.2.0/24"}} {
			if _, err := c.Reconcile(ctx, controller.Request{Name: name}); err != nil {
				t.Errorf("%s: %v", name, err)
			}
			if got, err := sdk.Get[*corev1.Node](ctx, client, "", name); err != nil || !slices.Equal(got.Spec.PodCIDRs, want) {
				t.Errorf("%s has %v, %v; want %v", name, got.Spec.PodCIDRs, err, want)
			}
		}
	})
}

func TestOneListServesABatchWhileTheCacheLags(t *testing.T) {
	randtest.Bubble(t, func(t *testing.T) {
		cluster := sdktest.New(t)
		client, names, lists := cluster.Client(t), []string{"a", "b", "c"}, 0
		caches := controller.NewCaches(controller.CachesConfig{Client: client})
		c := node.New(client, caches, &told{}, netip.MustParsePrefix("10.244.0.0/16"), 24, nil)
		var nodes []*corev1.Node
		for _, name := range names {
			n, err := sdk.Create(t.Context(), client, &corev1.Node{Name: name})
			if err != nil {
				t.Fatal(err)
			}
			nodes = append(nodes, n)
		}
		controller.Cache[*corev1.Node](caches).Preload(nodes)
		cluster.Fail(func(method string, _ any) error {
			if strings.HasSuffix(method, "/List") {
				lists++
			}
			return nil
		})
		for _, name := range names {
			if _, err := c.Reconcile(t.Context(), controller.Request{Name: name}); err != nil || lists != 1 {
				t.Errorf("node %s: %d lists, error %v", name, lists, err)
			}
		}
	})
}
