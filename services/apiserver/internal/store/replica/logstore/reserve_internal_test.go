package logstore

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"
)

// A compacted segment may hold secrets, and data that looks like entries.
func TestSpareFromASegmentKeepsItsFileButNoContent(t *testing.T) {
	smallSegments(t)
	for name, c := range map[string]struct {
		file   string
		finish func(*reserve) error
	}{
		"compaction":          {"old.wal", func(r *reserve) error { return segmentFS{reserve: r}.Delete(r.dir, "old.wal") }},
		"start after a crash": {unfinishedSpareFile, (*reserve).recover},
	} {
		r := newReserve(t.TempDir())
		if err := os.WriteFile(r.path(c.file), bytes.Repeat([]byte("x"), int(r.size)), 0o600); err != nil {
			t.Fatal(err)
		}
		link := filepath.Join(t.TempDir(), "link")
		if err := os.Link(r.path(c.file), link); err != nil {
			t.Fatal(err)
		}
		if err := c.finish(r); err != nil || !r.hasSpare() {
			t.Fatalf("%s left no spare: %v", name, err)
		}
		if content, err := os.ReadFile(link); err != nil || !bytes.Equal(content, zeros[:r.size]) {
			t.Errorf("%s did not wipe the segment's file: %v", name, err)
		}
	}
}

func TestRefillTakesNoMoreThanItMay(t *testing.T) {
	smallSegments(t)
	s := newLogTest(t).s
	if err := s.Refill(s.reserve.size - 1); err != nil || !s.LacksSpare() {
		t.Errorf("the spare was allocated without enough space: %v", err)
	}
	before := s.Reserved()
	if err := s.Refill(s.reserve.size); err != nil || s.Reserved() != before+s.reserve.size {
		t.Errorf("%d bytes are reserved, and %d were before: %v", s.Reserved(), before, err)
	}
}
