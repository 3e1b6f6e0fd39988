package restic

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/musterhq/muster/internal/process/budget"
)

// blobType distinguishes file content from directory listings. A pack has blobs of one type.
type blobType byte

const (
	dataBlob blobType = iota
	treeBlob
)

func (t blobType) String() string {
	if t == treeBlob {
		return "tree"
	}
	return "data"
}

func (t blobType) MarshalText() ([]byte, error) { return []byte(t.String()), nil }

func (t *blobType) UnmarshalText(text []byte) error {
	switch string(text) {
	case "data":
		*t = dataBlob
	case "tree":
		*t = treeBlob
	default:
		return errors.New("unknown blob type")
	}
	return nil
}

// blobKey identifies a blob's content.
type blobKey struct {
	ID   ID       `json:"id"`
	Type blobType `json:"type"`
}

// blob is an encrypted blob in a pack.
type blob struct {
	blobKey
	Offset uint32 `json:"offset"`
	Length uint32 `json:"length"`
	// Uncompressed is 0 if the blob is not compressed.
	Uncompressed uint32 `json:"uncompressed_length,omitempty"`
}

func (b *blob) end() int64 { return int64(b.Offset) + int64(b.Length) }

// fits reports whether a pack of that size can hold the blob.
func (b *blob) fits(size int64) bool {
	limit := int64(maxBlobSize)
	if b.Type == dataBlob {
		limit = largeZeros
	}
	plain := b.plainSize()
	return b.end() <= size && plain >= 0 && plain <= limit && int64(b.Length) <= 2*plain+1024
}

// streamed reports whether the blob is a tree that stays compressed in memory.
func (b *blob) streamed() bool { return b.Type == treeBlob && b.Uncompressed > 4*frameText }

// job returns the job that stores the blob again, given the result of reader.decode.
func (b *blob) job(decoded []byte) job {
	j := job{typ: b.Type, id: b.ID, data: decoded}
	if b.streamed() {
		j.uncompressed = b.Uncompressed
	}
	return j
}

func (b *blob) plainSize() int64 {
	if b.Uncompressed != 0 {
		return int64(b.Uncompressed)
	}
	return int64(b.Length) - sealOverhead
}

// location is one copy of a blob.
type location struct {
	pack *pack
	*blob
}

type indexFile struct {
	Packs []*pack `json:"packs"`
}

// index locates the blobs of a repository. It omits packs that are missing or have the wrong size, so that a
// backup stores their blobs again.
type index struct {
	packs []*pack
	first map[blobKey]location
	// others has the additional copies of blobs.
	others map[blobKey][]location
	// files and stored have the sizes of all index files and all packs in the backend.
	files, stored map[ID]int64
	// damage describes an index file or a pack that was omitted.
	damage error
	// omitted has the packs whose size is wrong.
	omitted []*pack
}

func newIndex(stored map[ID]int64) *index {
	return &index{first: map[blobKey]location{}, others: map[blobKey][]location{}, stored: stored}
}

func (r *Repository) loadIndex(ctx context.Context, memory *budget.Account) (_ *index, err error) {
	x := newIndex(nil)
	if x.files, err = r.list(ctx, indexDir); err != nil {
		return nil, err
	}
	if x.stored, err = r.list(ctx, dataDir); err != nil {
		return nil, err
	}
	if err := memory.Take(fileCost * int64(len(x.files)+len(x.stored))); err != nil {
		return nil, err
	}
	seen := map[ID]*pack{}
	for id := range x.files {
		if ctx.Err() != nil {
			return nil, context.Cause(ctx)
		}
		var file indexFile
		if err := r.loadJSON(ctx, indexDir, id, &file); errors.Is(err, ErrDamaged) {
			x.damage = err
			continue
		} else if err != nil {
			return nil, err
		}
		for _, p := range file.Packs {
			if p == nil || (seen[p.ID] != nil && slices.Equal(seen[p.ID].Blobs, p.Blobs)) {
				continue
			}
			if err := memory.Take(fileCost + blobCost*int64(len(p.Blobs))); err != nil {
				return nil, err
			}
			seen[p.ID] = p
			x.add(p)
		}
	}
	return x, nil
}

func (x *index) add(p *pack) {
	size, ok := x.stored[p.ID]
	if !ok {
		name := FileName(dataDir, p.ID)
		x.damage = damagedFile(name, "%s is missing", name)
		return
	}
	if !p.fits(size) {
		x.omitted = append(x.omitted, p)
		name := FileName(dataDir, p.ID)
		x.damage = damagedFile(name, "%s does not match the index", name)
		return
	}
	x.packs = append(x.packs, p)
	for i := range p.Blobs {
		if b := &p.Blobs[i]; x.has(b.blobKey) {
			x.others[b.blobKey] = append(x.others[b.blobKey], location{p, b})
		} else {
			x.first[b.blobKey] = location{p, b}
		}
	}
}

func (x *index) has(k blobKey) bool {
	_, ok := x.first[k]
	return ok
}

func (x *index) find(k blobKey) (location, error) {
	switch l, ok := x.first[k]; {
	case ok:
		return l, nil
	case x.damage != nil:
		return l, x.damage
	default:
		message := fmt.Sprintf("%v: %s blob %.8s is in no index", ErrDamaged, k.Type, k.ID)
		return l, &DamageError{Message: message, NotIndexed: true}
	}
}

// blobsPerIndex keeps index files far below the format's limit of 8 MiB.
const blobsPerIndex = 16384

// saveIndex lists stored packs in new index files.
func (r *Repository) saveIndex(ctx context.Context, packs []*pack) error {
	for len(packs) > 0 {
		n := 0
		for blobs := 0; n < len(packs) && blobs < blobsPerIndex; n++ {
			blobs += len(packs[n].Blobs)
		}
		if _, err := r.saveJSON(ctx, indexDir, indexFile{packs[:n]}); err != nil {
			return err
		}
		packs = packs[n:]
	}
	return nil
}
