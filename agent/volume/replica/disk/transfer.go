package disk

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"slices"
	"time"

	"github.com/musterhq/muster/agent/volume/directory"
	"github.com/musterhq/muster/agent/volume/replica"
	"github.com/musterhq/muster/agent/volume/snapshot"
	"github.com/musterhq/muster/agent/volume/space"
	"github.com/musterhq/muster/internal/linux/durable"
	"github.com/musterhq/muster/internal/linux/filetree/delta"
)

// reserveStep is how many bytes a transfer stores before it measures the free space again.
const reserveStep = 16 << 20

// blockSize is the most that a file takes beyond its length.
const blockSize = 4 << 10

// Snapshots is the part of snapshot.Manager that Disk uses.
type Snapshots interface {
	CaptureChanges(ctx context.Context, handles []string, optional bool) (trees []snapshot.Tree, release func(), err error)
	Unchanged(ctx context.Context, tree snapshot.Tree) bool
}

type capture struct {
	snapshots Snapshots
	trees     []snapshot.Tree
	release   func()
	// indexes describe what the receiver has of each tree: the base before Send, and this capture afterwards.
	indexes []*delta.Index
}

// Capture implements replica.Disk.
func (d Disk) Capture(ctx context.Context, handles []string, base replica.Capture, optional bool) (replica.Capture, error) {
	trees, release, err := d.Snapshots.CaptureChanges(ctx, handles, optional)
	if err != nil {
		return nil, err
	}
	c := &capture{
		snapshots: d.Snapshots,
		trees:     trees,
		release:   release,
		indexes:   make([]*delta.Index, len(trees)),
	}
	if base, ok := base.(*capture); ok {
		copy(c.indexes, base.indexes)
	}
	return c, nil
}

func (c *capture) Send(ctx context.Context, i int, peer io.ReadWriter) (err error) {
	c.indexes[i], _, err = delta.Send(ctx, peer, c.trees[i].Dir, c.indexes[i], c.trees[i].Changes)
	c.trees[i].Changes = nil // The capture outlives its transfer.
	if err != nil {
		return cmp.Or(c.trees[i].Evicted(), err)
	}
	return c.trees[i].Verify(ctx)
}

func (c *capture) Pause() time.Duration { return c.trees[0].Pause }

func (c *capture) Release() { c.release() }

func (c *capture) Unchanged(ctx context.Context) bool {
	return !slices.ContainsFunc(c.trees, func(tree snapshot.Tree) bool { return !c.snapshots.Unchanged(ctx, tree) })
}

// Receive implements replica.Disk.
func (d Disk) Receive(ctx context.Context, v replica.Volume, first bool, peer io.ReadWriter) error {
	has, err := d.Has(v, replica.Copy)
	if err != nil {
		return err
	}
	ensureErr := d.ensure(d.home(v))
	removeErr := d.removeJournal(v)
	if err := errors.Join(ensureErr, removeErr); err != nil {
		return err
	}
	d.noteSize(v)
	to := delta.Destination{Dir: d.path(v, replica.Copy)}
	request := space.Request{Kind: space.Copy, Handle: v.Handle, Optional: v.Yields, Paths: []string{to.Dir}}
	if !first {
		to.Journal = d.journal(v)
		request.Kind = space.Journal
		request.Paths = []string{to.Journal, to.Journal + partialSuffix}
	} else if !has {
		if err := d.Local.Prepare(to.Dir, v.Size); err != nil {
			return err
		}
	}
	// While a journal is applied, the copy can hold files of two generations.
	limit(to.Dir, 2*min(v.Size, math.MaxInt64/4))
	err = d.receive(ctx, request, v.Size, peer, to)
	if shortage, ok := errors.AsType[*space.Shortage](err); ok {
		// An incomplete copy is kept only after other errors, for the next attempt.
		removeErr := directory.Remove(request.Paths[0])
		return errors.Join(fmt.Errorf("%w: %s", replica.ErrFull, shortage.Detail), removeErr)
	}
	return err
}

func (d Disk) receive(ctx context.Context, request space.Request, size int64, peer io.ReadWriter, to delta.Destination) error {
	lease, err := d.Space.Begin(ctx, request)
	if err != nil {
		return err
	}
	to.Reserve = reserve(lease, to.Journal != "")
	err = lease.Do(func(ctx context.Context) error {
		tree, err := delta.Receive(ctx, peer, to)
		if err != nil {
			return err
		}
		if to.Journal == "" {
			return nil
		}
		maxBlocks := tree.Size/blockSize + tree.Entries
		if maxBlocks <= size/blockSize {
			return nil
		}
		// The volume may have outgrown its size, so the copy would keep the space that the journal has borrowed.
		journal, err := os.Stat(to.Journal)
		if err != nil {
			return err
		}
		return lease.Keep(journal.Size())
	})
	endErr := lease.End()
	return cmp.Or(endErr, err)
}

// reserve returns a function that fails before a transfer exceeds its lease. Applying a journal can take its size
// again, and cannot be interrupted.
func reserve(lease *space.Lease, journaled bool) func(bytes int64) error {
	var stored, allowed int64
	return func(bytes int64) error {
		stored += bytes
		if stored <= allowed {
			return nil
		}
		need := bytes
		if journaled {
			need += stored
		}
		left, err := lease.Ensure(need)
		if journaled {
			left /= 2
		}
		allowed = stored + min(left, reserveStep)
		return err
	}
}

// Apply implements replica.Disk. It cannot be cancelled, because the copy is unusable until it has finished.
func (d Disk) Apply(v replica.Volume) error {
	if _, err := os.Lstat(d.journal(v)); err != nil {
		return ignoreMissing(err)
	}
	if err := delta.Apply(context.Background(), d.journal(v), d.path(v, replica.Copy)); err != nil {
		return err
	}
	return d.removeJournal(v)
}

func (d Disk) removeJournal(v replica.Volume) error {
	if err := directory.Remove(d.journal(v)); err != nil {
		return err
	}
	return durable.SyncDir(d.home(v))
}
