package fetch

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"os"

	"github.com/go-git/go-git/v5/plumbing"
	"github.com/go-git/go-git/v5/plumbing/format/packfile"
)

// extraObjects allows for the objects that are not files or directories: the commit, its tree and tags.
const extraObjects = 16

// object locates an expanded object or a delta in the spool file.
type object struct {
	kind        plumbing.ObjectType
	start, size int64
	// packOffset is the position in the pack, by which deltas name their base.
	packOffset int64
}

// base names the base of a delta, by either field.
type base struct {
	packOffset int64
	id         plumbing.Hash
}

// store keeps a pack's objects in a spool file. Unlike go-git's parser, it checks each size before it expands the
// object, and has only one object and its base in memory.
type store struct {
	spool   *os.File
	size    int64
	limits  Limits
	objects map[plumbing.Hash]object
	// deltas wait for their bases, and bases lists the objects whose deltas have not been applied.
	deltas map[base][]object
	bases  []base
}

func readPack(ctx context.Context, pack io.Reader, spool *os.File, limits Limits) (*store, error) {
	s := &store{spool: spool, limits: limits, objects: map[plumbing.Hash]object{}, deltas: map[base][]object{}}
	source := &failureRecorder{reader: pack}
	err := s.scan(packfile.NewScanner(source))
	var file *os.PathError
	switch {
	case err == nil:
		return s, s.applyDeltas(ctx)
	case ReasonOf(err) != "" || errors.As(err, &file):
		return nil, err
	case source.failure != nil:
		return nil, source.failure
	default:
		return nil, errCorrupt(err.Error())
	}
}

// failureRecorder keeps a reader's error, which go-git's scanner does not always wrap.
type failureRecorder struct {
	reader  io.Reader
	failure error
}

func (f *failureRecorder) Read(p []byte) (int, error) {
	n, err := f.reader.Read(p)
	if f.failure == nil && !errors.Is(err, io.EOF) {
		f.failure = err
	}
	return n, err
}

func (s *store) scan(scanner *packfile.Scanner) error {
	_, count, err := scanner.Header()
	if err != nil {
		return err
	}
	if int64(count) > int64(s.limits.Files)+extraObjects {
		return s.limits.errFiles()
	}
	var content bytes.Buffer
	for range count {
		header, err := scanner.NextObjectHeader()
		if err != nil {
			return err
		}
		if err := s.admit(uint64(header.Length)); err != nil {
			return err
		}
		content.Reset()
		content.Grow(int(header.Length))
		if _, _, err := scanner.NextObject(&content); err != nil {
			return err
		}
		if err := s.add(header, content.Bytes()); err != nil {
			return err
		}
	}
	_, err = scanner.Checksum()
	return err
}

func (s *store) admit(size uint64) error {
	if size > uint64(s.limits.FileSize) {
		return errBytes("the size of a file", s.limits.FileSize)
	}
	if s.size+int64(size) > s.limits.Expanded {
		return s.limits.errExpanded()
	}
	return nil
}

func (s *store) add(header *packfile.ObjectHeader, content []byte) error {
	if _, err := s.spool.Write(content); err != nil {
		return err
	}
	o := object{kind: header.Type, start: s.size, size: int64(len(content)), packOffset: header.Offset}
	s.size += o.size
	if o.kind.IsDelta() {
		needed := base{packOffset: header.OffsetReference, id: header.Reference}
		s.deltas[needed] = append(s.deltas[needed], o)
		return nil
	}
	id := plumbing.ComputeHash(o.kind, content)
	s.objects[id] = o
	s.bases = append(s.bases, base{packOffset: o.packOffset, id: id})
	return nil
}

func (s *store) applyDeltas(ctx context.Context) error {
	for len(s.bases) > 0 {
		next := s.bases[0]
		s.bases = s.bases[1:]
		for _, name := range []base{{packOffset: next.packOffset}, {id: next.id}} {
			for _, delta := range s.deltas[name] {
				if err := ctx.Err(); err != nil {
					return err
				}
				if err := s.applyDelta(s.objects[next.id], delta); err != nil {
					return err
				}
			}
			delete(s.deltas, name)
		}
	}
	if len(s.deltas) > 0 {
		return errCorrupt("the base of a delta is missing")
	}
	return nil
}

func (s *store) applyDelta(original, delta object) error {
	instructions, err := s.read(delta)
	if err != nil {
		return err
	}
	// A delta begins with the sizes of its base and its result.
	_, first := binary.Uvarint(instructions)
	size, second := binary.Uvarint(instructions[max(first, 0):])
	if first <= 0 || second <= 0 {
		return errCorrupt("a delta has no size")
	}
	if err := s.admit(size); err != nil {
		return err
	}
	content, err := s.read(original)
	if err != nil {
		return err
	}
	content, err = packfile.PatchDelta(content, instructions)
	if err != nil {
		return errCorrupt(err.Error())
	}
	return s.add(&packfile.ObjectHeader{Type: original.kind, Offset: delta.packOffset}, content)
}

func (s *store) find(kind plumbing.ObjectType, id plumbing.Hash) (object, error) {
	o := s.objects[id]
	if o.kind != kind {
		return object{}, errCorrupt("the " + kind.String() + " " + id.String() + " is missing")
	}
	return o, nil
}

func (s *store) read(o object) ([]byte, error) {
	content := make([]byte, o.size)
	_, err := s.spool.ReadAt(content, o.start)
	return content, err
}
