package rpc_test

import (
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/security/pki"
	apiv1 "github.com/musterhq/muster/proto/muster/api/v1"
	"github.com/musterhq/muster/services/apiserver/internal/objects/objectstest"
)

const broadcastWatches, broadcastChanges = 30, 100

func TestBroadcastsToNodesAreBatched(t *testing.T) {
	node := pki.NodeIdentity("n1")
	node.Groups = append(node.Groups, pki.GroupAdmins)
	for name, test := range map[string]struct {
		caller  pki.Identity
		fields  string
		batched bool
	}{
		"node":                       {node, "", true},
		"node with a field selector": {node, "metadata.namespace=default", false},
		"administrator":              {pki.AdminIdentity(), "", false},
	} {
		synctest.Test(t, func(t *testing.T) {
			service, _ := objectstest.NewOver(t, objectstest.NewReplica())
			got := countMessages(t, connect(t, listenFor(t, service, test.caller)), test.fields)
			if events := int64(broadcastWatches * broadcastChanges); test.batched && got > events/2 || !test.batched && got != events {
				t.Errorf("%s: %d events took %d messages", name, events, got)
			}
		})
	}
}

// countMessages creates objects while no time passes, and checks that every watch gets them all in order.
func countMessages(t *testing.T, client apiv1.ObjectServiceClient, fields string) int64 {
	t.Helper()
	var messages atomic.Int64
	var watches sync.WaitGroup
	for range broadcastWatches {
		stream, err := client.Watch(t.Context(), &apiv1.WatchRequest{Type: cmType, FieldSelector: fields})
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
					var got corev1.ConfigMap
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
		object := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: strconv.Itoa(i), Namespace: "default"}}
		if _, err := client.Create(t.Context(), &apiv1.CreateRequest{Object: pack(t, cmType, object)}); err != nil {
			t.Fatal(err)
		}
	}
	watches.Wait()
	return messages.Load()
}
