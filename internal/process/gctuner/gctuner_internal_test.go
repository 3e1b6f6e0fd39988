package gctuner

import (
	"context"
	"errors"
	"runtime/debug"
	"testing"
	"testing/fstest"
	"time"
)

const mib = 1 << 20

func TestPercent(t *testing.T) {
	for _, test := range []struct {
		name            string
		live            uint64  // MiB
		allocRate, cost float64 // MiB/s, seconds
		want            int
	}{
		{"an empty heap", 0, 0, 0, 400},
		{"a very small one", 8, 0, 0, 300},
		{"a small one doubles", 48, 0, 0, 100},
		{"room is the least", 96, 0, 0, 50},
		{"a large one", 192, 0, 0, 25},
		{"a very large one", 4096, 0, 0, 25},
		{"little is allocated", 200, 10, 0.025, 25},
		{"collections take their share", 200, 16, 0.05, 40},
		{"never more than half its size", 200, 1000, 0.1, 50},
		{"unless its collections are slow", 600, 30, 2.5, 100},
		{"a small one that is busy", 32, 400, 0.015, 150},
	} {
		if got := percent(test.live*mib, test.allocRate*mib, test.cost, 2); got != test.want {
			t.Errorf("%s: %d, want %d", test.name, got, test.want)
		}
	}
}

func TestExcess(t *testing.T) {
	const live = 160 * mib
	for _, test := range []struct {
		name                  string
		dead, free, allocRate uint64 // MiB, MiB, MiB/s
		want                  bool
	}{
		{"nothing unused", 0, 0, 0, false},
		{"too little", 4, 5, 0, false},
		{"dead objects", 40, 0, 0, true},
		{"free pages", 0, 40, 0, true},
		{"needed soon", 20, 20, 4, false},
		{"needed late", 20, 20, 3, true},
	} {
		before := sample{at: time.Unix(100, 0), live: live, allocated: 500 * mib}
		now := sample{
			at: before.at.Add(2 * time.Second), live: live, objects: live + test.dead*mib, free: test.free * mib,
			allocated: before.allocated + 2*test.allocRate*mib,
		}
		if got := excess(before, now); got != test.want {
			t.Errorf("%s: %v, want %v", test.name, got, test.want)
		}
	}
}

// TestAdjust has a process with much garbage look at its heap twice: the second
// time it rests.
func TestAdjust(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	garbage := func() (wasted uint64) {
		for range 64 {
			wasted += uint64(len(make([]byte, mib)))
		}
		return wasted
	}
	k := tuner{before: sample{at: time.Now().Add(-time.Second), allocated: read().allocated + garbage()}}
	now := read()
	k.adjust(now)
	if after := read(); after.unused()+32*mib > now.unused() {
		t.Errorf("%d MiB were unused, and %d are", now.unused()/mib, after.unused()/mib)
	}
	garbage()
	now = read()
	k.adjust(now)
	if after := read(); after.unused() < 32*mib {
		t.Errorf("%d MiB were unused, and %d are: it did not rest", now.unused()/mib, after.unused()/mib)
	}
}

// TestDuring sees what it set undone, and GOGC left alone where it is set.
func TestDuring(t *testing.T) {
	before := debug.SetGCPercent(77)
	defer debug.SetGCPercent(before)
	for _, set := range []string{"", "77"} {
		t.Setenv("GOGC", set)
		if err := During(t.Context(), func(context.Context) error { return context.Canceled }); !errors.Is(err, context.Canceled) {
			t.Errorf("error %v", err)
		}
		if now := debug.SetGCPercent(77); now != 77 {
			t.Errorf("GOGC is %d after", now)
		}
	}
}

func TestTransferKeepsTheHeadroom(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(100))
	adjusted := func() int {
		now := time.Now()
		k := tuner{tuned: true, cost: 1, before: sample{at: now.Add(-time.Second)}, nextRelease: now.Add(time.Hour)}
		k.adjust(sample{at: now, live: 32 * mib, allocated: 1024 * mib})
		return k.percent
	}
	done := Transfer()
	during := adjusted()
	done()
	if during != 100 || adjusted() != 150 {
		t.Errorf("GOGC is %d during a transfer, and %d after it", during, adjusted())
	}
}

