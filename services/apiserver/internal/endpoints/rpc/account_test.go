package rpc_test

import (
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	apiv1 "github.com/musterhq/muster/proto/muster/api/v1"

	"github.com/musterhq/muster/internal/testing/randtest"
)

func createLarge(t *testing.T, client apiv1.ObjectServiceClient) {
	t.Helper()
	if _, err := client.Create(t.Context(), &apiv1.CreateRequest{Object: configMapWith("large", strings.Repeat("x", 1_000_000))}); err != nil {
		t.Fatal(err)
	}
}

func liveHeap() int64 {
	runtime.GC()
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}

// Each message has a few kilobytes, and asks for 100 MB.
func TestUnreadAnswersAreNotBuilt(t *testing.T) {
	dryRun := deleting("large")
	dryRun.GetDelete().DryRun = true
	for name, call := range map[string]*apiv1.Call{"reads": getting("large", ""), "changes": doing(dryRun)} {
		t.Run(name, func(t *testing.T) {
			randtest.Bubble(t, func(t *testing.T) {
				client := dial(t)
				createLarge(t, client)
				stream, before := exchange(t, client).stream, liveHeap()
				const calls = 100
				if err := stream.Send(&apiv1.ExchangeRequest{Calls: slices.Repeat([]*apiv1.Call{call}, calls)}); err != nil {
					t.Fatal(err)
				}
				synctest.Wait()
				if grown := liveHeap() - before; grown > 30<<20 {
					t.Errorf("the heap grew by %d MiB", grown>>20)
				}
				for answered := 0; answered < calls; {
					response, err := stream.Recv()
					if err != nil {
						t.Fatal(err)
					}
					for _, a := range response.GetAnswers() {
						answered++
						if len(a.GetObject().GetValue()) < 1_000_000 {
							t.Fatalf("an answer has no object: %v", a.GetFailure())
						}
					}
				}
			})
		})
	}
}

func TestTransactionOnTooManyLargeObjects(t *testing.T) {
	client := dial(t)
	createLarge(t, client)
	patch := &apiv1.Operation{Request: &apiv1.Operation_Patch{Patch: &apiv1.PatchRequest{
		Key: deleting("large").GetDelete().GetKey(), Type: apiv1.PatchType_PATCH_TYPE_STRATEGIC_MERGE, Patch: []byte("{}"),
	}}}
	operations := slices.Repeat([]*apiv1.Operation{patch}, 1000)
	_, err := client.Transact(t.Context(), &apiv1.TransactRequest{Operations: operations, OmitObjects: true})
	if status.Code(err) != codes.ResourceExhausted || !strings.Contains(err.Error(), "128 MiB") {
		t.Errorf("got %v", err)
	}
}
