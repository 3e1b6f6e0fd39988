//go:build long

// Package soak_test checks that a cluster's resource use levels off under a steady load.
package soak_test

import (
	"cmp"
	"context"
	"encoding/json"
	"flag"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/musterhq/muster/integration/framework/harness"
)

var (
	duration    = flag.Duration("duration", 0, "how long the load runs; the default is one round")
	samplesFile = flag.String("samples", "", "file for the samples, as JSON lines")
)

const (
	// period is the time between rounds. A sample follows each round, when the round's pods are gone.
	period = 30 * time.Second
	// warmUp is the time until all bounded data but the metrics histories has reached its limit. Events take the
	// longest to expire.
	warmUp = time.Hour
)

// historyLimits are the sizes that newCluster configures for the metrics histories, in KiB for all members. A merge
// shrinks a history every two hours by the clock, so the time at which it reaches its limit depends on the start time.
var historyLimits = sample{"disk node/agent/metrics": 2 << 10, "disk server/server-metrics": 1 << 10}

func TestMain(m *testing.M) { harness.Main(m) }

func TestResourceUseLevelsOff(t *testing.T) {
	file, err := os.Create(cmp.Or(*samplesFile, os.DevNull))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = file.Close() }()
	c := newCluster(t)
	ctx, cancel := context.WithCancel(t.Context())
	var writer sync.WaitGroup
	defer writer.Wait()
	defer cancel()
	writer.Go(func() { c.writeSteadily(ctx) })

	var warm []sample
	rounds, failed := 0, 0
	for start, ticks := time.Now(), time.Tick(period); ; <-ticks {
		writes := c.writes.Load()
		if err := c.round(ctx, rounds); err != nil {
			t.Errorf("round %d failed: %v", rounds, err)
			failed++
		}
		if c.writes.Load() == writes {
			t.Errorf("no additional write succeeded in round %d", rounds)
		}
		rounds++
		s, err := c.sample(ctx)
		if err != nil {
			t.Fatal(err)
		}
		elapsed := time.Since(start)
		line := map[string]any{"seconds": int(elapsed.Seconds()), "failedRounds": failed, "writes": c.writes.Load(), "values": s}
		if err := json.NewEncoder(file).Encode(line); err != nil {
			t.Fatal(err)
		}
		if elapsed > warmUp {
			warm = append(warm, s)
		}
		if elapsed > *duration {
			break
		}
	}
	t.Logf("%d rounds, of which %d failed, and %d additional writes", rounds, failed, c.writes.Load())
	if *duration < warmUp*3/2 {
		t.Logf("growth is only checked in runs of at least %v", warmUp*3/2)
		return
	}
	checkGrowth(t, warm)
}

// checkGrowth compares the two halves of the samples, and the last size of each metrics history with its limit.
func checkGrowth(t *testing.T, samples []sample) {
	last := samples[len(samples)-1]
	for _, name := range slices.Sorted(maps.Keys(last)) {
		before, after := floor(samples[:len(samples)/2], name), floor(samples[len(samples)/2:], name)
		t.Logf("%-60s %8d -> %8d", name, before, after)
		limit, limited := historyLimits[name]
		switch {
		case limited && last[name]-limit > tolerance(name, limit):
			t.Errorf("%s is %d KiB, want at most %d", name, last[name], limit)
		case !limited && after-before > tolerance(name, before):
			t.Errorf("%s keeps growing", name)
		}
	}
}

// floor returns the lower quartile of a value. Garbage collection and compaction make values rise and fall, but only
// a leak raises their low points.
func floor(samples []sample, name string) int64 {
	var values []int64
	for _, s := range samples {
		values = append(values, s[name])
	}
	slices.Sort(values)
	return values[len(values)/4]
}

// tolerance returns the growth that counts as noise. For counts and small directories, it is less than one item or
// one block in each round.
func tolerance(name string, value int64) int64 {
	switch {
	case strings.HasPrefix(name, "memory heap"):
		return max(value/20, 1<<10)
	case strings.HasPrefix(name, "memory"):
		return max(value/10, 3<<10)
	case strings.HasPrefix(name, "disk"):
		return max(value/10, 200)
	default:
		return 8
	}
}
