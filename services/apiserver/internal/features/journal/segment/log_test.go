package segment_test

import (
	"log/slog"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	historyv1 "github.com/musterhq/muster/proto/muster/history/v1"

	"github.com/musterhq/muster/services/apiserver/internal/features/journal/segment"
	"github.com/musterhq/muster/services/apiserver/internal/store/keyring"
)

const (
	people      = historyv1.Class_CLASS_PEOPLE
	controllers = historyv1.Class_CLASS_CONTROLLERS
	hour        = int64(time.Hour)
)

var unlimited = segment.Policy{Limit: math.MaxInt64}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func newConfig(t testing.TB, fileSize int64) segment.Config {
	keys, err := keyring.InMemory()
	must(t, err)
	return segment.Config{Dir: t.TempDir(), Keys: keys, FileSize: fileSize, Logger: slog.New(slog.DiscardHandler)}
}

// write appends a block with one incompressible record. Revision n is written at hour n.
func write(l *segment.Log, namespace string, class historyv1.Class, size int) {
	revision, value := l.Through()+1, make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{byte(revision)}).Read(value) // never fails
	at := int64(revision) * hour
	l.Add(&historyv1.Record{Revision: revision, Change: revision, TimeUnixNano: at, Namespace: namespace, Class: class, After: value})
	l.Cover(revision, at)
	l.Flush()
}

// revisions returns the revisions of all records in ascending order, by bucket.
func revisions(t *testing.T, l *segment.Log) map[segment.Bucket][]uint64 {
	t.Helper()
	out := map[segment.Bucket][]uint64{}
	for through := uint64(math.MaxUint64); ; {
		content, err := l.Read(through, func(*segment.Summary) bool { return true })
		must(t, err)
		if content == nil {
			return out
		}
		for r, err := range content.Newest() {
			must(t, err)
			b := segment.Bucket{Namespace: r.Namespace, Class: r.Class}
			out[b] = slices.Insert(out[b], 0, r.Revision)
		}
		through = content.After
	}
}

func tidy(t *testing.T, l *segment.Log, p segment.Policy) {
	t.Helper()
	for range 1000 {
		more, err := l.Tidy(p)
		must(t, err)
		if !more {
			return
		}
	}
	t.Fatal("tidying does not end")
}

func upTo(first, last uint64) (all []uint64) {
	for ; first <= last; first++ {
		all = append(all, first)
	}
	return all
}

var shop = segment.Bucket{Namespace: "shop", Class: people}

func TestOpensAfterCrashAtAnyByte(t *testing.T) {
	config := newConfig(t, 400)
	l := segment.Open(config)
	for range 4 {
		write(l, "shop", people, 10)
	}
	must(t, l.Close())
	paths, _ := filepath.Glob(config.Dir + "/*")
	if len(paths) != 2 {
		t.Fatalf("files %v, want a complete and an open one", paths)
	}
	whole, err := os.ReadFile(paths[0])
	must(t, err)
	must(t, os.Remove(paths[1]))
	var reached uint64
	for length := range len(whole) + 1 {
		must(t, os.WriteFile(paths[0], whole[:length], 0o600))
		l := segment.Open(config)
		if l.Through() < reached {
			t.Fatalf("%d bytes reach revision %d, and fewer reached %d", length, l.Through(), reached)
		}
		reached = l.Through()
		write(l, "shop", people, 10)
		if length%16 == 0 { // A repair syncs, which is slow.
			if got := revisions(t, l)[shop]; !slices.Equal(got, upTo(1, reached+1)) || len(l.Gaps()) > 0 {
				t.Fatalf("cut at %d: revisions %v, gaps %v", length, got, l.Gaps())
			}
		}
		must(t, l.Close())
		must(t, os.RemoveAll(config.Dir))
		must(t, os.Mkdir(config.Dir, 0o700))
	}
	if reached != 3 {
		t.Errorf("the whole file reaches revision %d", reached)
	}
}

