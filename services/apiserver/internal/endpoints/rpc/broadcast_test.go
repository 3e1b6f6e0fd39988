package rpc_test

import (
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	discoveryv1 "k8s.io/api/discovery/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/security/pki"
	apiv1 "github.com/musterhq/muster/proto/muster/api/v1"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/services/apiserver/internal/objects/objectstest"
)

const broadcastWatches, broadcastChanges = 30, 100

func TestBroadcastsToNodesAreBatched(t *testing.T) {
	node := pki.NodeIdentity("n1")
	node.Groups = append(node.Groups, pki.GroupAdmins)
	slice, sliceType := &discoveryv1.EndpointSlice{AddressType: discoveryv1.AddressTypeIPv4}, sdk.TypeNameOf[*discoveryv1.EndpointSlice]()
	for name, test := range map[string]struct {
		caller  pki.Identity
		object  sdk.Object
		typ     string
		batched bool
	}{
		"a node's EndpointSlices":           {node, slice, sliceType, true},
		"a node's NetworkPolicies":          {node, &networkingv1.NetworkPolicy{}, sdk.TypeNameOf[*networkingv1.NetworkPolicy](), false},
		"an administrator's EndpointSlices": {pki.AdminIdentity(), slice, sliceType, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			service, _ := objectstest.NewOver(t, objectstest.NewReplica())
			got := countMessages(t, connect(t, listenFor(t, service, test.caller)), test.typ, test.object)
			if events := int64(broadcastWatches * broadcastChanges); test.batched && got > events/2 || !test.batched && got != events {
				t.Errorf("%s: %d events took %d messages", name, events, got)
			}
		})
	}
}

// countMessages creates objects while no time passes, and checks that every watch gets them all in order.
func countMessages(t *testing.T, client apiv1.ObjectServiceClient, typ string, object sdk.Object) int64 {
	t.Helper()
	var messages atomic.Int64
	var watches sync.WaitGroup
	for range broadcastWatches {
		stream, err := client.Watch(t.Context(), &apiv1.WatchRequest{Type: typ})
		if err != nil {
			t.Fatal(err)
		}
		watches.Go(func() {
			for next := 0; next < broadcastChanges; messages.Add(1) {
				response, err := stream.Recv()
				if err != nil {
					t.Error(err)
					return
				}
				for _, e := range response.GetEvents() {
					var got metav1.PartialObjectMetadata
					if err := got.Unmarshal(e.GetObject().GetValue()); err != nil || got.Name != strconv.Itoa(next) {
						t.Errorf("event %d is about %q: %v", next, got.Name, err)
					}
					next++
				}
			}
		})
	}
	for i := range broadcastChanges {
		synctest.Wait()
		object.SetName(strconv.Itoa(i))
		object.SetNamespace("default")
		if _, err := client.Create(t.Context(), &apiv1.CreateRequest{Object: pack(t, typ, object)}); err != nil {
			t.Fatal(err)
		}
	}
	watches.Wait()
	return messages.Load()
}
