package cluster_test

import (
	"context"
	"log/slog"
	"net/netip"
	"strings"
	"testing"

	"github.com/musterhq/muster/internal/membership/join"
	"github.com/musterhq/muster/internal/model/clusternetwork"
	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/internal/testing/randtest"
	"github.com/musterhq/muster/services/apiserver/internal/cluster"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

func chosen(t *testing.T) clusternetwork.Plan {
	t.Helper()
	p, err := clusternetwork.Choice{PodCIDR: "172.20.0.0/16", NodeMaskSize: 26, ServiceCIDR: "172.21.0.0/16", Domain: "k8s.example"}.Plan()
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// serving runs a server on a state until it has settled, or returns why it ended.
func serving(t *testing.T, r *oneMember, plan clusternetwork.Plan, founder bool) error {
	t.Helper()
	ca, err := pki.NewCA("test")
	if err != nil {
		t.Fatal(err)
	}
	s, err := cluster.New(cluster.Config{
		Name: "s1", ClusterID: "c", Authority: ca, Replica: r, Members: r.members, Networking: plan, Founder: founder, Logger: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	ended := make(chan error, 1)
	go func() { ended <- s.Run(ctx) }()
	select {
	case <-s.Settled():
		cancel()
		return <-ended
	case err := <-ended:
		return err
	}
}

// What the founder chose is in the state, and servers that were set up otherwise end.
func TestNetworkingIsTheClusters(t *testing.T) {
	randtest.Bubble(t, func(t *testing.T) {
		r, plan := &oneMember{store: state.New(), voters: map[string]string{}}, chosen(t)
		if err := serving(t, r, plan, true); err != nil {
			t.Fatal(err)
		}
		if got, err := cluster.NetworkingOf(r.store.View()); err != nil || got != plan {
			t.Errorf("the state has %+v, %v", got, err)
		}
		if err := serving(t, r, plan, false); err != nil {
			t.Errorf("a further server: %v", err)
		}
		if err := serving(t, r, clusternetwork.Plan{}, false); err == nil || !strings.Contains(err.Error(), "configured with pod CIDR 10.244.0.0/16") || !strings.Contains(err.Error(), "has 172.20.0.0/16") {
			t.Errorf("a server with the default: %v", err)
		}
	})
}

// A server that is started with a second range adds the family to its cluster. The others go
// on, and are told.
func TestConversionToDualStack(t *testing.T) {
	randtest.Bubble(t, func(t *testing.T) {
		r := &oneMember{store: state.New(), voters: map[string]string{}}
		first := chosen(t)
		if err := serving(t, r, first, true); err != nil {
			t.Fatal(err)
		}
		both, err := clusternetwork.Choice{PodCIDR: "172.20.0.0/16,fd00::/54", ServiceCIDR: "172.21.0.0/16,fd01::/112"}.Extend(first)
		if err != nil {
			t.Fatal(err)
		}
		for _, plan := range []clusternetwork.Plan{both, first, both} {
			if err := serving(t, r, plan, false); err != nil {
				t.Errorf("a server with %+v: %v", plan, err)
			}
			if got, err := cluster.NetworkingOf(r.store.View()); err != nil || got != both {
				t.Errorf("the state has %+v, %v", got, err)
			}
		}
		other := both
		other.Second.ServiceCIDR = netip.MustParsePrefix("fd02::/112")
		if err := serving(t, r, other, false); err == nil || !strings.Contains(err.Error(), "has 172.20.0.0/16,fd00::/54") {
			t.Errorf("a server with other ranges of the second family: %v", err)
		}
	})
}

// Versions that know no choice read and write the same state as before.
func TestDefaultNetworkingIsNotWritten(t *testing.T) {
	randtest.Bubble(t, func(t *testing.T) {
		r := &oneMember{store: state.New(), voters: map[string]string{}}
		if err := serving(t, r, clusternetwork.Default(), true); err != nil {
			t.Fatal(err)
		}
		for range r.store.View().List("_networking", "") {
			t.Error("it is written")
		}
		if got, err := cluster.NetworkingOf(r.store.View()); err != nil || got != clusternetwork.Default() {
			t.Errorf("the state has %+v, %v", got, err)
		}
	})
}

func TestJoinReturnsNetworking(t *testing.T) {
	f := start(t, func(c *cluster.Config) { c.Networking, c.Founder = chosen(t), true })
	request := join.Request{Token: f.token(t), Role: node, Name: "n1"}
	granted, err := join.Join(t.Context(), request)
	if err != nil || granted.Membership.Networking != chosen(t) {
		t.Fatalf("a node is told %+v, %v", granted, err)
	}
	f = start(t)
	request.Token = f.token(t)
	if granted, err := join.Join(t.Context(), request); err != nil || granted.Membership.Networking != clusternetwork.Default() {
		t.Errorf("in a default cluster: %+v, %v", granted, err)
	}
}
