package rpc_test

import (
	"fmt"
	"slices"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	corev1 "k8s.io/api/core/v1"

	apiv1 "github.com/musterhq/muster/proto/muster/api/v1"
)

func TestWatchOfPeers(t *testing.T) {
	const kind = "k8s.io.api.core.v1.Node"
	client := dial(t)
	check := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	node := func(name, label, cidr string) *corev1.Node {
		return &corev1.Node{Name: name, Labels: map[string]string{"l": label}, Spec: corev1.NodeSpec{PodCIDR: cidr}}
	}
	for _, name := range []string{"own", "peer"} {
		check(client.Create(t.Context(), &apiv1.CreateRequest{Object: pack(t, kind, node(name, "1", ""))}))
	}
	stream, err := client.Watch(t.Context(), &apiv1.WatchRequest{Type: kind, PeersOf: "own", SendInitialEvents: true})
	check(nil, err)
	expect := func(want ...string) {
		t.Helper()
		var got []string
		for len(got) < len(want) {
			response, err := stream.Recv()
			check(nil, err)
			for _, e := range response.GetEvents() {
				var n corev1.Node
				check(nil, n.Unmarshal(e.GetObject().GetValue()))
				if n.ResourceVersion == e.GetResourceVersion() {
					got = append(got, fmt.Sprintf("%s %s label=%s cidr=%s", e.GetType().String()[len("EVENT_TYPE_"):], n.Name, n.Labels["l"], n.Spec.PodCIDR))
				}
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	expect("ADDED own label=1 cidr=", "ADDED peer label= cidr=")
	for _, n := range []*corev1.Node{node("peer", "2", ""), node("own", "2", ""), node("peer", "2", "10.244.1.0/24")} {
		check(client.Update(t.Context(), &apiv1.UpdateRequest{Object: pack(t, kind, n)}))
	}
	check(client.Delete(t.Context(), &apiv1.DeleteRequest{Key: &apiv1.ObjectKey{Type: kind, Name: "peer"}}))
	expect("MODIFIED own label=2 cidr=", "MODIFIED peer label= cidr=10.244.1.0/24", "DELETED peer label= cidr=10.244.1.0/24")

	stream, err = client.Watch(t.Context(), &apiv1.WatchRequest{Type: cmType, PeersOf: "own"})
	check(nil, err)
	if _, err := stream.Recv(); status.Code(err) != codes.InvalidArgument {
		t.Errorf("peers of ConfigMaps: %v", err)
	}
}
