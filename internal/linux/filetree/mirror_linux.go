package filetree

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"hash"
	"io"
	"maps"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/internal/process/budget"
)

// Mirror keeps a copy of a tree up to date. It remembers in memory which files
// it has copied, so a new Mirror compares all content once. Nothing else may
// change the copy. Its methods are not safe for concurrent use.
//
// A file of the copy whose Stamp is the same after two passes has the same content.
type Mirror struct {
	// Source and Copy are existing directories. If Source is a regular file instead, Copy gets that file as SingleFile.
	Source, Copy string
	// Settle is how old a file's ctime must be before a pass relies on it to
	// detect the next change. Zero means one second.
	Settle time.Duration
	// Reserve, if set, is called concurrently before that many bytes are
	// written to the copy. An error ends the pass.
	Reserve func(bytes int64) error
	// Thin, if set, lets the copy omit content. The copy is then complete only together with Describe.
	Thin *Thin

	// copied has the source's stamp for each file of the copy that is known to match it.
	copied map[inodeID]Stamp
	// digest covers the paths and stamps of the last pass, if all can be relied on.
	digest []byte
	// ended is the kernel's time at the end of the last pass.
	ended time.Time
	// changes is nil until the first call of TakeChanges.
	changes Changes
	summed  summedFiles
}

// Stats describes a pass, even one that failed.
type Stats struct {
	// Entries counts the names in the source, and Files the regular files that were compared or cloned.
	Entries, Files int64
	// Created counts those of the Files that the copy lacked.
	Created int64
	// Written, Cloned and Uploaded count bytes of content.
	Written, Cloned, Uploaded int64
	// Compared counts the bytes that were read from the copy.
	Compared int64
}

// Sync updates the copy while the source may be changing. The result is not
// consistent, but leaves little work for SyncFrozen. When ctx ends, Sync returns
// its error and keeps the progress. Neither method makes the copy durable.
func (m *Mirror) Sync(ctx context.Context) (Stats, error) { return m.sync(ctx, false, nil) }

// SyncFrozen updates the copy while nothing writes to the source. If it
// succeeds, the copy equals the source. It does not wait for the source's
// writeback, so the next pass reads the changed files again.
func (m *Mirror) SyncFrozen(ctx context.Context) (Stats, error) { return m.sync(ctx, true, nil) }

// Unchanged reports whether the source is certain to be as the last pass left
// the copy. It reads no content and writes nothing.
func (m *Mirror) Unchanged(ctx context.Context) (bool, error) {
	if m.digest == nil {
		return false, nil
	}
	digest := sha256.New()
	w := walker{visit: func(e Entry, _ place) error { addStamp(digest, e); return nil }}
	if err := w.run(ctx, m.Source); err != nil {
		return false, err
	}
	return !w.raced && string(digest.Sum(nil)) == string(m.digest), nil
}

// TakeChanges returns what the passes since its previous call have written. Its first call starts the recording.
func (m *Mirror) TakeChanges() Changes {
	taken := m.changes
	m.changes = Changes{}
	maps.DeleteFunc(taken, func(_ uint64, c *Change) bool { return c.isUnknown })
	return taken
}

// changeOf returns the record for a file of the copy that is about to be edited to a size, or nil.
func (m *Mirror) changeOf(old *Entry, size int64) *Change {
	if m.changes == nil {
		return nil
	}
	c := m.changes[old.Inode]
	if c == nil {
		c = &Change{Since: old.Stamp(), words: map[int64]uint64{}}
		m.changes[old.Inode] = c
	}
	if size < old.Size {
		c.abandon()
	}
	return c
}

func addStamp(digest hash.Hash, e Entry) {
	s := e.Stamp()
	b := append([]byte(e.Path), 0)
	for _, n := range [...]uint64{s.Inode, uint64(s.Size), uint64(s.ModTime), uint64(s.ChangeTime)} {
		b = binary.LittleEndian.AppendUint64(b, n)
	}
	_, _ = digest.Write(b)
}

