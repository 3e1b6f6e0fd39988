package restic

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/musterhq/muster/internal/linux/filetree"
	"github.com/musterhq/muster/internal/process/budget"
)

// Backup stores a directory on this machine as a new snapshot, with the Parent, Hostname and Tags of s. It fails
// if a file is replaced or truncated while it is read.
func (r *Repository) Backup(ctx context.Context, dir string, s Snapshot) (saved Snapshot, total Progress, err error) {
	err = r.Shared(ctx, func(ctx context.Context) error {
		parent, err := r.Parent(ctx, s.Parent)
		if err != nil {
			return err
		}
		s.Time, s.Parent = time.Now().UTC(), parent.ID
		if s.Tree, err = r.SaveTree(ctx, dir, parent.Tree, func(p Progress) { total = p }); err != nil {
			return err
		}
		saved, err = r.SaveSnapshot(ctx, s)
		return err
	})
	return saved, total, err
}

// SaveTree stores a directory and returns the tree for SaveSnapshot. The caller ensures that a Shared lock is held.
// A file is not read if the parent tree, which may be zero, has it with the same inode, size, mtime and ctime.
// progress is called often, and must not block.
func (r *Repository) SaveTree(ctx context.Context, dir string, parent ID, progress func(Progress)) (ID, error) {
	return r.SaveThinTree(ctx, dir, nil, parent, progress)
}

// SaveThinTree is SaveTree for a thin copy, whose omitted content an Upload has stored. describe is nil for any other directory.
func (r *Repository) SaveThinTree(
	ctx context.Context, dir string, describe filetree.Description, parent ID, progress func(Progress),
) (tree ID, err error) {
	memory := budget.Open(ctx)
	defer memory.Close()
	rd, err := r.newReader(ctx, memory)
	if err != nil {
		return ID{}, err
	}
	b := &backup{reader: rd, links: map[string]content{}, zeros: zeroIDs{}, describe: describe, progress: progress}
	added, err := r.write(ctx, memory, rd.index, func(ctx context.Context, w *writer) error {
		b.writer = w
		if err := b.enter(ctx, node{}, parent); err != nil {
			return err
		}
		if err := filetree.Walk(ctx, dir, func(e filetree.Entry, open func() (*os.File, error)) error {
			return b.visit(ctx, e, open)
		}); err != nil {
			return err
		}
		if err := b.leave(ctx, 1); err != nil {
			return err
		}
		tree, err = b.stack[0].listing.save(ctx)
		return err
	})
	if err != nil {
		return ID{}, err
	}
	b.done.Added = added
	progress(b.done)
	return tree, nil
}

// backup is the state of a walk.
type backup struct {
	reader *reader
	writer *writer
	// describe is nil unless the directory is a thin copy.
	describe filetree.Description
	// stack has the snapshot's top tree, and then the directories from the root to the current entry.
	stack []directory
	// links has the content of files that have more names, by their first path.
	links    map[string]content
	cutter   cutter
	zeros    zeroIDs
	done     Progress
	progress func(Progress)
	// open and previous are the weights of the stack's listings and of its previous nodes.
	open, previous int64
	// repeated is the sum of the nodes' repeatedBytes.
	repeated int64
}

// directory is a directory whose entries are being stored.
type directory struct {
	node    node
	listing listing
	// weight is that of the listing. below is the largest sum of weights on a path that starts in a subdirectory, which a
	// restore holds in addition.
	weight, below int64
	// previous has the nodes of this directory in the parent snapshot.
	previous       []*node
	previousWeight int64
}

// previousNode returns the node of a name in the parent snapshot, or the zero value.
func (d *directory) previousNode(name string) node {
	byName := func(n *node, name string) int { return strings.Compare(string(n.Name), name) }
	i, ok := slices.BinarySearchFunc(d.previous, name, byName)
	if !ok {
		return node{}
	}
	return *d.previous[i]
}

func (b *backup) advance(files, bytes int64) {
	b.done = Progress{b.done.Files + files, b.done.Bytes + bytes, b.writer.added.Load()}
	b.progress(b.done)
}

