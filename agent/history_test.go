package agent

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"math"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/musterhq/muster/internal/testing/randtest"
)

func TestHistoryOutlivesTheAgentUntilItIsDisabled(t *testing.T) {
	randtest.Bubble(t, func(t *testing.T) {
		a := &Agent{cfg: config(t)}
		a.cfg.Logger = slog.New(slog.DiscardHandler)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if err := a.recordHistory(ctx, a.openHistory(1<<30)); err != nil {
			t.Fatal(err)
		}
		querier, err := a.openHistory(1<<30).Querier(0, math.MaxInt64)
		if err != nil {
			t.Fatal(err)
		}
		found := querier.Select(t.Context(), true, nil, labels.MustNewMatcher(labels.MatchEqual, "__name__", "node_load1"))
		if !found.Next() || found.At().Labels().Get("node") != "n1" {
			t.Errorf("node_load1 of n1 was not stored: %v", found.Err())
		}
		if err := errors.Join(querier.Close(), a.recordHistory(t.Context(), a.openHistory(0))); err != nil {
			t.Fatal(err)
		}
		if _, err := os.Stat(filepath.Join(a.cfg.DataDir, "metrics")); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("the disabled history was not deleted: %v", err)
		}
	})
}
