package restic

import (
	"context"
	"errors"
	"os"
	"slices"
	"strings"
	"sync"

	"github.com/musterhq/muster/internal/linux/filetree"
	"github.com/musterhq/muster/internal/process/budget"
)

// Upload stores the content of files that are in use, for a later SaveThinTree. It saves no tree. The caller ensures
// that one Shared lock is held from the start of the Upload until the snapshot is saved.
type Upload struct {
	reader   *reader
	parent   ID
	progress func(Progress)
	done     Progress
	// seen has the blobs of the earlier rounds, which the reader's index lacks.
	seen map[blobKey]bool
}

// NewUpload returns an Upload, which the caller closes. parent is zero, or a tree from SaveThinTree whose files need
// not be read while they have the same stamps. progress is as for SaveTree.
func (r *Repository) NewUpload(ctx context.Context, parent ID, progress func(Progress)) (*Upload, error) {
	memory := budget.Open(ctx)
	rd, err := r.newReader(ctx, memory)
	if err != nil {
		memory.Close()
		return nil, err
	}
	return &Upload{reader: rd, parent: parent, progress: progress, seen: map[blobKey]bool{}}, nil
}

// Close releases the Upload's memory.
func (u *Upload) Close() { u.reader.memory.Close() }

// Round calls pass with a receiver. If Round returns nil, the receiver's parts are stored and indexed. Otherwise the Upload
// must not be used again.
func (u *Upload) Round(ctx context.Context, pass func(context.Context, filetree.Receiver) error) error {
	r := &receiver{reader: u.reader, zeros: zeroIDs{}, done: u.done, progress: u.progress}
	_, err := u.reader.repo.write(ctx, u.reader.memory, u.reader.index, func(ctx context.Context, w *writer) error {
		w.seen = u.seen
		r.writer = w
		if err := r.enter(ctx, node{}, u.parent); err != nil {
			return err
		}
		defer r.forget(0)
		return pass(ctx, r)
	})
	u.done = r.done
	u.parent = ID{} // Later rounds visit only files that have changed.
	return err
}

// receiver implements filetree.Receiver. Its stack has the parent's directories down to the last file of Recall.
type receiver struct {
	backup
	// cutting guards the cutter and the progress.
	cutting sync.Mutex
}

func (r *receiver) Recall(ctx context.Context, e filetree.Entry) ([]filetree.Part, error) {
	names := strings.Split(rootName+"/"+e.Path, "/")
	last := len(names) - 1
	for i, name := range names[:last] {
		if i+1 < len(r.stack) && string(r.stack[i+1].node.Name) == name {
			continue
		}
		r.forget(i + 1)
		if err := r.enter(ctx, node{Name: fileName(name)}, r.stack[i].previousNode(name).Subtree); err != nil {
			return nil, err
		}
	}
	now := nodeOf(names[last], e)
	old := r.stack[last].previousNode(names[last])
	if !r.unchanged(&now, &old) {
		return nil, nil
	}
	var parts []filetree.Part
	var at int64
	for _, run := range old.Content {
		length := run.count * r.reader.index.first[blobKey{run.id, dataBlob}].plainSize()
		parts = append(parts, filetree.Part{Offset: at, Length: length, ID: run.id})
		at += length
	}
	if at != e.Size {
		return nil, nil
	}
	return parts, nil
}

// forget drops directories until depth of them remain.
func (r *receiver) forget(depth int) {
	for _, d := range r.stack[depth:] {
		r.previous -= d.previousWeight
		r.reader.memory.Release(d.previousWeight)
	}
	r.stack = slices.Delete(r.stack, depth, len(r.stack))
}

func (r *receiver) Store(ctx context.Context, f *os.File, offset, end int64) (parts []filetree.Part, err error) {
	r.cutting.Lock()
	defer r.cutting.Unlock()
	r.cutter.content = nil
	r.cutter.note = func(p filetree.Part) { parts = append(parts, p) }
	err = r.saveSpan(ctx, f, offset, end)
	if errors.Is(err, filetree.ErrChanged) { // The file has shrunk, so the next pass reads it again.
		err = r.cutter.settle(ctx, 0)
	}
	return parts, err
}
