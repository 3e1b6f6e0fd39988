package timeseries

import (
	"context"
	"testing"
	"testing/synctest"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/storage"
	"google.golang.org/grpc/metadata"

	seriesv1 "github.com/musterhq/muster/proto/muster/series/v1"
)

func TestSlowTenantLeavesSlots(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := NewService(storage.QueryableFunc(func(int64, int64) (storage.Querier, error) { return storage.NoopQuerier(), nil }))
		call := func(tenant string, work func()) error {
			sent, _ := metadata.FromOutgoingContext(WithTenant(t.Context(), tenant))
			ctx := metadata.NewIncomingContext(t.Context(), sent)
			return s.query(ctx, &seriesv1.Selector{}, func(storage.Querier, []*labels.Matcher) error { work(); return nil })
		}
		for range 20 {
			go call("slow", func() { <-t.Context().Done() })
		}
		synctest.Wait()
		if err := call("quick", func() {}); err != nil {
			t.Error(err)
		}
	})
}

func TestCancellationStopsAScanOfTheHead(t *testing.T) {
	s := open(t, Config{})
	commitRange(t, s.NewBatch(), epoch, epoch+minute, constant(1), named("a"))
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := s.head.scan(ctx, newSelector(0, maxTime, nil, nil), func(labels.Labels, []chunk) error { return nil }); err == nil {
		t.Error("the scan has finished")
	}
}
