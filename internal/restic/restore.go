package restic

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"os"
	"path"

	"golang.org/x/sync/errgroup"

	"github.com/musterhq/muster/internal/linux/filetree"
	"github.com/musterhq/muster/internal/process/budget"
)

const (
	// batchSteps bounds the entries and blobs of a batch.
	batchSteps = 1024
	// batchesAhead is the number of batches that wait behind the batch that is being written.
	batchesAhead = 2
)

// Restore writes a snapshot to an empty directory on this machine, and syncs it. After an error, the directory's
// content is incomplete.
func (r *Repository) Restore(ctx context.Context, snapshot ID, dir string) error {
	return r.Reading(ctx, func(ctx context.Context) error {
		s, err := r.Snapshot(ctx, snapshot)
		if err != nil {
			return err
		}
		return r.restore(ctx, s.Tree, "", dir, filetree.NewBuilder, func(Progress) {})
	})
}

// RestoreTree is like Restore for a snapshot's tree, and takes no lock. progress is called often, and must not block.
//
// dir may have the files of an interrupted restore. Their content is kept as far as it matches the tree, and everything else
// in dir is deleted.
func (r *Repository) RestoreTree(ctx context.Context, tree ID, dir string, progress func(Progress)) error {
	return r.RestoreSubtree(ctx, tree, "", dir, progress)
}

// RestoreSubtree is like RestoreTree for the directory at a clean relative path. If the path is a regular file, dir gets that
// file as filetree.SingleFile.
func (r *Repository) RestoreSubtree(ctx context.Context, tree ID, subdirectory, dir string, progress func(Progress)) error {
	return r.restore(ctx, tree, subdirectory, dir, filetree.NewUpdater, progress)
}

func (r *Repository) restore(
	ctx context.Context, tree ID, subdirectory, dir string, newBuilder func(dir string) (*filetree.Builder, error), progress func(Progress),
) error {
	memory := budget.Open(ctx)
	defer memory.Close()
	rd, err := r.newReader(ctx, memory)
	if err != nil {
		return err
	}
	top, err := rd.lookup(ctx, tree, subdirectory)
	if err != nil {
		return err
	}
	builder, err := newBuilder(dir)
	if err != nil {
		return err
	}
	defer builder.Close()
	earlier, err := openEarlier(dir)
	if err != nil {
		return err
	}
	defer earlier.close()
	group, ctx := errgroup.WithContext(ctx)
	p := &planner{reader: rd, group: group, batches: make(chan *batch, batchesAhead), next: new(batch), links: map[inode]string{}, zeros: zeroIDs{}}
	p.earlier = earlier
	group.Go(func() error {
		defer close(p.batches)
		if err := p.visitTop(ctx, top); err != nil {
			return err
		}
		return p.flush(ctx)
	})
	group.Go(func() error { return build(ctx, builder, p.batches, progress) })
	if err := group.Wait(); err != nil {
		return err
	}
	if err := builder.Finish(); err != nil {
		return err
	}
	return builder.Flush()
}

// nodes loads a directory. The caller releases its weight.
func (r *reader) nodes(ctx context.Context, tree ID) (nodes []*node, weight int64, err error) {
	err = r.scan(ctx, tree, func(n *node) error {
		nodes, weight = append(nodes, n), weight+n.weight()
		return r.memory.Take(n.weight())
	})
	return nodes, weight, err
}

// step creates an entry, or else appends a blob, a hole or kept bytes to the latest entry.
type step struct {
	entry *filetree.Entry
	// edit is set if the entry's file exists, and keeps its content.
	edit       bool
	blob       location
	hole, kept int64
}

// batch is a sequence of steps whose blobs are loaded together.
type batch struct {
	steps []step
	// wanted has the blobs that are not holes, and size is the memory for them and for the entries.
	wanted []location
	size   int64
	loaded chan map[blobKey][]byte
}

// planner walks a snapshot ahead of the writes.
type planner struct {
	reader  *reader
	group   *errgroup.Group
	batches chan *batch
	next    *batch
	links   map[inode]string
	zeros   zeroIDs
	earlier *earlierRestore
	// order rejects invalid entries before the planner descends into them.
	order filetree.Order
}

func (p *planner) visitTop(ctx context.Context, top *node) error {
	if top.Type == dirNode {
		return p.visit(ctx, filetree.Root, top)
	}
	root := filetree.Entry{Path: filetree.Root, Mode: fs.ModeDir | 0o700, UID: uint32(os.Geteuid()), GID: uint32(os.Getegid()), ModTime: top.ModTime}
	if _, err := p.order.Next(root); err != nil {
		return err
	}
	if err := p.add(ctx, step{entry: &root}); err != nil {
		return err
	}
	return p.visit(ctx, filetree.SingleFile, top)
}

