package logging_test

import (
	"io"
	"log/slog"
	"strings"
	"testing"

	"github.com/musterhq/muster/internal/process/logging"
)

func TestRecentIsBoundedAndKeepsWarnings(t *testing.T) {
	root, err := logging.New(io.Discard, "json", "error")
	if err != nil {
		t.Fatal(err)
	}
	logger := root.With("node", "n1").WithGroup("g")
	logger.Info("oldest")
	logger.Warn("the cause")
	for range 100 {
		logger.Info("chatter", "text", strings.Repeat("x", 100_000))
	}
	logger.Error("the effect")
	logger.Info("newest")
	logger.Debug("detail")
	got := string(logging.RecentOf(logger).Lines())
	if len(got) > 1<<20 || strings.Contains(got, "oldest") || strings.Contains(got, "detail") {
		t.Errorf("%d bytes are kept, or lines that should not be", len(got))
	}
	rest := got
	for _, want := range []string{`msg="the cause" node=n1` + "\n", "xxx\ntime=", "the effect", "newest"} {
		var found bool
		_, rest, found = strings.Cut(rest, want)
		if !found {
			t.Fatalf("%q is missing, or out of order", want)
		}
	}
	if logging.RecentOf(slog.New(slog.DiscardHandler)) != nil {
		t.Error("another's logger keeps lines")
	}
}
