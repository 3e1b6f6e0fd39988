package segment_test

import (
	"math"
	"os"
	"path/filepath"
	"slices"
	"testing"

	historyv1 "github.com/musterhq/muster/proto/muster/history/v1"

	"github.com/musterhq/muster/internal/testing/fuzztest"
	"github.com/musterhq/muster/services/apiserver/internal/features/journal/segment"
)

// FuzzLog imports another server's block, and then damages the file. Each record must be readable, or else in a gap.
func FuzzLog(f *testing.F) {
	source := segment.Open(newConfig(f, 1<<20))
	write(source, "a", people, 10)
	write(source, "b", controllers, 10)
	write(source, "a", controllers, 10)
	exported, err := source.Export(0, source.Through())
	must(f, err)
	must(f, source.Close())
	f.Add(exported.Block, uint16(0), byte(0), uint16(0))
	f.Add(exported.Block, uint16(100), byte(1), uint16(0))
	f.Add(exported.Block, uint16(0), byte(0), uint16(20))
	for _, revisions := range [][2]uint64{{0, 1}, {1, 9}, {2, 1}} {
		block := &historyv1.Block{Summary: &historyv1.Summary{Through: 3}}
		for _, revision := range revisions {
			block.Records = append(block.Records, &historyv1.Record{Revision: revision, After: make([]byte, 100)})
		}
		encoded, err := block.MarshalVT()
		must(f, err)
		f.Add(encoded, uint16(0), byte(0), uint16(0))
	}
	f.Fuzz(func(t *testing.T, block []byte, offset uint16, mask byte, cut uint16) {
		config := newConfig(t, 100)
		l := segment.Open(config)
		if l.Import(block, func(*historyv1.Record) bool { return false }) != nil {
			return
		}
		through := l.Through()
		if through > math.MaxUint64-2 {
			t.Skip()
		}
		write(l, "later", people, 200)
		write(l, "later", people, 200)
		written := revisions(t, l)
		must(t, l.Close())
		checkRanges(t, l, written)

		entries, err := os.ReadDir(config.Dir)
		must(t, err)
		path := filepath.Join(config.Dir, entries[0].Name())
		file, err := os.ReadFile(path)
		must(t, err)
		must(t, os.WriteFile(path, fuzztest.Damage(file, offset, mask)[:len(file)-int(cut)%len(file)], 0o600))
		l = segment.Open(config)
		tidy(t, l, segment.Policy{Limit: math.MaxInt64, Cutoff: math.MinInt64 + 24*hour}) // Times may be negative.
		checkRanges(t, l, written)
		must(t, l.Close())
	})
}

// checkRanges fails unless a log has exactly the written records that are outside its gaps, in order.
func checkRanges(t *testing.T, l *segment.Log, written map[segment.Bucket][]uint64) {
	t.Helper()
	found := revisions(t, l)
	isLost := func(revision uint64) bool {
		return slices.ContainsFunc(l.Gaps(), func(g segment.Gap) bool { return g.After < revision && revision <= g.Through })
	}
	for bucket, all := range written {
		want := slices.DeleteFunc(slices.Clone(all), isLost)
		if !slices.Equal(found[bucket], want) || !slices.IsSorted(all) || all[0] == 0 || all[len(all)-1] > l.Through() {
			t.Errorf("%v has %v of the revisions %v, but the gaps are %v and the last revision is %d", bucket, found[bucket], all, l.Gaps(), l.Through())
		}
	}
}
