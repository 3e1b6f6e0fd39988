package timeseries

import (
	"context"
	"strconv"
	"sync/atomic"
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
		var running atomic.Int32
		for i, want := range []int32{2, 3, 4, 5, 6, 6} {
			for range 20 {
				go call(strconv.Itoa(i), func() { running.Add(1); <-t.Context().Done() })
			}
			synctest.Wait()
			if running.Load() != want {
				t.Errorf("%d tenants run %d calls, want %d", i+1, running.Load(), want)
			}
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
