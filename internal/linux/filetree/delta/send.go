package delta

import (
	"bytes"
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"os"

	"github.com/musterhq/muster/internal/linux/filetree"
	"github.com/musterhq/muster/internal/process/budget"
)

// Index remembers the files of a generation that was sent.
type Index struct {
	// files has a hash of each regular file's path and stamp.
	files map[[16]byte]struct{}
}

func (x Index) has(path string, stamp filetree.Stamp) bool {
	_, ok := x.files[fileKey(path, stamp)]
	return ok
}

func fileKey(path string, stamp filetree.Stamp) [16]byte {
	return hashKey(fmt.Append(nil, stamp, path))
}

func hashKey(b []byte) [16]byte {
	sum := sha256.Sum256(b)
	return [16]byte(sum[:16])
}

// Send sends the tree at dir, which must not change, and returns when Receive
// has made it durable.
//
// With a base, Send does not read files whose filetree.Stamp is unchanged. Pass
// the Index of an earlier Send only if the receiver's copy is exactly that
// generation. Otherwise, and after any error, pass nil: both sides then read
// everything, but still transfer only the differences of large files.
//
// Of a file whose change began at the base, Send reads only the changed pages. changes may be nil.
func Send(ctx context.Context, stream io.ReadWriter, dir string, base *Index, changes filetree.Changes) (*Index, Stats, error) {
	s := sender{out: encoder{w: stream}, in: decoder{r: stream}, changes: changes, next: &Index{files: map[[16]byte]struct{}{}}}
	if base != nil {
		s.base = *base
	}
	if err := s.run(ctx, dir); err != nil {
		return nil, s.stats, fmt.Errorf("send tree: %w", err)
	}
	return s.next, s.stats, nil
}

type sender struct {
	out     encoder
	in      decoder
	base    Index
	changes filetree.Changes
	next    *Index
	stats   Stats
	window  []byte
}

func (s *sender) run(ctx context.Context, dir string) error {
	if err := s.out.write(record{kind: kindVersion, offset: version}); err != nil {
		return err
	}
	memory := budget.Open(ctx)
	defer memory.Close()
	if err := memory.Take(windowSize + maxFrame); err != nil {
		return err
	}
	err := filetree.Walk(ctx, dir, func(e filetree.Entry, open func() (*os.File, error)) error {
		s.stats.Entries++
		if !e.HasContent() {
			return s.out.write(record{kind: kindEntry, entry: e})
		}
		if err := memory.Take(fileCost); err != nil {
			return err
		}
		s.stats.Size += e.Size
		s.next.files[fileKey(e.Path, e.Stamp())] = struct{}{}
		if s.base.has(e.Path, e.Stamp()) {
			return s.out.write(record{kind: kindUnchanged, entry: e})
		}
		f, err := open()
		if err != nil {
			return err
		}
		defer func() { _ = f.Close() }()
		return s.file(ctx, e, f)
	})
	if err != nil {
		return err
	}
	if err := s.out.send(record{kind: kindEnd}); err != nil {
		return err
	}
	_, err = s.in.expect(kindEnd)
	return err
}

func (s *sender) file(ctx context.Context, e filetree.Entry, f *os.File) (err error) {
	if err := s.out.write(record{kind: kindEntry, entry: e}); err != nil {
		return err
	}
	query := e.Size > smallFile
	change := s.changes[e.Inode]
	if query && change != nil && s.base.has(e.Path, change.Since) {
		query, err = s.receiverHasFile()
		if err != nil {
			return err
		}
		if query {
			return s.sendChange(ctx, e, f, change)
		}
	}
	for x := range filetree.Extents(f, e.Size) {
		if x.Hole {
			if err := s.out.write(record{kind: kindHole, offset: x.Offset, length: x.Length}); err != nil {
				return err
			}
			continue
		}
		for done := int64(0); done < x.Length; done += windowSize {
			if err := ctx.Err(); err != nil {
				return err
			}
			if query, err = s.sendWindow(f, x.Offset+done, min(x.Length-done, windowSize), query); err != nil {
				return fmt.Errorf("file %.200q: %w", e.Path, err)
			}
		}
	}
	return nil
}

// receiverHasFile reports whether the receiver edits an old version of the current file. Otherwise it creates an empty one.
func (s *sender) receiverHasFile() (bool, error) {
	if err := s.out.send(record{kind: kindQuery, length: 1}); err != nil {
		return false, err
	}
	r, err := s.in.expect(kindHashes)
	return len(r.data) > 0, err
}

// sendChange sends the pages in which a file differs from the base.
func (s *sender) sendChange(ctx context.Context, e filetree.Entry, f *os.File, change *filetree.Change) error {
	for x := range change.Ranges(e.Size) {
		if err := ctx.Err(); err != nil {
			return err
		}
		s.window = grow(s.window, x.Length)
		if _, err := f.ReadAt(s.window, x.Offset); err != nil {
			return fmt.Errorf("file %.200q: %w", e.Path, err)
		}
		s.stats.Transferred += x.Length
		if err := s.out.write(record{kind: kindData, offset: x.Offset, length: x.Length, data: s.window}); err != nil {
			return err
		}
	}
	return nil
}

// sendWindow reports whether the receiver may have more of the file.
func (s *sender) sendWindow(f *os.File, offset, length int64, query bool) (more bool, err error) {
	if query {
		if err := s.out.send(record{kind: kindQuery, offset: offset, length: length}); err != nil {
			return false, err
		}
	}
	s.window = grow(s.window, length)
	if _, err := f.ReadAt(s.window, offset); err != nil {
		return false, err
	}
	var ours, theirs []byte
	if query {
		ours = appendHashes(nil, s.window) // The receiver is hashing meanwhile.
		r, err := s.in.expect(kindHashes)
		if err != nil {
			return false, err
		}
		theirs = r.data
		if len(theirs) != 0 && len(theirs) != len(ours) {
			return false, unexpected(r)
		}
	}
	for i := int64(0); i*blockSize < length; i++ {
		if len(theirs) > 0 && bytes.Equal(ours[i*sha256.Size:][:sha256.Size], theirs[i*sha256.Size:][:sha256.Size]) {
			continue
		}
		block := s.window[i*blockSize : min(length, (i+1)*blockSize)]
		r := record{kind: kindHole, offset: offset + i*blockSize, length: int64(len(block))}
		if !filetree.IsZero(block) {
			r.kind, r.data = kindData, block
			s.stats.Transferred += r.length
		}
		if err := s.out.write(r); err != nil {
			return false, err
		}
	}
	return len(theirs) > 0, nil
}

func appendHashes(hashes, data []byte) []byte {
	for ; len(data) > 0; data = data[min(len(data), blockSize):] {
		sum := sha256.Sum256(data[:min(len(data), blockSize)])
		hashes = append(hashes, sum[:]...)
	}
	return hashes
}

func grow(buf []byte, length int64) []byte {
	if int64(cap(buf)) < length {
		return make([]byte, length)
	}
	return buf[:length]
}
