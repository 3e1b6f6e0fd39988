package timeseries

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/musterhq/muster/internal/process/retention"
)

func TestRunBoundsLoss(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, l := open(t, Config{}), named("up")
		ctx, stop := context.WithCancel(t.Context())
		go func() { _ = s.Run(ctx) }()
		time.Sleep(time.Second)
		batch := s.NewBatch()
		for range 7 * 4 {
			must(t, commit(batch, time.Now().UnixMilli(), 1, l))
			time.Sleep(15 * time.Second)
		}
		if n := len(samplesOf(t, open(t, s.config), l)); n != 5*4 {
			t.Errorf("a crash after 7 minutes leaves %d samples, want those of 5 minutes", n)
		}
		stop()
		synctest.Wait()
		if n := len(samplesOf(t, open(t, s.config), l)); n != 7*4 {
			t.Errorf("a clean stop leaves %d samples, want all", n)
		}
	})
}

func TestSeriesMovesBetweenBatches(t *testing.T) {
	s, l := open(t, Config{}), named("up")
	first, second := s.NewBatch(), s.NewBatch()
	must(t, errors.Join(commit(first, 1, 1, l, l), commit(second, 2, 2, l), commit(first, 3, 0), commit(second, 4, 0), commit(second, 5, 0)))
	if got, want := samplesOf(t, s, l), []sample{{1, 1}, {2, 2}, {4, stale}}; !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestFlushBetweenAddAndCommit(t *testing.T) {
	s, l := open(t, Config{}), named("up")
	batch := s.NewBatch()
	batch.Begin(time.UnixMilli(1))
	batch.Add(l, 1)
	s.flush()
	s.flush()
	must(t, batch.Commit())
	if got := samplesOf(t, s, l); len(got) != 1 {
		t.Errorf("got %v", got)
	}
}

func TestAddDoesNotAllocate(t *testing.T) {
	batch := open(t, Config{MaxNamespaceSeries: 1}).NewBatch()
	accepted, rejected := named("a", "namespace", "n", "empty", ""), named("b", "namespace", "n")
	if n := testing.AllocsPerRun(10, func() {
		batch.Begin(time.UnixMilli(1))
		batch.Add(accepted, 1)
	}); n > 0 {
		t.Errorf("%v allocations", n)
	}
	if n := testing.AllocsPerRun(10, func() { batch.Add(rejected, 1) }); n > 0 {
		t.Errorf("%v allocations for a rejected series", n)
	}
}

func TestSeriesLimits(t *testing.T) {
	s := open(t, Config{MaxSeries: 3, MaxNamespaceSeries: 2})
	in := func(namespace, name string) labels.Labels { return named(name, "namespace", namespace) }
	for _, step := range []struct {
		series labels.Labels
		want   string
	}{
		{named("long", "x", strings.Repeat("x", maxLabelBytes)), "2048 bytes"},
		{named("binary", "x", "\xff"), "UTF-8"},
		{named("twice", "x", "1", "x", "2"), "distinct"},
		{in("a", "m1"), ""}, {in("a", "m2"), ""},
		{in("a", "m3"), "a namespace may have 2"},
		{in("b", "m1"), ""},
		{in("c", "m1"), "the store may have 3"},
		{named("cluster_wide"), ""},
	} {
		err := commit(s.NewBatch(), epoch, 1, step.series)
		if errors.Is(err, ErrLimit) != (step.want != "") || !strings.Contains(fmt.Sprint(err), step.want) {
			t.Errorf("%.40s: got %v, want %q", step.series, err, step.want)
		}
	}
	s.flush()
	s.flush()
	if s.head.count != 0 || len(s.head.namespaces) != 0 {
		t.Errorf("%d series of abandoned batches remain", s.head.count)
	}
}

func TestEndedSeriesLeaveMemory(t *testing.T) {
	s := open(t, Config{})
	batch := s.NewBatch()
	for i := range int64(100) {
		must(t, commit(batch, epoch+i, 1, named("up", "pod", fmt.Sprint(i))))
	}
	s.flush()
	if stored := len(expand(t, selectAll(t, s))); s.head.count != 1 || stored != 100 {
		t.Errorf("%d series in memory and %d stored", s.head.count, stored)
	}
}

func TestClockStepsBack(t *testing.T) {
	s, l := open(t, Config{}), named("requests_total")
	batch := s.NewBatch()
	commitRange(t, batch, epoch, epoch+hour, constant(1), l)
	s.flush()
	commitRange(t, batch, epoch+hour, epoch+hour+minute, constant(1), l)
	back := epoch + 20*minute + 7
	commitRange(t, batch, back, back+5*minute, constant(2), l)
	for _, stage := range []string{"memory", "merged"} {
		got := samplesOf(t, s, l)
		before, during := got[:search(got, back)], got[search(got, back):search(got, back+10*minute)]
		if len(before) != 81 || len(during) != 20 || slices.ContainsFunc(during, func(p sample) bool { return p.v != 2 }) {
			t.Errorf("%s: %d samples before the step, and then %v", stage, len(before), during)
		}
		maintain(t, s, epoch+3*hour)
	}
}

func TestWrongClockDeletesNothing(t *testing.T) {
	for _, wrong := range []int64{minute, epoch + 10_000*day} {
		s, l := open(t, Config{}), named("up")
		commitRange(t, s.NewBatch(), epoch, epoch+hour, constant(1), l)
		s.flush()
		s = open(t, s.config)
		batch, wall := s.NewBatch(), wrong
		s.clock = retention.New(func() time.Time { return time.UnixMilli(wall) })
		for _, now := range []int64{wrong, wrong + 5*minute, epoch + 2*hour, epoch + 4*hour} {
			must(t, commit(batch, now, 1, l))
			s.flush()
			must(t, commit(batch, now+1, 1, l)) // shares a segment with the next step
			wall = now
			must(t, s.compact(t.Context(), s.cutoffs()))
		}
		got := samplesOf(t, s, l)
		if n := search(got, epoch+5*hour) - search(got, epoch); n != 244 {
			t.Errorf("clock at %d: %d samples remain, want 244", wrong, n)
		}
	}
}

func TestRetention(t *testing.T) {
	s, l := open(t, Config{}), named("up")
	commitRange(t, s.NewBatch(), epoch, epoch+hour, constant(1), l)
	for _, step := range []struct {
		age  int64
		want []int
	}{{hour, []int{levelFlushed}}, {2 * day, []int{levelMerged}}, {3 * day, []int{levelDownsampled}}, {30 * day, []int{levelDownsampled}}, {31 * day, nil}} {
		maintain(t, s, epoch+step.age)
		var got []int
		for _, g := range open(t, s.config).segments {
			got = append(got, g.level)
		}
		if !slices.Equal(got, step.want) {
			t.Errorf("after %d hours: levels %v, want %v", step.age/hour, got, step.want)
		}
	}
}

func TestByteLimitAndRelease(t *testing.T) {
	s, l := open(t, Config{}), named("up")
	batch := s.NewBatch()
	for i := range int64(4) {
		must(t, commit(batch, epoch+i, 1, l))
		s.flush()
	}
	s.config.MaxBytes = totalSize(s.segments[2:])
	must(t, s.trim())
	if got, want := samplesOf(t, s, l), []sample{{epoch + 2, 1}, {epoch + 3, 1}}; !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	must(t, s.Release())
	if files, _ := os.ReadDir(s.config.Dir); len(files) > 0 {
		t.Errorf("Release left %v", files)
	}
}

func TestFullDisk(t *testing.T) {
	var log strings.Builder
	s, l := open(t, Config{Logger: slog.New(slog.NewTextHandler(&log, nil))}), named("up")
	batch, free := s.NewBatch(), int64(1<<40)
	s.disk = func() (int64, int64, error) { return free, 1 << 40, nil }
	for i := range int64(10) {
		must(t, commit(batch, epoch+i, 1, l))
		maintain(t, s, epoch)
		free = 100 << 20
	}
	files, _ := os.ReadDir(s.config.Dir)
	if n := len(samplesOf(t, s, l)); len(files) > 0 || n != unflushedChunks || strings.Count(log.String(), "write failed") != 1 {
		t.Errorf("files %v, %d samples, log:\n%s", files, n, &log)
	}
	free = 1 << 40
	s.flush()
	if n := len(samplesOf(t, open(t, s.config), l)); n != unflushedChunks {
		t.Errorf("%d samples were written once there was space", n)
	}
}

func TestShrinksToKeepAShareOfTheDiskFree(t *testing.T) {
	s := open(t, Config{Reserve: func(capacity int64) int64 { return capacity / 100 * 15 }})
	batch := s.NewBatch()
	for i := range int64(10) {
		must(t, commit(batch, epoch+i, 1, named("up")))
		s.flush()
		s.segments[i].size = keptBytes / 2
	}
	for _, step := range []struct {
		free     int64
		segments int
	}{{15 << 30, 10}, {15<<30 - keptBytes, 8}, {1 << 30, 2}} {
		s.disk = func() (int64, int64, error) { return step.free, 100 << 30, nil }
		must(t, s.trim())
		if len(s.segments) != step.segments {
			t.Errorf("%d segments remain with %d bytes free, want %d", len(s.segments), step.free, step.segments)
		}
	}
}