// fileCost is the memory in bytes for a file in Mirror.copied and pass.claimed.
const fileCost = 120

// pass is one update of the copy.
type pass struct {
	*Mirror
	frozen  bool
	builder *Builder
	files   *errgroup.Group
	copier  *copier
	stamps  hash.Hash
	memory  *budget.Account
	// claimed has the files of the copy that already stand for a source file.
	claimed map[inodeID]bool
	// receiver is nil unless the pass is an Upload.
	receiver Receiver
	uploaded atomic.Int64

	mu sync.Mutex // guards copied and unsure
	// unsure is set if a later change might not show in the stamps.
	unsure bool
}

func (m *Mirror) sync(ctx context.Context, frozen bool, receiver Receiver) (Stats, error) {
	m.digest = nil
	if m.copied == nil {
		m.copied = map[inodeID]Stamp{}
	}
	builder, err := NewUpdater(m.Copy)
	if err != nil {
		return Stats{}, err
	}
	defer builder.Close()
	builder.interrupted = ctx.Err
	m.awaitTick(builder.root, frozen)
	defer func() { m.ended = kernelTime() }()

	files, ctx := errgroup.WithContext(ctx)
	p := &pass{
		Mirror: m, frozen: frozen, builder: builder, files: files, copier: newCopier(m.Reserve),
		stamps: sha256.New(), claimed: map[inodeID]bool{}, memory: budget.Open(ctx), receiver: receiver,
	}
	defer p.memory.Close()
	if err := p.memory.Take(int64(cap(p.copier.buffers)) * 2 * chunkSize); err != nil {
		return Stats{}, err
	}
	files.SetLimit(cap(p.copier.buffers) + 1)
	var stats Stats
	w := walker{visit: func(e Entry, source place) error { return p.visit(ctx, e, source, &stats) }}
	files.Go(func() error { return w.run(ctx, m.Source) })
	err = files.Wait()
	stats.Written, stats.Cloned = p.copier.written.Load(), p.copier.cloned.Load()
	stats.Uploaded = p.uploaded.Load()
	stats.Compared = p.copier.compared.Load()
	if err == nil && frozen && w.raced {
		err = wrap("copy", m.Source, ErrChanged)
	}
	if err == nil {
		err = builder.Finish()
	}
	if err != nil {
		return stats, err
	}
	for id := range m.copied {
		if !p.claimed[id] {
			delete(m.copied, id)
		}
	}
	m.summed.keepOnly(p.claimed)
	if !p.unsure && !w.raced {
		m.digest = p.stamps.Sum(nil)
	}
	return stats, nil
}

func (p *pass) visit(ctx context.Context, e Entry, source place, stats *Stats) (err error) {
	stats.Entries++
	addStamp(p.stamps, e)
	if e.HasContent() {
		err = p.visitFile(ctx, e, source, stats)
	} else {
		if !p.settled(e) {
			p.doubt()
		}
		if err = source.complete(&e); err == nil {
			err = p.builder.Add(e)
		}
	}
	if errors.Is(err, ErrChanged) && !p.frozen && !e.Mode.IsDir() {
		return errOmit
	}
	return err
}

