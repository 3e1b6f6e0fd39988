package restic

import (
	"context"
	"crypto/sha256"
	"runtime"
	"sync"
	"sync/atomic"

	"github.com/klauspost/compress/zstd"
	"golang.org/x/sync/errgroup"

	"github.com/musterhq/muster/internal/process/budget"
)

const (
	// maxChunk is the size of the largest blob that a file's data is cut into.
	maxChunk = 1280 << 10
	// maxWorkers and maxUploads bound the memory of a backup.
	maxWorkers, maxUploads = 4, 2
	// packsPerIndex is how many packs are stored before they are indexed, and thus survive an interruption.
	packsPerIndex = 64
)

// job is a blob to store.
type job struct {
	typ  blobType
	data []byte
	// id is the blob's ID, unless hashed is set. A worker then computes the ID and sends it to hashed, which has
	// a buffer.
	id     ID
	hashed chan<- ID
	// pooled is true if data came from buffer.
	pooled bool
	// uncompressed is the blob's size if data is compressed already.
	uncompressed uint32
}

// openPack is a pack in memory.
type openPack struct {
	pack
	file []byte
}

// writer hashes, compresses, encrypts and uploads blobs in parallel.
type writer struct {
	repo    *Repository
	memory  *budget.Account
	encoder *zstd.Encoder
	// existing has the blobs that need not be stored.
	existing *index
	jobs     chan job
	uploads  chan *openPack
	// chunks and files hold buffers for reuse.
	chunks, files chan []byte
	added         atomic.Int64
	// distrustTrees has trees stored even if they exist.
	distrustTrees atomic.Bool

	seenMu sync.Mutex
	seen   map[blobKey]bool

	packMu sync.Mutex
	open   [2]*openPack

	indexMu   sync.Mutex
	unindexed []*pack
}

// write runs produce with a writer. When it returns nil, all blobs are stored and indexed.
func (r *Repository) write(
	ctx context.Context, memory *budget.Account, existing *index, produce func(context.Context, *writer) error,
) (added int64, err error) {
	workers := min(runtime.GOMAXPROCS(0), maxWorkers)
	w := &writer{
		repo: r, memory: memory, encoder: newEncoder(workers), existing: existing, seen: map[blobKey]bool{},
		jobs: make(chan job, 1), uploads: make(chan *openPack),
		chunks: make(chan []byte, workers+2), files: make(chan []byte, maxUploads+1),
	}
	for range cap(w.chunks) {
		w.chunks <- nil
	}
	group, running := errgroup.WithContext(ctx)
	group.Go(func() error {
		defer close(w.jobs)
		return produce(running, w)
	})
	group.Go(func() error { return w.packAll(running, workers) })
	for range maxUploads {
		group.Go(func() error { return w.upload(running) })
	}
	if err := group.Wait(); err != nil {
		return 0, err
	}
	return w.added.Load(), r.saveIndex(ctx, w.unindexed)
}

func send[T any](ctx context.Context, c chan<- T, value T) error {
	select {
	case c <- value:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

func receive[T any](ctx context.Context, c <-chan T) (value T, err error) {
	select {
	case value = <-c:
		return value, nil
	case <-ctx.Done():
		return value, context.Cause(ctx)
	}
}

// buffer returns an empty buffer for a chunk, which goes back to w.chunks directly or in a pooled job.
func (w *writer) buffer(ctx context.Context) ([]byte, error) {
	b, err := receive(ctx, w.chunks)
	if b == nil && err == nil {
		b = make([]byte, maxChunk)
	}
	return b[:0], err
}

// put stores a blob. The caller must not change data afterwards.
func (w *writer) put(ctx context.Context, typ blobType, data []byte) (ID, error) {
	id := ID(sha256.Sum256(data))
	return id, send(ctx, w.jobs, job{typ: typ, data: data, id: id})
}

func (w *writer) packAll(ctx context.Context, workers int) error {
	defer close(w.uploads)
	group, working := errgroup.WithContext(ctx)
	for range workers {
		group.Go(func() error { return w.work(working) })
	}
	if err := group.Wait(); err != nil {
		return err
	}
	for _, p := range w.open {
		if p != nil {
			if err := send(ctx, w.uploads, p); err != nil {
				return err
			}
		}
	}
	return nil
}

func (w *writer) work(ctx context.Context) error {
	var compressed []byte
	for {
		// A worker that fails must end the others, although the producer may be waiting and not close the channel.
		var j job
		var more bool
		select {
		case j, more = <-w.jobs:
		case <-ctx.Done():
		}
		if !more {
			return context.Cause(ctx)
		}
		if j.hashed != nil {
			j.id = sha256.Sum256(j.data)
			j.hashed <- j.id
		}
		if b := (blob{blobKey: blobKey{j.id, j.typ}}); w.claim(b.blobKey) {
			// The blob counts as it will in the index, so that a backup fails rather than its restore.
			if err := w.memory.Take(blobCost); err != nil {
				return err
			}
			content := j.data
			b.Uncompressed = j.uncompressed
			if b.Uncompressed == 0 {
				compressed = w.encoder.EncodeAll(j.data, compressed[:0])
				if len(compressed) < len(content) {
					content, b.Uncompressed = compressed, uint32(len(j.data))
				}
			}
			if err := w.append(ctx, b, content); err != nil {
				return err
			}
		}
		if j.pooled {
			w.chunks <- j.data
		}
	}
}

// claim reports whether the caller must store a blob.
func (w *writer) claim(k blobKey) bool {
	if w.existing.has(k) && (k.Type == dataBlob || !w.distrustTrees.Load()) {
		return false
	}
	w.seenMu.Lock()
	defer w.seenMu.Unlock()
	seen := w.seen[k]
	w.seen[k] = true
	return !seen
}

// append adds a blob to the open pack. A slow backend blocks all workers here, which bounds the memory.
func (w *writer) append(ctx context.Context, b blob, content []byte) error {
	w.packMu.Lock()
	defer w.packMu.Unlock()
	p := w.open[b.Type]
	if p == nil {
		p = new(openPack)
		if b.Type == dataBlob {
			select {
			case p.file = <-w.files:
			default:
				p.file = make([]byte, 0, packSize(dataBlob)+maxChunk+4096)
			}
		}
		w.open[b.Type] = p
	}
	b.Offset, b.Length = uint32(len(p.file)), uint32(len(content)+sealOverhead)
	p.file, p.Blobs = w.repo.key.seal(p.file, content), append(p.Blobs, b)
	if len(p.file) < packSize(b.Type) && len(p.Blobs) < blobsPerPack {
		return nil
	}
	w.open[b.Type] = nil
	return send(ctx, w.uploads, p)
}

func (w *writer) upload(ctx context.Context) error {
	for p := range w.uploads {
		file := p.appendHeader(p.file, w.repo.key)
		id, err := w.repo.save(ctx, dataDir, file)
		if err != nil {
			return err
		}
		w.added.Add(int64(len(file)))
		if p.Blobs[0].Type == dataBlob {
			select {
			case w.files <- file[:0]:
			default:
			}
		}
		var batch []*pack
		w.indexMu.Lock()
		w.unindexed = append(w.unindexed, &pack{id, p.Blobs})
		if len(w.unindexed) >= packsPerIndex {
			batch, w.unindexed = w.unindexed, nil
		}
		w.indexMu.Unlock()
		if err := w.repo.saveIndex(ctx, batch); err != nil {
			return err
		}
	}
	return nil
}