func (b *backup) enter(ctx context.Context, n node, previous ID) error {
	if last := len(b.stack) - 1; last >= 0 {
		b.stack[last].listing.pause()
	}
	d := directory{node: n, listing: listing{writer: b.writer}}
	if previous != (ID{}) {
		switch err := b.recall(ctx, &d, previous); {
		case errors.Is(err, ErrDamaged):
			// The files are read again, and the new snapshot must not depend on this tree or its subtrees.
			b.writer.distrustTrees.Store(true)
			d.previous = nil
		case errors.Is(err, budget.ErrExceeded): // The remaining files are read again.
		case err != nil:
			return err
		}
	}
	b.stack = append(b.stack, d)
	return nil
}

// recall loads the previous nodes of a directory.
func (b *backup) recall(ctx context.Context, d *directory, tree ID) error {
	return b.reader.scan(ctx, tree, func(n *node) error {
		n.Attributes, n.LinkTarget, n.RawLinkTarget = nil, "", nil
		weight := n.weight()
		if b.previous+weight > maxOpenBytes/2 {
			return errOpen
		}
		if err := b.reader.memory.Take(weight); err != nil {
			return err
		}
		b.previous += weight
		d.previous, d.previousWeight = append(d.previous, n), d.previousWeight+weight
		return nil
	})
}

// add appends a node to the listing of the innermost directory.
func (b *backup) add(n *node, additionalLink bool) error {
	d, weight := &b.stack[len(b.stack)-1], n.weight()
	b.repeated += n.repeatedBytes(additionalLink)
	if b.repeated > maxRepeatedBytes {
		return errRepeated
	}
	if b.open+weight+d.below > maxOpenBytes {
		return errOpen
	}
	if err := b.reader.memory.Take(weight); err != nil {
		return err
	}
	b.open += weight
	d.weight += weight
	return d.listing.add(n)
}

// leave stores directories until depth of them remain.
func (b *backup) leave(ctx context.Context, depth int) (err error) {
	for len(b.stack) > depth && err == nil {
		last := len(b.stack) - 1
		d := b.stack[last]
		b.stack = slices.Delete(b.stack, last, last+1)
		b.open -= d.weight
		b.previous -= d.previousWeight
		b.reader.memory.Release(d.weight + d.previousWeight)
		b.stack[last-1].below = max(b.stack[last-1].below, d.weight+d.below)
		if d.node.Subtree, err = d.listing.save(ctx); err == nil {
			err = b.add(&d.node, false)
		}
	}
	return err
}

func (b *backup) visit(ctx context.Context, e filetree.Entry, open func() (*os.File, error)) (err error) {
	name, depth := rootName, 1
	if e.Path != filetree.Root {
		name, depth = path.Base(e.Path), 2+strings.Count(e.Path, "/")
	}
	if err := b.leave(ctx, depth); err != nil {
		return err
	}
	b.advance(1, 0)
	var omitted []filetree.Part
	if b.describe != nil {
		e, omitted = b.describe(e)
	}
	n := nodeOf(name, e)
	old := b.stack[depth-1].previousNode(name)
	switch {
	case n.Type == dirNode:
		return b.enter(ctx, n, old.Subtree)
	case n.Type != fileNode:
	case e.LinkTo != "":
		n.Content = b.links[e.LinkTo]
	case n.Size == 0:
		n.Content = content{}
	case b.describe == nil && b.unchanged(&n, &old): // In a thin copy, equal stamps may both lack their ctime.
		n.Content = old.Content
		b.advance(0, n.Size)
	default:
		n.Content, err = b.saveFile(ctx, open, n.Size, omitted)
	}
	if err == nil {
		err = b.add(&n, e.LinkTo != "")
	}
	if err == nil && e.HasContent() && e.Links > 1 {
		b.links[e.Path] = n.Content
		err = b.reader.memory.Take(int64(keyCost + runCost*len(n.Content)))
	}
	if err != nil {
		return fmt.Errorf("back up %.200q: %w", e.Path, err)
	}
	return nil
}

func (b *backup) unchanged(n, old *node) bool {
	return old.Type == fileNode && old.Inode == n.Inode && old.Size == n.Size && old.ModTime.Equal(n.ModTime) && old.ChangeTime.Equal(n.ChangeTime) &&
		!slices.ContainsFunc(old.Content, func(r run) bool { return !b.reader.index.has(blobKey{r.id, dataBlob}) })
}
