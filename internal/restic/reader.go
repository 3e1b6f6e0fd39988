package restic

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"io"
	"slices"

	"github.com/klauspost/compress/zstd"
	"golang.org/x/sync/errgroup"

	"github.com/musterhq/muster/internal/process/budget"
)

const (
	// maxGap is how many unwanted bytes are loaded to save a request.
	maxGap = 256 << 10
	// maxLoads is the number of concurrent requests for one batch of blobs.
	maxLoads = 4
	// cachedPacks is the number of packs of trees that a reader keeps.
	cachedPacks = 4
	// batchBytes is how much content is loaded together.
	batchBytes = 2 << 20
)

// reader loads blobs and verifies their IDs. Only scan is not safe for concurrent use.
type reader struct {
	repo    *Repository
	index   *index
	decoder *zstd.Decoder
	memory  *budget.Account
	// text buffers the tree that is being scanned.
	text *bufio.Reader
	// cache has the latest packs of trees, oldest first.
	cache []openPack
}

func (r *Repository) newReader(ctx context.Context, memory *budget.Account) (*reader, error) {
	x, err := r.loadIndex(ctx, memory)
	decoder := newDecoder(maxWorkers, zstd.WithDecodeAllCapLimit(true))
	return &reader{repo: r, index: x, decoder: decoder, memory: memory, text: bufio.NewReaderSize(nil, 64<<10)}, err
}

func (r *reader) loadRange(ctx context.Context, p *pack, start, end int64) ([]byte, error) {
	name := FileName(dataDir, p.ID)
	data, err := r.repo.backend.Load(ctx, name, start, end-start)
	if err != nil {
		return nil, &LoadError{File: name, Err: InFile(name, err)}
	}
	if int64(len(data)) != end-start {
		return nil, damagedFile(name, "%s is truncated", name)
	}
	return data, nil
}

// decode verifies a blob and returns its content, which for a streamed blob stays compressed. It overwrites sealed.
func (r *reader) decode(l location, sealed []byte) (plain []byte, err error) {
	plain, ok := r.repo.key.open(sealed)
	switch {
	case !ok:
	case l.streamed():
		ok = expandsTo(plain, l.blob)
	default:
		if l.Uncompressed != 0 {
			// The decoder is faster with a little spare capacity.
			plain, err = r.decoder.DecodeAll(plain, make([]byte, 0, l.Uncompressed+16))
		}
		ok = err == nil && int64(len(plain)) == l.plainSize() && sha256.Sum256(plain) == l.ID
	}
	if !ok {
		name := FileName(dataDir, l.pack.ID)
		return nil, damagedFile(name, "blob %.8s in %s does not match its checksum", l.ID, name)
	}
	return plain, nil
}

// expand returns a stream, which the caller closes.
func expand(compressed []byte) *zstd.Decoder {
	return must(zstd.NewReader(bytes.NewReader(compressed), zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(8<<20)))
}

func expandsTo(compressed []byte, b *blob) bool {
	stream, digest := expand(compressed), sha256.New()
	defer stream.Close()
	size, err := io.Copy(digest, io.LimitReader(stream, b.plainSize()+1))
	return err == nil && size == b.plainSize() && ID(digest.Sum(nil)) == b.ID
}

// intact returns the first copy of a blob that is not damaged.
func (r *reader) intact(ctx context.Context, k blobKey) (l location, plain []byte, err error) {
	if l, err = r.index.find(k); err != nil {
		return l, nil, err
	}
	for _, l = range append([]location{l}, r.index.others[k]...) {
		if plain, err = r.loadRange(ctx, l.pack, int64(l.Offset), l.end()); err == nil {
			plain, err = r.decode(l, plain)
		}
		if !errors.Is(err, ErrDamaged) {
			break
		}
	}
	return l, plain, err
}

// loadAll loads blobs with few requests.
func (r *reader) loadAll(ctx context.Context, wanted []location) (map[blobKey][]byte, error) {
	wanted = slices.Clone(wanted)
	slices.SortFunc(wanted, func(a, b location) int {
		return cmp.Or(bytes.Compare(a.pack.ID[:], b.pack.ID[:]), cmp.Compare(a.Offset, b.Offset))
	})
	wanted = slices.Compact(wanted)
	plain := make([][]byte, len(wanted))
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(maxLoads)
	for start, end := 0, 1; start < len(wanted); end++ {
		if end < len(wanted) && wanted[end].pack == wanted[start].pack {
			if gap := int64(wanted[end].Offset) - wanted[end-1].end(); gap >= 0 && gap <= maxGap {
				continue
			}
		}
		run, into := wanted[start:end], plain[start:end]
		group.Go(func() error { return r.loadRun(ctx, run, into) })
		start = end
	}
	if err := group.Wait(); err != nil {
		return nil, err
	}
	all := make(map[blobKey][]byte, len(wanted))
	for i, l := range wanted {
		all[l.blobKey] = plain[i]
	}
	return all, nil
}

// loadRun loads neighbouring blobs of a pack.
func (r *reader) loadRun(ctx context.Context, run []location, into [][]byte) error {
	start, end := int64(run[0].Offset), run[len(run)-1].end()
	data, err := r.loadRange(ctx, run[0].pack, start, end)
	if err != nil {
		return err
	}
	for i, l := range run {
		if into[i], err = r.decode(l, data[int64(l.Offset)-start:l.end()-start]); err != nil {
			if _, into[i], err = r.intact(ctx, l.blobKey); err != nil {
				return err
			}
		} else if l.Uncompressed == 0 && l.Length < maxGap {
			into[i] = bytes.Clone(into[i]) // A small blob must not keep the gaps in memory.
		}
	}
	return nil
}

// scan calls visit for each node of a directory. visit may keep the node, and must not call scan.
func (r *reader) scan(ctx context.Context, id ID, visit func(*node) error) error {
	l, decoded, err := r.loadTree(ctx, blobKey{id, treeBlob})
	if err != nil {
		return err
	}
	var text io.Reader = bytes.NewReader(decoded)
	if l.streamed() {
		stream := expand(decoded)
		defer stream.Close()
		text = stream
	}
	r.text.Reset(text)
	defer r.text.Reset(nil)
	if err = scanTree(ctx, r.text, visit); errors.Is(err, errMalformed) {
		return damaged("tree %.8s cannot be decoded", id)
	}
	return err
}

// loadTree is like intact. It caches packs, which avoids one request for each directory.
func (r *reader) loadTree(ctx context.Context, k blobKey) (location, []byte, error) {
	l, err := r.index.find(k)
	if err != nil {
		return l, nil, err
	}
	if size := r.index.stored[l.pack.ID]; size <= 2*int64(packSize(treeBlob)) {
		i := slices.IndexFunc(r.cache, func(p openPack) bool { return p.ID == l.pack.ID })
		if i < 0 {
			file, err := r.loadRange(ctx, l.pack, 0, size)
			if err != nil {
				return l, nil, err
			}
			if len(r.cache) == cachedPacks {
				r.cache = slices.Delete(r.cache, 0, 1)
			}
			i, r.cache = len(r.cache), append(r.cache, openPack{*l.pack, file})
		}
		if text, err := r.decode(l, bytes.Clone(r.cache[i].file[l.Offset:l.end()])); err == nil {
			return l, text, nil
		}
	}
	return r.intact(ctx, k)
}
