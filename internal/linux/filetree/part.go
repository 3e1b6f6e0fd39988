package filetree

import (
	"context"
	"hash/maphash"
	"iter"
	"os"
	"sort"
)

// Part is a range of a file whose content a Receiver holds.
type Part struct {
	Offset, Length int64
	// ID is the Receiver's name for the content.
	ID [32]byte
	// Sum is the Checksum of the content.
	Sum uint64
}

// End returns the offset that follows the part.
func (p Part) End() int64 { return p.Offset + p.Length }

// Receiver takes content in place of a Mirror's copy. Its methods return parts in the order of their offsets.
type Receiver interface {
	// Recall returns all parts of a file if the Receiver holds the version with the entry's Stamp, and otherwise none.
	// The parts need no Sum. Recall is called in the order of Walk.
	Recall(ctx context.Context, e Entry) ([]Part, error)
	// Store reads a range of a file that may be changing, and returns the parts that it has taken. It may skip
	// holes, and stops early if the file has shrunk. Store is called concurrently.
	Store(ctx context.Context, f *os.File, offset, end int64) ([]Part, error)
}

// Description takes an entry of a thin copy. It returns the entry as the Receiver should record it, and the parts
// that replace the file's content in their ranges.
type Description func(Entry) (Entry, []Part)

// checksumSeed is secret, so that a pod cannot prepare two contents with one checksum.
var checksumSeed = maphash.MakeSeed()

// Checksum returns the Sum of a Part. It is valid only in this process.
func Checksum(content []byte) uint64 { return maphash.Bytes(checksumSeed, content) }

// Without yields the ranges of x that are outside the parts, which are ordered and do not overlap.
func (x Extent) Without(parts []Part) iter.Seq[Extent] {
	return func(yield func(Extent) bool) {
		at, end := x.Offset, x.Offset+x.Length
		first := sort.Search(len(parts), func(i int) bool { return parts[i].End() > at })
		for _, p := range parts[first:] {
			if p.Offset >= end {
				break
			}
			if p.Offset > at && !yield(Extent{at, p.Offset - at, x.Hole}) {
				return
			}
			at = p.End()
		}
		if at < end {
			yield(Extent{at, end - at, x.Hole})
		}
	}
}