func TestLoadingRaisesTheHeadroom(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(100))
	now := sample{at: time.Now(), live: 400 * mib}
	k := tuner{tuned: true, before: now, collected: now, nextRelease: now.at.Add(time.Hour)}
	for _, second := range []struct {
		name                          string
		allocated, grown, collections uint64 // MiB, MiB, count
		want                          int
	}{
		{"most allocations survive", 200, 150, 1, 100},
		{"the next collection is not due", 200, 0, 0, 100},
		{"the load continues", 200, 150, 1, 100},
		{"the process is idle", 1, 0, 0, 25},
		{"a large request is in progress", 150, 100, 1, 25},
		{"few allocations survive", 800, 120, 1, 25},
	} {
		now.at, now.collections = now.at.Add(time.Second), now.collections+second.collections
		now.allocated, now.live = now.allocated+second.allocated*mib, now.live+second.grown*mib
		k.adjust(now)
		if k.percent != second.want {
			t.Errorf("%s: GOGC is %d, want %d", second.name, k.percent, second.want)
		}
	}
}

func TestHeadroomFitsTheMachine(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(100))
	for limit, want := range map[string]int{"max": 240, "251658240": 50, "67108864": 25} {
		memory := machineMemory(fstest.MapFS{
			"proc/meminfo":             {Data: []byte("MemTotal:        4000000 kB\n")},
			"sys/fs/cgroup/memory.max": {Data: []byte(limit + "\n")},
		})
		now := time.Now()
		k := tuner{tuned: true, memory: memory, cost: 1, before: sample{at: now.Add(-time.Second)}, nextRelease: now.Add(time.Hour)}
		k.adjust(sample{at: now, live: 20 * mib, allocated: 1024 * mib})
		if k.percent != want {
			t.Errorf("GOGC is %d with the limit %s, want %d", k.percent, limit, want)
		}
	}
}

func TestMachineMemoryFollowsTheCgroup(t *testing.T) {
	for _, c := range []struct {
		name, cgroup, file string
		want               uint64
	}{
		{"a unit", "0::/system.slice/muster.service\n", "system.slice/muster.service/memory.max", 256 * mib},
		{"its slice", "0::/system.slice/muster.service\n", "system.slice/memory.max", 256 * mib},
		{"another unit", "0::/system.slice/muster.service\n", "system.slice/cron.service/memory.max", 4096 * mib},
		{"cgroup v1", "5:cpu:/\n4:memory:/muster\n0::/\n", "memory/muster/memory.limit_in_bytes", 256 * mib},
		{"a container without a cgroup namespace", "4:memory:/docker/1\n", "memory/memory.limit_in_bytes", 256 * mib},
	} {
		got := machineMemory(fstest.MapFS{
			"proc/meminfo":            {Data: []byte("MemTotal:        4194304 kB\n")},
			"proc/self/cgroup":        {Data: []byte(c.cgroup)},
			"sys/fs/cgroup/" + c.file: {Data: []byte("268435456\n")},
		})
		if got != c.want {
			t.Errorf("with a limit on %s: %d MiB, want %d", c.name, got/mib, c.want/mib)
		}
	}
}

func TestAnIdleProcessCollectsOnceForEachRelease(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	debug.FreeOSMemory()
	var k tuner
	for _, want := range []uint64{2, 1, 1} {
		now := read()
		now.free += 64 * mib
		k.before, k.nextRelease = now, time.Time{}
		k.before.at = now.at.Add(-time.Second)
		k.adjust(now)
		if got := read().collections - now.collections; got != want {
			t.Errorf("%d collections, want %d", got, want)
		}
	}
}

func TestWaitingForACPUDoesNotDelayTheNextRelease(t *testing.T) {
	stalled := time.Now().Add(-24 * time.Hour)
	k := tuner{before: sample{at: stalled.Add(-time.Second)}}
	k.adjust(sample{at: stalled, free: 64 * mib})
	if k.nextRelease.IsZero() || k.nextRelease.After(time.Now()) {
		t.Errorf("the next release is at %v", k.nextRelease)
	}
}

func TestNextCollection(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	collected := nextCollection()
	select {
	case <-collected:
		t.Error("notified without a collection")
	default:
	}
	debug.FreeOSMemory()
	<-collected
}