func TestCorruptionBecomesGap(t *testing.T) {
	config := newConfig(t, 4000)
	l := segment.Open(config)
	for range 6 {
		write(l, "shop", people, 1000)
	}
	must(t, l.Close())
	paths, _ := filepath.Glob(config.Dir + "/*")
	data, err := os.ReadFile(paths[0])
	must(t, err)
	data[1800]++
	must(t, os.WriteFile(paths[0], data, 0o600))
	l = segment.Open(config)
	got, gaps := revisions(t, l)[shop], l.Gaps()
	if !slices.Equal(got, []uint64{1, 5, 6}) || len(gaps) != 1 || gaps[0].After != 1 || gaps[0].Through != 4 {
		t.Errorf("revisions %v, gaps %+v", got, gaps)
	}
}

func TestCrashDuringMerge(t *testing.T) {
	config := newConfig(t, 64<<10)
	var l *segment.Log
	for range 2 {
		l = segment.Open(config)
		write(l, "shop", people, 10)
		must(t, l.Close())
	}
	paths, _ := filepath.Glob(config.Dir + "/*")
	second, err := os.ReadFile(paths[1])
	must(t, err)
	tidy(t, l, unlimited)
	if left, _ := filepath.Glob(config.Dir + "/*"); len(left) != 1 {
		t.Fatalf("files %v are not merged", left)
	}
	must(t, os.WriteFile(paths[1], second, 0o600))
	must(t, os.WriteFile(paths[0]+".1.tmp", second, 0o600))
	if got := revisions(t, segment.Open(config))[shop]; !slices.Equal(got, upTo(1, 2)) {
		t.Errorf("revisions %v", got)
	}
}

func TestEvictionIsFair(t *testing.T) {
	const limit = 128 << 10
	l := segment.Open(newConfig(t, 16<<10))
	defer l.Close()
	for range 10 {
		write(l, "shop", people, 1000)
	}
	for range 200 {
		write(l, "shop", controllers, 1000)
		write(l, "noisy", people, 1000)
		tidy(t, l, segment.Policy{Limit: limit})
	}
	got := revisions(t, l)
	if !slices.Equal(got[shop], upTo(1, 10)) || l.Size() > limit || l.Size() < limit/2 || len(l.Gaps()) > 0 {
		t.Fatalf("%d bytes, gaps %v, and shop has %v", l.Size(), l.Gaps(), got[shop])
	}
	noisy, evicted := segment.Bucket{Namespace: "noisy", Class: people}, uint64(0)
	for s := range l.Summaries() {
		evicted = max(evicted, s.Usage[noisy].Evicted)
	}
	if kept := got[noisy]; kept[len(kept)-1] != l.Through() || evicted < kept[0]-2 || evicted >= kept[0] {
		t.Errorf("noisy has %v, and is evicted up to %d", kept, evicted)
	}
}

func TestExpiry(t *testing.T) {
	l := segment.Open(newConfig(t, 16<<10))
	for range 100 {
		write(l, "shop", people, 1000)
	}
	tidy(t, l, segment.Policy{Limit: math.MaxInt64, Cutoff: 1000 * hour})
	if got := revisions(t, l); len(got) > 0 || l.Size() > 1000 || len(l.Gaps()) > 0 {
		t.Errorf("%d bytes, gaps %v, records %v", l.Size(), l.Gaps(), got)
	}
}

func TestFailedWriteBecomesGap(t *testing.T) {
	config := newConfig(t, 16<<10)
	config.Dir = filepath.Join(config.Dir, "journal")
	l := segment.Open(config)
	defer l.Close()
	must(t, os.WriteFile(config.Dir, nil, 0o600))
	write(l, "shop", people, 10)
	must(t, os.Remove(config.Dir))
	write(l, "shop", people, 10)
	if got, gaps := revisions(t, l)[shop], l.Gaps(); !slices.Equal(got, []uint64{2}) || len(gaps) != 1 || gaps[0].Through != 1 {
		t.Errorf("revisions %v, gaps %+v", got, gaps)
	}
}
