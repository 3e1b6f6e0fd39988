package filetree

import (
	"cmp"
	"context"
	"hash/maphash"
	"os"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/musterhq/muster/internal/process/budget"
)

// The memory in bytes for a file in the two maps of a Thin, and for a part.
const thinFileCost, partCost = 200, 56

// Thin is the state of a Mirror whose copy omits the content that a Receiver holds.
type Thin struct {
	memory *budget.Account

	mu sync.Mutex
	// held has the parts that the Receiver has taken, by source file. They are only candidates, which each pass
	// checks against the content, so a reused inode number does no harm. The slices are never modified.
	held map[inodeID][]Part
	// files describes the regular files of the copy.
	files map[inodeID]thinFile
}

type thinFile struct {
	source inodeID
	// omitted has the parts that equalled the source in the last pass. The copy's bytes in their ranges are meaningless.
	omitted []Part
}

// NewThin returns the state for one Mirror and one Receiver.
func NewThin(memory *budget.Account) *Thin {
	return &Thin{memory: memory, held: map[inodeID][]Part{}, files: map[inodeID]thinFile{}}
}

// Upload is like Sync, but passes new content to a Receiver instead of copying it. The Mirror must be thin. If the
// Receiver loses content that it has taken, discard the Mirror.
func (m *Mirror) Upload(ctx context.Context, to Receiver) (Stats, error) {
	return m.sync(ctx, false, to)
}

// Describe is the Description of a thin copy after a complete pass.
//
// A regular file gets the inode number of its source. It gets the source's ctime only if every later write must change
// that ctime, so a Receiver may Recall the file by its Stamp. Nothing identifies the copy, which differs every time.
func (m *Mirror) Describe(e Entry) (Entry, []Part) {
	id := e.id()
	e.ChangeTime = time.Unix(0, 0)
	if !e.Mode.IsRegular() {
		if e.Mode.IsDir() || e.Links == 1 {
			e.Inode = 0
		}
		return e, nil
	}
	if stamp, isReliable := m.copied[id]; isReliable {
		e.ChangeTime = time.Unix(0, stamp.ChangeTime)
	}
	file := m.Thin.files[id]
	e.FileSystem = file.source.fileSystem
	e.Inode = file.source.inode
	return e, file.omitted
}

// recall returns the parts of a file that an Upload need not read.
func (p *pass) recall(ctx context.Context, e Entry) ([]Part, error) {
	if p.receiver == nil || e.Size == 0 {
		return nil, nil
	}
	return p.receiver.Recall(ctx, e)
}

// omit decides which parts the file of the copy with an ID omits, and returns them.
func (p *pass) omit(ctx context.Context, id inodeID, to *File, from *os.File, recalled []Part) (omitted []Part, err error) {
	if p.Thin == nil {
		return nil, nil
	}
	omitted = recalled
	if recalled == nil {
		omitted, err = p.copier.matching(ctx, from, to.entry, p.Thin.candidates(to.entry))
	}
	if err == nil && recalled == nil && p.receiver != nil {
		omitted, err = p.upload(ctx, to, from, omitted)
	}
	if err != nil {
		return nil, err
	}
	return omitted, p.Thin.record(id, thinFile{source: to.entry.id(), omitted: omitted})
}

// upload passes everything but the matching parts to the Receiver, and returns all parts that it then holds.
func (p *pass) upload(ctx context.Context, to *File, from *os.File, matching []Part) ([]Part, error) {
	parts := slices.Clone(matching)
	for gap := range (Extent{Length: to.entry.Size}).Without(matching) {
		stored, err := p.receiver.Store(ctx, from, gap.Offset, gap.Offset+gap.Length)
		if err != nil {
			return nil, wrap("upload", to.entry.Path, err)
		}
		for _, part := range stored {
			p.uploaded.Add(part.Length)
		}
		parts = append(parts, stored...)
	}
	slices.SortFunc(parts, func(a, b Part) int { return cmp.Compare(a.Offset, b.Offset) })
	// What earlier passes have copied is no longer needed.
	if err := to.Punch(0, to.entry.Size); err != nil {
		return nil, err
	}
	return parts, p.Thin.hold(to.entry.id(), parts)
}

// candidates returns the held parts that are within a source file's size.
func (t *Thin) candidates(e Entry) []Part {
	t.mu.Lock()
	defer t.mu.Unlock()
	parts := t.held[e.id()]
	for len(parts) > 0 && parts[len(parts)-1].End() > e.Size {
		parts = parts[:len(parts)-1]
	}
	return parts
}

func (t *Thin) hold(source inodeID, parts []Part) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.memory.Release(partCost * int64(len(t.held[source])))
	t.held[source] = parts
	return t.memory.Take(partCost * int64(len(parts)))
}

func (t *Thin) record(id inodeID, file thinFile) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if old, exists := t.files[id]; exists {
		t.memory.Release(old.cost())
	}
	t.files[id] = file
	return t.memory.Take(file.cost())
}

func (f thinFile) cost() int64 { return thinFileCost + partCost*int64(len(f.omitted)) }

// matching returns the parts whose content a file still has.
func (c *copier) matching(ctx context.Context, f *os.File, e Entry, parts []Part) ([]Part, error) {
	const partsPerSegment = 32
	matches := make([]bool, len(parts))
	segments, ctx := errgroup.WithContext(ctx)
	segments.Go(func() error {
		for first := 0; first < len(parts); first += partsPerSegment {
			err := c.start(ctx, segments, func(buf []byte) error {
				for i := first; i < min(first+partsPerSegment, len(parts)); i++ {
					sum, err := checksumOf(ctx, f, parts[i], buf[:chunkSize])
					if err != nil {
						return wrap("read", e.Path, err)
					}
					matches[i] = sum == parts[i].Sum
				}
				return nil
			})
			if err != nil {
				return err
			}
		}
		return nil
	})
	if err := segments.Wait(); err != nil {
		return nil, err
	}
	var same []Part
	for i, part := range parts {
		if matches[i] {
			same = append(same, part)
		}
	}
	return same, nil
}

// checksumOf returns the Checksum of what a file now has in the range of a part.
func checksumOf(ctx context.Context, f *os.File, part Part, buf []byte) (uint64, error) {
	var sum maphash.Hash
	sum.SetSeed(checksumSeed)
	for at := part.Offset; at < part.End(); at += int64(len(buf)) {
		chunk := buf[:min(part.End()-at, int64(len(buf)))]
		if err := ReadPadded(f, chunk, at); err != nil {
			return 0, err
		}
		_, _ = sum.Write(chunk)
	}
	return sum.Sum64(), ctx.Err()
}
