package delta_test

import (
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/musterhq/muster/internal/linux/filetree"
	"github.com/musterhq/muster/internal/linux/filetree/delta"
	"github.com/musterhq/muster/internal/linux/filetree/internal/treetest"
)

// standby is a copy that follows a database file through a Mirror.
type standby struct {
	t      *testing.T
	mirror filetree.Mirror
	file   *os.File
	to     delta.Destination
	base   *delta.Index
}

func newStandby(t *testing.T) *standby {
	s := &standby{t: t, to: delta.Destination{Dir: t.TempDir()}}
	s.mirror = filetree.Mirror{Source: t.TempDir(), Copy: t.TempDir(), Settle: time.Nanosecond}
	file, err := os.Create(filepath.Join(s.mirror.Source, "pages"))
	treetest.Must(t, err)
	t.Cleanup(func() { _ = file.Close() })
	s.file = file
	s.write(rand.New(rand.NewPCG(1, 1)), 0, 2<<20)
	s.update()
	return s
}

func (s *standby) write(r *rand.Rand, offset, length int64) {
	data := make([]byte, length)
	for i := range data {
		data[i] = byte(r.Uint32())
	}
	_, err := s.file.WriteAt(data, offset)
	treetest.Must(s.t, err)
}

func (s *standby) capture() filetree.Stats {
	stats, err := s.mirror.SyncFrozen(s.t.Context())
	treetest.Must(s.t, err)
	return stats
}

// update returns the number of bytes that were sent, and whether the file system has cloned the file.
func (s *standby) update() (sent int64, cloned bool) {
	s.t.Helper()
	captured := s.capture()
	base, stats, err := transferChanges(s.t, s.mirror.Copy, s.base, s.mirror.TakeChanges(), s.to)
	treetest.Must(s.t, err)
	s.base = base
	if treetest.Describe(s.t, s.to.Dir) != treetest.Describe(s.t, s.mirror.Source) {
		s.t.Fatal("the copy differs from the source")
	}
	return stats.Transferred, captured.Cloned > 0
}

func TestOnlyWrittenPagesAreSent(t *testing.T) {
	s, r := newStandby(t), rand.New(rand.NewPCG(2, 2))
	s.write(r, 100, 10)
	s.capture() // A backup uses the same copy between two updates.
	s.write(r, 1<<20, 4096)
	sent, cloned := s.update()
	if !cloned && sent != 2*4096 {
		t.Errorf("sent %d bytes for two pages", sent)
	}

	s.write(r, 0, 1)
	treetest.Must(t, os.Remove(filepath.Join(s.to.Dir, "pages")))
	if sent, _ := s.update(); sent != 2<<20 {
		t.Errorf("sent %d bytes of a file that the copy has lost", sent)
	}
}

func TestChangesCoverEveryEdit(t *testing.T) {
	s, r := newStandby(t), rand.New(rand.NewPCG(3, 3))
	for range 150 {
		switch offset := r.Int64N(2 << 20); r.IntN(8) {
		case 0:
			treetest.Must(t, s.file.Truncate(offset))
		case 1:
			_, err := s.file.WriteAt(make([]byte, 100<<10), offset)
			treetest.Must(t, err)
		case 2:
			s.capture()
			s.mirror.TakeChanges() // Another node's update has taken them.
		case 3:
			s.capture()
		case 4, 5:
			s.write(r, offset, r.Int64N(600<<10))
		default:
			s.update()
		}
	}
}
