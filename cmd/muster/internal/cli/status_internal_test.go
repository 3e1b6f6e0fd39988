package cli

import (
	"context"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/musterhq/muster/internal/testing/randtest"
	viewv1 "github.com/musterhq/muster/proto/muster/view/v1"
)

func TestStatusWatchReconnectsForAMinute(t *testing.T) {
	randtest.Bubble(t, func(t *testing.T) {
		var notices strings.Builder
		start, calls := time.Now(), 0
		err := (&statusFlags{watch: true}).follow(t.Context(), &notices, func(_ context.Context, received func()) error {
			calls++
			if calls <= 2 {
				received()
				time.Sleep(time.Hour)
			}
			return status.Error(codes.Unavailable, "the server is shutting down")
		})
		if want := 2*time.Hour + time.Second + time.Minute; err == nil || !strings.Contains(err.Error(), "no server responded") || time.Since(start) != want {
			t.Errorf("got %v after %v, want a timeout after %v", err, time.Since(start), want)
		}
		if strings.Count(notices.String(), "Reconnecting") != 2 {
			t.Errorf("notices: %q", notices.String())
		}
	})
}

func TestStatusPrintsEvidenceAsText(t *testing.T) {
	response := &viewv1.WatchProblemsResponse{Total: 1, Incomplete: []string{"n2 was not checked."},
		Problems: []*viewv1.Problem{{LogSource: "container app of pod web", LogLines: []string{"panic: \x1b[2Jx"}}}}
	var out strings.Builder
	if err := new(statusFlags).print(&out, response, time.Now()); err != nil {
		t.Fatal(err)
	}
	text := out.String()
	if !strings.Contains(text, "pod web:\n          | panic: ") || strings.Contains(text, "\x1b") || !strings.HasSuffix(text, "n2 was not checked.\n") {
		t.Error(text)
	}
}

func TestStatusShowsARecoveryAsNoProblem(t *testing.T) {
	now := time.Now()
	response := &viewv1.WatchProblemsResponse{Recovering: []*viewv1.Problem{{
		Title: "web is recovering", Explanation: "It is gone.", Since: timestamppb.New(now.Add(-14 * time.Minute)),
	}}}
	var out strings.Builder
	if err := new(statusFlags).print(&out, response, now); err != nil {
		t.Fatal(err)
	}
	if want := "No problems found.\n\nRECOVERING web is recovering (failed 14m ago)\n           It is gone.\n"; out.String() != want {
		t.Errorf("got %q, want %q", out.String(), want)
	}
}
