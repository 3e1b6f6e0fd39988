package replica_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/musterhq/muster/internal/testing/poll"
	"github.com/musterhq/muster/internal/testing/randtest"
	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
	"github.com/musterhq/muster/services/apiserver/internal/store/replica"
)

func TestFewLargeEntriesAreCompacted(t *testing.T) {
	const size = 64 << 10
	config := onDisk(t, t.TempDir())
	config.Timing = replica.Timing{SnapshotInterval: 20 * time.Millisecond, SnapshotBytes: 4 * size}
	m := run(t, config)
	defer func() { _ = m.halt() }()
	// Only a snapshot compacts the log, and only new entries cause a snapshot.
	writes := 0
	poll.True(t, "compaction", func() bool {
		m.write(t, put("a", strings.Repeat("v", size)))
		writes++
		return m.FirstIndex() > 1
	})
	if writes >= 8000 {
		t.Errorf("the log was compacted only after %d writes, as it would be by their number", writes)
	}
	if kept := m.Store().View().Index() + 1 - m.FirstIndex(); kept < 8 {
		t.Errorf("only %d entries are kept for lagging members", kept)
	}
}

// BenchmarkRestart restarts a member after 150,000 similar objects of 3 KiB were written three times. The first
// restart replays the whole log, and the second follows a snapshot and compaction.
func BenchmarkRestart(b *testing.B) {
	const objects, batch = 150_000, 100
	dir := b.TempDir()
	start := func(snapshotInterval time.Duration) *member {
		config := onDisk(b, dir)
		config.Timing.SnapshotInterval = snapshotInterval
		m := run(b, config)
		if _, err := m.Read(b.Context()); err != nil {
			b.Fatal(err)
		}
		return m
	}
	restart := func(b *testing.B) {
		before := processorTime(b)
		for b.Loop() {
			_ = start(time.Hour).halt()
		}
		b.ReportMetric((processorTime(b)-before).Seconds()/float64(b.N), "cpu-s/op")
	}
	random := randtest.New(b)
	m, common := start(time.Hour), []byte(fmt.Sprint(random.Perm(800)))
	for i := 0; i < 3*objects; i += batch {
		writes := make([]*storev1.Transaction, batch)
		for j := range writes {
			for at := 0; at < len(common); at += 300 {
				copy(common[at:], fmt.Sprintf("%016x", random.Uint64()))
			}
			writes[j] = put(fmt.Sprint("pod-", (i+j)%objects), string(common))
		}
		if err := m.ApplyAll(b.Context(), writes)[0].Err; err != nil {
			b.Fatal(err)
		}
	}
	_ = m.halt()
	b.Run("log", restart)
	m = start(time.Second)
	poll.True(b, "compaction", func() bool { return m.FirstIndex() > 1 })
	_ = m.halt()
	b.Run("snapshot", restart)
}
