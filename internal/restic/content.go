package restic

import (
	"context"
	"crypto/sha256"
	"errors"
	"io"
	"os"

	"github.com/restic/chunker"

	"github.com/musterhq/muster/internal/linux/filetree"
)

const (
	// averageBits gives chunks of about 750 KiB, of which few are cut at maxChunk.
	averageBits = 18
	// smallZeros is the blob of zeros by which restic recognizes a sparse file.
	smallZeros = chunker.MinSize
	// largeZeros is the blob that stands for large holes, which are not read.
	largeZeros = chunker.MaxSize
	// maxFileBlobs is the number of IDs that fit in a tree.
	maxFileBlobs = maxBlobSize / idText
)

// zeroIDs remembers the IDs of blobs of zeros, by size.
type zeroIDs map[int64]ID

func (z zeroIDs) of(size int64) ID {
	if _, ok := z[size]; !ok {
		z[size] = sha256.Sum256(make([]byte, size))
	}
	return z[size]
}

// cutter is the state for cutting a file into blobs.
type cutter struct {
	chunker *chunker.Chunker
	content content
	// pending has the blobs that follow content, whose IDs workers are computing.
	pending []pendingBlob
	// stored has the sizes of the blobs of zeros that were passed to the writer.
	stored map[int64]bool
	// note, if set, receives each blob that was read from the file.
	note func(filetree.Part)
}

type pendingBlob struct {
	part   filetree.Part
	hashed chan ID
}

// partOf describes the data at an offset, without its ID.
func (c *cutter) partOf(offset int64, data []byte) filetree.Part {
	part := filetree.Part{Offset: offset, Length: int64(len(data))}
	if c.note != nil {
		part.Sum = filetree.Checksum(data)
	}
	return part
}

// add appends a blob that was read to content.
func (c *cutter) add(part filetree.Part, id ID) error {
	if c.note != nil {
		part.ID = id
		c.note(part)
	}
	c.content = c.content.add(id, 1)
	if len(c.content) > maxFileBlobs {
		return errTooLarge
	}
	return nil
}

// settle moves IDs to content until at most keep are pending.
func (c *cutter) settle(ctx context.Context, keep int) error {
	for ; len(c.pending) > keep; c.pending = c.pending[1:] {
		id, err := receive(ctx, c.pending[0].hashed)
		if err != nil {
			return err
		}
		if err := c.add(c.pending[0].part, id); err != nil {
			return err
		}
	}
	return nil
}

// saveFile stores a file. In the ranges of the omitted parts, it reads nothing and refers to their blobs.
func (b *backup) saveFile(ctx context.Context, open func() (*os.File, error), size int64, omitted []filetree.Part) (content, error) {
	if size/largeZeros > int64(maxFileBlobs) {
		return nil, errFileSize
	}
	f, err := open()
	if err != nil {
		return nil, err
	}
	defer f.Close()
	b.cutter.content = nil
	var at int64
	for _, part := range omitted {
		if err := b.saveSpan(ctx, f, at, part.Offset); err != nil {
			return nil, err
		}
		stored, err := b.reader.index.find(blobKey{part.ID, dataBlob})
		if err != nil {
			return nil, err
		}
		b.cutter.content = b.cutter.content.add(part.ID, part.Length/stored.plainSize()) // A recalled part may repeat its blob.
		b.advance(0, part.Length)
		at = part.End()
	}
	err = b.saveSpan(ctx, f, at, size)
	return b.cutter.content, err
}

// saveSpan appends a range of a file to the cutter's content. It does not read large holes.
func (b *backup) saveSpan(ctx context.Context, f *os.File, at, end int64) error {
	if at == end {
		return nil
	}
	if end-at < chunker.MinSize {
		return b.saveSmall(ctx, f, at, end)
	}
	for e := range filetree.ExtentsFrom(f, at, end) {
		if !e.Hole || e.Length < 2*smallZeros {
			continue
		}
		if err := b.saveRange(ctx, f, at, e.Offset); err != nil {
			return err
		}
		// The hole starts with the small blob, and its last bytes are read with the data that follows.
		rest := e.Length - smallZeros
		err := errors.Join(b.saveZeros(ctx, smallZeros, 1), b.saveZeros(ctx, largeZeros, rest/largeZeros),
			b.saveZeros(ctx, smallZeros, rest%largeZeros/smallZeros))
		if err != nil {
			return err
		}
		at = e.Offset + e.Length - rest%smallZeros
	}
	return b.saveRange(ctx, f, at, end)
}

// saveSmall hashes in the caller's goroutine, which then need not wait for a worker.
func (b *backup) saveSmall(ctx context.Context, f *os.File, at, end int64) error {
	if end < at { // A thin copy was emptied.
		return filetree.ErrChanged
	}
	data, err := b.writer.buffer(ctx)
	if err != nil {
		return err
	}
	data = data[:end-at]
	if _, err := f.ReadAt(data, at); err != nil {
		return b.failRead(data, err)
	}
	b.advance(0, end-at)
	id := sha256.Sum256(data)
	if err := b.cutter.add(b.cutter.partOf(at, data), id); err != nil {
		return err
	}
	return send(ctx, b.writer.jobs, job{data: data, id: id, pooled: true})
}

// failRead returns the buffer of a failed read to the writer, because an Upload continues after ErrChanged.
func (b *backup) failRead(buffer []byte, err error) error {
	b.writer.chunks <- buffer
	if errors.Is(err, io.EOF) {
		return filetree.ErrChanged
	}
	return err
}

func (b *backup) saveZeros(ctx context.Context, size, count int64) error {
	if count == 0 {
		return nil
	}
	c, id := &b.cutter, b.zeros.of(size)
	c.content = c.content.add(id, count)
	b.advance(0, size*count)
	if c.stored[size] {
		return nil
	}
	c.stored[size] = true
	return send(ctx, b.writer.jobs, job{data: make([]byte, size), id: id})
}

func (b *backup) saveRange(ctx context.Context, f *os.File, at, end int64) error {
	c, section, polynomial := &b.cutter, io.NewSectionReader(f, at, end-at), b.writer.repo.config.Polynomial
	if c.chunker == nil {
		c.chunker, c.stored = chunker.New(nil, polynomial), map[int64]bool{}
	}
	c.chunker.Reset(section, polynomial, chunker.WithBoundaries(chunker.MinSize, maxChunk), chunker.WithAverageBits(averageBits))
	for at < end {
		data, err := b.writer.buffer(ctx)
		if err != nil {
			return err
		}
		chunk, err := c.chunker.Next(data)
		if err != nil {
			return b.failRead(data, err)
		}
		hashed := make(chan ID, 1)
		c.pending = append(c.pending, pendingBlob{c.partOf(at, chunk.Data), hashed})
		at += int64(chunk.Length)
		b.advance(0, int64(chunk.Length))
		if err := send(ctx, b.writer.jobs, job{data: chunk.Data, hashed: hashed, pooled: true}); err != nil {
			return err
		}
		if err := c.settle(ctx, 2*maxWorkers); err != nil {
			return err
		}
	}
	return c.settle(ctx, 0)
}
