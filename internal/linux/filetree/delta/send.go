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
func Send(ctx context.Context, stream io.ReadWriter, dir string, base *Index) (*Index, Stats, error) {
	s := sender{out: encoder{w: stream}, in: decoder{r: stream}, next: &Index{files: map[[16]byte]struct{}{}}}
	if base != nil {
		s.base = *base
	}
	if err := s.run(ctx, dir); err != nil {
		return nil, s.stats, fmt.Errorf("send tree: %w", err)
	}
	return s.next, s.stats, nil
}

type sender struct {
	out    encoder
	in     decoder
	base   Index
	next   *Index
	stats  Stats
	window []byte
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
		key := hashKey(fmt.Append(nil, e.Stamp(), e.Path))
		s.next.files[key] = struct{}{}
		if _, ok := s.base.files[key]; ok {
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
		if theirs = r.data; len(theirs) != 0 && len(theirs) != len(ours) {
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
