package delta

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"

	"github.com/musterhq/muster/internal/linux/filetree"
	"github.com/musterhq/muster/internal/process/budget"
)

// ErrBase reports that the copy is not the generation that the sender assumed.
var ErrBase = errors.New("copy differs from the sender's base")

// entryCost is the disk space that a new name is assumed to take.
const entryCost = 4 << 10

// Destination says where Receive stores a tree.
type Destination struct {
	// Dir is the existing directory of the copy. Nothing else may change it.
	Dir string
	// Journal is the file that receives the changes, outside Dir. Dir stays
	// untouched until Apply. The file appears only when it is complete and
	// durable, and Receive fails with fs.ErrExist if it exists already. A crash
	// may leave Journal+".partial", which the next Receive replaces.
	//
	// If Journal is empty, Receive changes Dir directly. Use that for a first
	// copy: Dir is incomplete until Receive succeeds, and a retry resumes it.
	Journal string
	// Reserve, if set, is called before about that many bytes are stored. An
	// error ends the transfer. Apply needs at most the same space again.
	Reserve func(bytes int64) error
}

// sink takes the records of a journal.
type sink interface {
	write(record) error
	// commit makes the records durable.
	commit() error
	close()
}

// Receive receives one tree from Send. When it succeeds, the journal or the
// first copy is durable. When it fails, it leaves no journal.
func Receive(ctx context.Context, stream io.ReadWriter, to Destination) (Stats, error) {
	r := receiver{in: decoder{r: stream}, out: encoder{w: stream}, to: to, claimed: map[[2]uint64]bool{}}
	r.memory = budget.Open(ctx)
	defer r.memory.Close()
	if err := r.run(ctx); err != nil {
		return r.stats, fmt.Errorf("receive tree: %w", err)
	}
	return r.stats, nil
}

type receiver struct {
	in     decoder
	out    encoder
	to     Destination
	sink   sink
	tree   *filetree.Reader
	check  checker
	stats  Stats
	memory *budget.Account
	// claimed has the hard-linked files of the copy that an entry already edits.
	claimed map[[2]uint64]bool
	// old is the copy's version of the current file, or nil.
	old    *os.File
	window []byte
}

func (r *receiver) run(ctx context.Context) (err error) {
	if err := r.memory.Take(windowSize + maxFrame); err != nil {
		return err
	}
	if r.tree, err = filetree.NewReader(r.to.Dir); err != nil {
		return err
	}
	defer r.tree.Close()
	defer r.closeOld()
	if r.to.Journal == "" {
		r.sink, err = newApplier(r.to.Dir)
	} else {
		r.sink, err = newJournal(r.to.Journal)
	}
	if err != nil {
		return err
	}
	defer r.sink.close()
	if _, err := r.in.expect(kindVersion); err != nil {
		return err
	}
	for ctx.Err() == nil {
		rec, err := r.in.read()
		if err == nil {
			err = r.check.next(rec)
		}
		switch {
		case err != nil:
		case rec.kind == kindEnd:
			return r.finish()
		case rec.kind == kindEntry, rec.kind == kindUnchanged:
			err = r.entry(rec)
		case rec.kind == kindQuery:
			err = r.query(rec)
		case rec.kind == kindData, rec.kind == kindHole:
			err = r.content(rec)
		default:
			err = unexpected(rec)
		}
		if err != nil {
			return err
		}
	}
	return context.Cause(ctx)
}

func (r *receiver) finish() error {
	err := r.sink.commit()
	if err == nil {
		err = r.out.send(record{kind: kindEnd})
	}
	if err != nil && r.to.Journal != "" {
		_ = os.Remove(r.to.Journal)
	}
	return err
}

func (r *receiver) closeOld() {
	if r.old != nil {
		_ = r.old.Close()
		r.old = nil
	}
}

// entry decides whether a file is edited or created. The journal records the
// decision, because a replay sees a copy that is partly updated.
func (r *receiver) entry(rec record) error {
	r.closeOld()
	if err := r.memory.Take(fileCost); err != nil {
		return err
	}
	r.stats.Entries++
	e, unchanged := rec.entry, rec.kind == kindUnchanged
	if e.HasContent() {
		r.stats.Size += e.Size
		f, old, err := r.tree.Open(e.Path)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		r.old = f
		id := [2]uint64{old.FileSystem, old.Inode}
		if r.claimed[id] {
			r.closeOld()
		} else if f != nil && old.Links > 1 {
			r.claimed[id] = true
		}
		if r.old != nil {
			rec.kind = kindEdit
		}
		unchanged = unchanged && (r.old == nil || old.Size != e.Size)
	}
	if unchanged {
		return fmt.Errorf("file %.200q: %w", e.Path, ErrBase)
	}
	cost := 64 + len(e.Path) + len(e.Target) + len(e.LinkTo)
	for _, x := range e.Xattrs {
		cost += len(x.Name) + len(x.Value)
	}
	if r.old == nil {
		cost += entryCost
	}
	return r.store(rec, cost)
}

func (r *receiver) readOld(rec record) error {
	r.window = grow(r.window, rec.length)
	return filetree.ReadPadded(r.old, r.window, rec.offset)
}

func (r *receiver) query(rec record) error {
	var hashes []byte
	if r.old != nil {
		if err := r.readOld(rec); err != nil {
			return err
		}
		hashes = appendHashes(nil, r.window)
	}
	return r.out.send(record{kind: kindHashes, data: hashes})
}

func (r *receiver) content(rec record) error {
	r.stats.Transferred += int64(len(rec.data))
	if rec.kind == kindHole && r.old == nil {
		return nil
	}
	// A small file is sent without a query, so it may well be the same.
	if rec.kind == kindData && r.old != nil && r.check.size <= smallFile {
		if err := r.readOld(rec); err != nil || bytes.Equal(r.window, rec.data) {
			return err
		}
	}
	return r.store(rec, 32+len(rec.data))
}

func (r *receiver) store(rec record, cost int) error {
	if r.to.Reserve != nil {
		if err := r.to.Reserve(int64(cost)); err != nil {
			return err
		}
	}
	return r.sink.write(rec)
}
