package rpc_test

import (
	"runtime"
	"sync"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/testing/randtest"
	apiv1 "github.com/musterhq/muster/proto/muster/api/v1"
)

func heap() uint64 {
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return m.HeapAlloc
}

// A watch costs some tens of kilobytes and holds no seat, and every watch gets the event.
func TestManyWatches(t *testing.T) {
	watches := randtest.Iterations(1000, 10_000)
	client := dial(t)
	before := heap()
	var told sync.WaitGroup
	for range watches {
		stream, err := client.Watch(t.Context(), &apiv1.WatchRequest{Type: cmType, Namespace: "default", SendInitialEvents: true})
		if err != nil {
			t.Fatal(err)
		}
		if first, err := stream.Recv(); err != nil || !first.GetEvents()[0].GetInitialEventsEnd() {
			t.Fatalf("%v, %v", first, err)
		}
		told.Go(func() {
			if next, err := stream.Recv(); err != nil || next.GetEvents()[0].GetType() != apiv1.EventType_EVENT_TYPE_ADDED {
				t.Errorf("%v, %v", next, err)
			}
		})
	}
	each := (int64(heap()) - int64(before)) / int64(watches)
	t.Logf("%d bytes of heap for a watch, its client included", each)
	if each > 50<<10 {
		t.Errorf("a watch takes %d bytes", each)
	}
	news := &corev1.ConfigMap{Name: "news", Namespace: "default"}
	if _, err := client.Create(t.Context(), &apiv1.CreateRequest{Object: pack(t, cmType, news)}); err != nil {
		t.Fatal(err)
	}
	told.Wait()
}

func TestOmittedFields(t *testing.T) {
	client := dial(t)
	names := []string{"a", "b"}
	request := &apiv1.TransactRequest{OmitObjects: true}
	for _, name := range names {
		object := &corev1.ConfigMap{Name: name, Namespace: "default", Data: map[string]string{"key": name}}
		create := &apiv1.CreateRequest{Object: pack(t, cmType, object), FieldManager: "test"}
		request.Operations = append(request.Operations, &apiv1.Operation{Request: &apiv1.Operation_Create{Create: create}})
	}
	if got, err := client.Transact(t.Context(), request); err != nil || len(got.GetObjects()) != 0 || len(got.GetChanges()) != len(names) {
		t.Fatalf("transact: %v, %v", got, err)
	}
	// The last watch shows that the stored objects are intact.
	for _, r := range []*apiv1.WatchRequest{{OmitManagedFields: true}, {OmitManagedFields: true, MetadataOnly: true}, {}} {
		r.Type, r.SendInitialEvents = cmType, true
		stream, err := client.Watch(t.Context(), r)
		if err != nil {
			t.Fatal(err)
		}
		response, err := stream.Recv()
		if err != nil {
			t.Fatal(err)
		}
		for i, name := range names {
			var got corev1.ConfigMap
			err := got.Unmarshal(response.GetEvents()[i].GetObject().GetValue())
			if err != nil || got.Name != name || got.ResourceVersion == "" ||
				(got.ManagedFields == nil) != r.GetOmitManagedFields() || (got.Data["key"] == name) == r.GetMetadataOnly() {
				t.Errorf("watch %v: %v, %v", r, &got, err)
			}
		}
	}
}