func (p *pass) visitFile(ctx context.Context, e Entry, source place, stats *Stats) error {
	if err := p.memory.Take(fileCost); err != nil {
		return err
	}
	target, old, err := p.builder.advance(e)
	if err != nil {
		return err
	}
	reuse := old != nil && old.Mode.IsRegular() && !p.claimed[old.id()]
	if reuse && p.matches(old.id(), e) {
		p.claimed[old.id()] = true
		return nil
	}
	recalled, err := p.recall(ctx, e)
	if err != nil {
		return err
	}
	var from *os.File
	if err = source.complete(&e); err == nil {
		from, err = source.open(e)
	}
	if err != nil {
		return err
	}
	var to *File
	var change *Change
	var sums blockSums
	if reuse && p.Thin == nil {
		sums = p.summed.resize(old.id(), e.Size)
	}
	if reuse {
		change = p.changeOf(old, e.Size)
		to, err = target.edit(e)
	} else {
		stats.Created++
		to, err = target.create(old, e)
	}
	// A new file may have the inode number of a removed one, even if it is incomplete.
	created, statErr := target.stat(target.name)
	id := created.id()
	p.forget(id)
	if !reuse {
		delete(p.changes, created.Inode)
		p.summed.remove(id)
	}
	if err == nil && statErr != nil {
		err = errors.Join(statErr, to.file.Close())
	}
	if err != nil {
		return wrap("create", e.Path, errors.Join(err, from.Close()))
	}
	to.change = change
	to.sums = sums
	p.claimed[id] = true
	stats.Files++
	p.files.Go(func() error {
		reliable := recalled != nil || (!p.frozen && p.settled(e) && armTimestamps(from))
		omitted, err := p.omit(ctx, id, to, from, recalled)
		if err == nil {
			err = p.copier.copy(ctx, to, from, omitted)
		}
		if err := errors.Join(err, to.Close(), from.Close()); err != nil {
			return err
		}
		p.mu.Lock()
		defer p.mu.Unlock()
		if reliable {
			p.copied[id] = e.Stamp()
		} else {
			p.unsure = true
		}
		return nil
	})
	return nil
}

func (p *pass) matches(id inodeID, e Entry) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	stamp, ok := p.copied[id]
	return ok && stamp == e.Stamp()
}

func (p *pass) forget(id inodeID) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.copied, id)
}

func (p *pass) doubt() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.unsure = true
}

// settled reports whether a change from now on would get a later ctime, and a
// direct write that set this ctime has had time to complete.
func (m *Mirror) settled(e Entry) bool {
	age := cmp.Or(m.Settle, time.Second)
	if e.ChangeTime.Nanosecond() == 0 { // The file system may store whole seconds.
		age += time.Second
	}
	return e.ChangeTime.Add(age).Before(kernelTime())
}

// awaitTick waits until this pass gives files a later ctime than the last pass did.
func (m *Mirror) awaitTick(root directory, frozen bool) {
	var unit time.Duration
	if e, _ := root.stat(""); !frozen && e.ChangeTime.Nanosecond() == 0 {
		unit = time.Second
	}
	for kernelTime().Truncate(unit).Equal(m.ended.Truncate(unit)) {
		_ = unix.Nanosleep(&unix.Timespec{Nsec: 1e6}, nil)
	}
}

// kernelTime reads the clock that timestamps come from, which tests do not virtualize.
func kernelTime() time.Time {
	var t unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_REALTIME_COARSE, &t)
	return time.Unix(t.Unix())
}

// armTimestamps reports whether every later write to f will change its ctime.
// A write through mmap does so only if the page is clean, so the file is
// written back. Memory file systems never clean a page.
func armTimestamps(f *os.File) bool {
	fd := int(f.Fd())
	var s unix.Statfs_t
	if unix.Fstatfs(fd, &s) != nil {
		return false
	}
	// write(2) sets the ctime before it copies data. Seeking (ext4, btrfs) and
	// reading (XFS) wait for the inode lock that it holds.
	_, _ = f.Seek(0, unix.SEEK_DATA)
	if _, err := f.ReadAt(make([]byte, 1), 0); err != nil && !errors.Is(err, io.EOF) {
		return false
	}
	switch uint32(s.Type) {
	case unix.TMPFS_MAGIC, unix.RAMFS_MAGIC:
		return false
	case unix.EXT4_SUPER_MAGIC, unix.XFS_SUPER_MAGIC, unix.BTRFS_SUPER_MAGIC:
		return unix.SyncFileRange(fd, 0, 0, unix.SYNC_FILE_RANGE_WRITE_AND_WAIT) == nil
	default:
		return unix.Fdatasync(fd) == nil
	}
}