func (p *planner) visit(ctx context.Context, at string, n *node) error {
	e := n.entry(at)
	if id := (inode{n.DeviceID, n.Inode}); n.Links > 1 && n.Type != dirNode {
		e.LinkTo = p.links[id]
		if e.LinkTo == "" {
			p.links[id] = at
			if err := p.reader.memory.Take(int64(keyCost + len(at))); err != nil {
				return err
			}
		}
	}
	if _, err := p.order.Next(e); errors.Is(err, budget.ErrExceeded) {
		return err
	} else if err != nil {
		return damaged("%v", err)
	}
	if n.Type != typeName(n.Mode) {
		return damaged("the mode of %.200q does not match its type", at)
	}
	p.next.size += int64(len(at)) + n.attributeWeight()
	if err := p.add(ctx, step{entry: &e, edit: p.earlier.open(e)}); err != nil {
		return err
	}
	if e.HasContent() {
		return p.addContent(ctx, at, n)
	}
	if n.Type != dirNode {
		return nil
	}
	children, weight, err := p.reader.nodes(ctx, n.Subtree)
	for i := 0; i < len(children) && err == nil; i++ {
		name := string(children[i].Name)
		if !filetree.ValidName(name) {
			return damaged("%.200q has an entry with the invalid name %.80q", at, name)
		}
		err = p.visit(ctx, path.Join(at, name), children[i])
	}
	p.reader.memory.Release(weight)
	return err
}

func (p *planner) addContent(ctx context.Context, at string, n *node) error {
	var total int64
	for _, r := range n.Content {
		l, err := p.reader.index.find(blobKey{r.id, dataBlob})
		if err != nil {
			return err
		}
		size := l.plainSize()
		total += size * r.count
		if total > n.Size {
			break
		}
		if err := p.addRun(ctx, l, r.count); err != nil {
			return err
		}
	}
	if total != n.Size {
		return damaged("the content of %.200q does not match its size", at)
	}
	return nil
}

func (p *planner) addRun(ctx context.Context, l location, count int64) (err error) {
	size := l.plainSize()
	if size == 0 || ((size == smallZeros || size == largeZeros) && l.ID == p.zeros.of(size)) {
		p.earlier.skip(size * count)
		return p.add(ctx, step{hole: size * count})
	}
	for ; count > 0 && err == nil; count-- {
		if p.earlier.has(l.ID, size) {
			err = p.add(ctx, step{kept: size})
			continue
		}
		p.next.wanted, p.next.size = append(p.next.wanted, l), p.next.size+size
		err = p.add(ctx, step{blob: l})
	}
	return err
}

func (p *planner) add(ctx context.Context, s step) error {
	p.next.steps = append(p.next.steps, s)
	if len(p.next.steps) < batchSteps && p.next.size < batchBytes {
		return nil
	}
	return p.flush(ctx)
}

func (p *planner) flush(ctx context.Context) error {
	b := p.next
	p.next, b.loaded = new(batch), make(chan map[blobKey][]byte, 1)
	if err := send(ctx, p.batches, b); err != nil {
		return err
	}
	p.group.Go(func() error {
		blobs, err := p.reader.loadAll(ctx, b.wanted)
		if err == nil {
			b.loaded <- blobs
		}
		return err
	})
	return nil
}

// build performs the steps.
func build(ctx context.Context, builder *filetree.Builder, batches <-chan *batch, progress func(Progress)) (err error) {
	w := treeWriter{builder: builder}
	defer func() { err = cmp.Or(err, w.closeFile()) }()
	for b := range batches {
		blobs, err := receive(ctx, b.loaded)
		if err != nil {
			return err
		}
		for _, s := range b.steps {
			if err := w.perform(s, blobs); err != nil {
				return err
			}
		}
		progress(w.done)
	}
	return nil
}

// treeWriter is the state of build.
type treeWriter struct {
	builder *filetree.Builder
	// file is the latest entry if that has content, and offset is where its next step writes.
	file   *filetree.File
	offset int64
	done   Progress
}

func (w *treeWriter) perform(s step, blobs map[blobKey][]byte) (err error) {
	length := s.kept
	switch {
	case s.entry != nil:
		return w.begin(*s.entry, s.edit)
	case s.blob.blob != nil:
		length = s.blob.plainSize()
		_, err = w.file.WriteAt(blobs[s.blob.blobKey], w.offset)
	case s.hole > 0:
		length = s.hole
		err = w.file.Punch(w.offset, s.hole)
	}
	w.offset += length
	w.done.Bytes += length
	return err
}

func (w *treeWriter) begin(e filetree.Entry, edit bool) (err error) {
	if err := w.closeFile(); err != nil {
		return err
	}
	w.done.Files++
	switch {
	case edit:
		w.file, err = w.builder.Edit(e)
	case e.HasContent():
		w.file, err = w.builder.Create(e)
	default:
		err = w.builder.Add(e)
	}
	return err
}

func (w *treeWriter) closeFile() error {
	file := w.file
	w.file = nil
	w.offset = 0
	if file == nil {
		return nil
	}
	return file.Close()
}
