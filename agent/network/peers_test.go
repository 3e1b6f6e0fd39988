package network

import (
	"context"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/agent/network/podnetwork"
	"github.com/musterhq/muster/internal/model/clusternetwork"
	"github.com/musterhq/muster/internal/testing/randtest"
	"github.com/musterhq/muster/internal/version"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/informer"
	"github.com/musterhq/muster/sdk/sdktest"
)

// member is a node with an address and a pod network, either of which may be empty.
func member(name, address, cidr string) *corev1.Node {
	n := &corev1.Node{Name: name, Spec: corev1.NodeSpec{PodCIDR: cidr}}
	if address != "" {
		n.Status.Addresses = []corev1.NodeAddress{
			{Type: corev1.NodeHostName, Address: name}, {Type: corev1.NodeInternalIP, Address: address}, {Type: corev1.NodeInternalIP, Address: "198.51.100.1"},
		}
	}
	return n
}

func TestPeerOf(t *testing.T) {
	whole := podnetwork.Peer{Node: "n2", NodeIP: netip.MustParseAddr("192.0.2.2"), PodCIDR: netip.MustParsePrefix("10.244.2.0/24")}
	for _, tc := range []struct {
		node *corev1.Node
		want podnetwork.Peer
	}{
		{member("n2", "192.0.2.2", "10.244.2.0/24"), whole},
		{member("n2", "192.0.2.2", ""), podnetwork.Peer{Node: "n2", NodeIP: whole.NodeIP}},
		{member("n2", "", "10.244.2.0/24"), podnetwork.Peer{Node: "n2", PodCIDR: whole.PodCIDR}},
		{member("n2", "n2.example", "10.244.2.0"), podnetwork.Peer{Node: "n2", NodeIP: netip.MustParseAddr("198.51.100.1")}},
	} {
		if got := peerOf(tc.node); got != tc.want {
			t.Errorf("%v, want %v", got, tc.want)
		}
	}
}

func TestUnclaimedPodCIDR(t *testing.T) {
	randtest.Bubble(t, func(t *testing.T) {
		client := sdktest.New(t).Client(t)
		m := &Manager{cfg: &Config{NodeName: "n1", Logger: slog.New(slog.DiscardHandler), Nodes: informer.New[*corev1.Node](client, informer.Options{})}}
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan error, 1)
		go func() { done <- m.cfg.Nodes.Run(ctx) }()
		defer func() { cancel(); <-done }()
		for _, n := range []*corev1.Node{member("n1", "", "10.244.1.0/24"), member("n2", "", "10.244.2.0/24")} {
			if _, err := sdk.Create(ctx, client, n); err != nil {
				t.Fatal(err)
			}
		}
		synctest.Wait()
		for cidr, want := range map[string]string{"10.244.1.0/24": "10.244.1.0/24", "10.244.2.0/24": "", "": ""} {
			if got := m.UnclaimedPodCIDR(cidr); got != want {
				t.Errorf("%q: %q, want %q", cidr, got, want)
			}
		}
		if got, err := m.awaitPodCIDR(ctx); err != nil || got.String() != "10.244.1.0/24" {
			t.Errorf("pod CIDR %s, %v", got, err)
		}
	})
}

func TestReadyPeers(t *testing.T) {
	var nodes []*corev1.Node
	for _, name := range []string{"e", "a", "down", "c", "d", "b"} {
		n := member(name, "192.0.2.1", "10.244.1.0/24")
		n.Status.NodeInfo.KubeletVersion = version.Kubernetes(version.Version)
		if name != "down" {
			n.Status.Conditions = []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionTrue}}
		}
		nodes = append(nodes, n)
	}
	got := ""
	for _, p := range ReadyPeers(nodes, "c", 3) {
		got += p.Node
	}
	if got != "dea" {
		t.Errorf("the peers of c are %q, want d, e and a", got)
	}
}

func TestANewerNodeCannotTakeAPodCIDR(t *testing.T) {
	var nodes []*corev1.Node
	for i, cidr := range []string{"10.42.0.0/24", "10.42.1.0/24", "10.42.1.0/24", "10.42.1.128/25", "10.42.0.0/16", "10.42.0.0/25", "10.42.2.0/24"} {
		n := member(fmt.Sprint("n", 9-i), fmt.Sprint("192.0.2.", i+1), cidr)
		n.CreationTimestamp = metav1.Unix(int64(i+1), 0)
		nodes = slices.Insert(nodes, 0, n)
	}
	peers := plainPeers(nodes, "n9", netip.MustParsePrefix("10.42.0.0/24"), clusternetwork.Plan{}, clusternetwork.OverlayVXLAN)
	if len(peers) != 2 || peers[0].Node != "n8" || peers[1].Node != "n3" {
		t.Errorf("peers %v, want n8 and n3", peers)
	}
}
