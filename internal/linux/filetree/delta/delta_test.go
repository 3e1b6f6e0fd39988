package delta_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"io/fs"
	"math/rand/v2"
	"net"
	"os"
	"testing"
	"time"

	"github.com/musterhq/muster/internal/linux/filetree"
	"github.com/musterhq/muster/internal/linux/filetree/delta"
	"github.com/musterhq/muster/internal/linux/filetree/internal/treetest"
)

func transfer(t *testing.T, source string, base *delta.Index, to delta.Destination) (*delta.Index, delta.Stats, error) {
	return transferChanges(t, source, base, nil, to)
}

func transferChanges(t *testing.T, source string, base *delta.Index, changes filetree.Changes, to delta.Destination) (*delta.Index, delta.Stats, error) {
	a, b := net.Pipe()
	received := make(chan error)
	go func() {
		_, err := delta.Receive(t.Context(), b, to)
		received <- errors.Join(err, b.Close())
	}()
	index, stats, err := delta.Send(t.Context(), a, source, base, changes)
	return index, stats, errors.Join(err, a.Close(), <-received)
}

// countdown is a context that ends after a number of checks.
type countdown struct {
	context.Context
	left int
}

func (c *countdown) Err() error {
	c.left--
	if c.left < 0 {
		return context.Canceled
	}
	return nil
}

func TestGenerationsSurviveInterruptedApply(t *testing.T) {
	// The Mirror guarantees that a changed file has a new stamp.
	m := filetree.Mirror{Source: t.TempDir(), Copy: t.TempDir(), Settle: time.Nanosecond}
	to, r := delta.Destination{Dir: t.TempDir(), Journal: t.TempDir() + "/journal"}, rand.New(rand.NewPCG(3, 3))
	var base *delta.Index
	for round := range 30 {
		treetest.Mutate(r, m.Source, 14)
		_, err := m.SyncFrozen(t.Context())
		treetest.Must(t, err)
		if round%5 == 0 {
			base = nil
		}
		before := treetest.Describe(t, to.Dir)
		base, _, err = transferChanges(t, m.Copy, base, m.TakeChanges(), to)
		treetest.Must(t, err)
		if treetest.Describe(t, to.Dir) != before {
			t.Fatal("Receive changed the copy")
		}
		for checks := 0; ; checks++ {
			if err = delta.Apply(&countdown{t.Context(), checks}, to.Journal, to.Dir); !errors.Is(err, context.Canceled) {
				break
			}
		}
		treetest.Must(t, err)
		if round%10 == 0 {
			treetest.Must(t, delta.Apply(t.Context(), to.Journal, to.Dir))
		}
		treetest.Must(t, os.Remove(to.Journal))
		treetest.Equal(t, to.Dir, m.Source)
	}
}

func TestDirectCopyReplacesAnyTree(t *testing.T) {
	source, to, r := t.TempDir(), delta.Destination{Dir: t.TempDir()}, rand.New(rand.NewPCG(4, 4))
	for range 10 {
		treetest.Mutate(r, source, 30)
		_, _, err := transfer(t, source, nil, to)
		treetest.Must(t, err)
		treetest.Equal(t, to.Dir, source)
	}
}

func TestFormerHardLinksAreSeparated(t *testing.T) {
	source, to := t.TempDir(), delta.Destination{Dir: t.TempDir(), Journal: t.TempDir() + "/journal"}
	treetest.Must(t, os.WriteFile(source+"/a", []byte("a"), 0o600), os.WriteFile(source+"/b", []byte("b"), 0o600),
		os.WriteFile(to.Dir+"/a", []byte("b"), 0o600), os.Link(to.Dir+"/a", to.Dir+"/b"))
	_, _, err := transfer(t, source, nil, to)
	treetest.Must(t, err)
	for range 2 {
		treetest.Must(t, delta.Apply(t.Context(), to.Journal, to.Dir))
		treetest.Equal(t, to.Dir, source)
	}
}

func TestOnlyChangedBlocksAreSent(t *testing.T) {
	source, to, data := t.TempDir(), delta.Destination{Dir: t.TempDir()}, treetest.Bytes(1, 9<<20)
	treetest.Must(t, os.WriteFile(source+"/db", data, 0o600), os.WriteFile(source+"/small", data[:10], 0o600))
	base, _, err := transfer(t, source, nil, to)
	treetest.Must(t, err)
	data[5<<20]++
	treetest.Must(t, os.WriteFile(source+"/db", append(data, 1), 0o600))
	to.Journal = t.TempDir() + "/journal"
	_, stats, err := transfer(t, source, base, to)
	treetest.Must(t, err, delta.Apply(t.Context(), to.Journal, to.Dir))
	treetest.Equal(t, to.Dir, source)
	if stats.Transferred != 16<<10+1 {
		t.Errorf("sent %d bytes", stats.Transferred)
	}
	if _, _, err := transfer(t, source, nil, to); !errors.Is(err, fs.ErrExist) {
		t.Errorf("replacing a journal: %v", err)
	}
	if _, _, err := transfer(t, source, base, delta.Destination{Dir: t.TempDir()}); !errors.Is(err, delta.ErrBase) {
		t.Errorf("wrong base: %v", err)
	}
}

func TestFailuresLeaveTheCopyIntact(t *testing.T) {
	source, journals := t.TempDir(), t.TempDir()
	to := delta.Destination{Dir: t.TempDir(), Journal: journals + "/journal"}
	treetest.Must(t, os.WriteFile(source+"/new", treetest.Bytes(1, 1<<20), 0o600), os.WriteFile(to.Dir+"/a", nil, 0o600))
	before, full := treetest.Describe(t, to.Dir), errors.New("disk is full")
	limited, left := to, int64(500_000)
	limited.Reserve = func(n int64) error {
		left -= n
		if left < 0 {
			return full
		}
		return nil
	}
	_, _, err := transfer(t, source, nil, limited)
	if files, _ := os.ReadDir(journals); !errors.Is(err, full) || len(files) > 0 {
		t.Errorf("full disk: %v, leaving %v", err, files)
	}
	_, _, err = transfer(t, source, nil, to)
	treetest.Must(t, err)
	good, err := os.ReadFile(to.Journal)
	treetest.Must(t, err)
	flipped := bytes.Clone(good)
	flipped[900_000]++
	for _, damaged := range [][]byte{nil, good[:len(good)-1], flipped} {
		treetest.Must(t, os.WriteFile(to.Journal, damaged, 0o600))
		if err := delta.Apply(t.Context(), to.Journal, to.Dir); !errors.Is(err, delta.ErrCorrupt) {
			t.Errorf("damaged journal: %v", err)
		}
	}
	if treetest.Describe(t, to.Dir) != before {
		t.Error("the copy changed")
	}
}

func TestReceiveRejectsInvalidRecords(t *testing.T) {
	for name, stream := range delta.InvalidStreams() {
		_, err := delta.Receive(t.Context(), struct {
			io.Reader
			io.Writer
		}{bytes.NewReader(stream), io.Discard}, delta.Destination{Dir: t.TempDir(), Journal: t.TempDir() + "/journal"})
		if !errors.Is(err, delta.ErrCorrupt) {
			t.Errorf("%s: %v", name, err)
		}
	}
}
