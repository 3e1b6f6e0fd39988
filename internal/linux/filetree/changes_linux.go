package filetree

import (
	"iter"
	"maps"
	"math/bits"
	"slices"
	"sync"
)

const (
	pageSize = 4 << 10
	// wordSize is the number of bytes of a file for which one word of a Change has a bit for each page.
	wordSize = 64 * pageSize
)

// Changes has what a Mirror has written into the files of its copy since an earlier instant, by the files' inode numbers.
// A file that has changed may be missing.
type Changes map[uint64]*Change

// Change has the pages of a file that may differ from an earlier version. The file has not shrunk since.
type Change struct {
	// Since is the stamp of the earlier version.
	Since Stamp

	mu    sync.Mutex
	words map[int64]uint64
	// isUnknown is set once the file has changed in another way than by a write.
	isUnknown bool
}

// add records a write. c may be nil.
func (c *Change) add(offset, length int64) {
	if c == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for at := offset - offset%pageSize; at < offset+length && !c.isUnknown; at += pageSize {
		c.words[at/wordSize] |= 1 << (at % wordSize / pageSize)
	}
}

// abandon notes that the recorded pages are not all that differ. c may be nil.
func (c *Change) abandon() {
	if c == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.isUnknown = true
	c.words = nil
}

// Ranges yields the changed ranges of a file with a size, in order. No range exceeds 256 KiB.
func (c *Change) Ranges(size int64) iter.Seq[Extent] {
	return func(yield func(Extent) bool) {
		for _, index := range slices.Sorted(maps.Keys(c.words)) {
			word := c.words[index]
			for at := index * wordSize; word != 0; {
				skipped := bits.TrailingZeros64(word)
				changed := bits.TrailingZeros64(^(word >> skipped))
				at += int64(skipped) * pageSize
				length := min(int64(changed)*pageSize, size-at)
				if length <= 0 || !yield(Extent{Offset: at, Length: length}) {
					return
				}
				at += length
				word >>= skipped + changed
			}
		}
	}
}
