package filetree_test

import (
	"errors"
	"math/rand/v2"
	"os"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/internal/linux/filetree/internal/treetest"
)

func TestMirrorReadsOnlyTheChangedBlocksOfItsCopy(t *testing.T) {
	m := newMirror(t)
	data := treetest.Bytes(1, 4<<20)
	var compared int64
	for range 3 { // The first pass creates the copy, and the second takes its checksums.
		data[500_000]++
		treetest.Must(t, os.WriteFile(m.Source+"/db", data, 0o600))
		compared = sync(t, m).Compared
	}
	if compared > 64<<10 {
		t.Errorf("after a change of one byte, the pass read %d bytes of the copy", compared)
	}
	treetest.Equal(t, m.Copy, m.Source)
}

// The file often returns to an earlier content, for which an outdated checksum would match.
func TestMirrorFollowsALargeFile(t *testing.T) {
	const maxSize = 2 << 20
	r := rand.New(rand.NewPCG(3, 3))
	m := newMirror(t)
	original := treetest.Bytes(1, maxSize)
	f, err := os.Create(m.Source + "/db")
	treetest.Must(t, err)
	defer f.Close()
	for range 150 {
		offset := r.Int64N(maxSize)
		length := 1 + r.Int64N(maxSize-offset)
		switch r.IntN(6) {
		case 0:
			err = f.Truncate(maxSize - length/2)
		case 1:
			err = unix.Fallocate(int(f.Fd()), unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_KEEP_SIZE, offset, length)
		case 2, 3:
			_, err = f.WriteAt(treetest.Bytes(2, int(length)), offset)
		default:
			_, err = f.WriteAt(original, 0)
		}
		treetest.Must(t, err)
		if r.IntN(4) == 0 { // The pass fails in the middle of a block.
			m.Reserve = func(bytes int64) error {
				if bytes < 64<<10 {
					return errors.New("no space")
				}
				return nil
			}
			_, _ = m.SyncFrozen(t.Context())
			m.Reserve = nil
			continue
		}
		_, err = m.SyncFrozen(t.Context())
		treetest.Must(t, err)
		treetest.Equal(t, m.Copy, m.Source)
	}
}
