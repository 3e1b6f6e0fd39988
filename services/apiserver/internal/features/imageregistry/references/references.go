// Package references finds the registry's digests that the cluster's objects name. It searches their bytes instead of known
// fields, so it also covers custom resources, and it errs on the side of keeping an image.
//
// Users can write any number of digests. Every search therefore takes the digests that its caller wants, and keeps no others.
package references

import (
	"hash/crc32"
	"strings"
	"unique"
)

// idLength is how many hexadecimal digits identify a digest, or the generated tag of a build.
const idLength = 64

// Set has the first 64 digits of digests and of generated tags.
type Set map[string]bool

// Has reports whether the set has a digest or a generated tag.
func (s Set) Has(reference string) bool { return s[idOf(reference)] }

// Add adds a digest or a generated tag.
func (s Set) Add(reference string) { s[idOf(reference)] = true }

func idOf(reference string) string {
	digits := reference[strings.LastIndexByte(reference, ':')+1:]
	return digits[:min(len(digits), idLength)]
}

// In returns the members of the set that a text names.
func (s Set) In(text []byte) Set {
	search := newScanner(s, nil)
	search.scan(text)
	return search.found
}

// result is a Set in the form that caches keep. All results share one copy of each member.
type result []unique.Handle[string]

func (s Set) result() result {
	r := make(result, 0, len(s))
	for id := range s {
		r = append(r, unique.Make(id))
	}
	return r
}

func (s Set) addResult(r result) {
	for _, id := range r {
		s[id.Value()] = true
	}
}

// coverage knows for which digests a cache's results are complete. Suppose that a Secret names an image before its push.
// The Secret's result then lacks the image, and the cache must search again once the image is wanted.
type coverage struct {
	// wanted has the digests of the last search.
	wanted Set
	// skipped is a Bloom filter of the digests that were found, but not wanted. Most pushes therefore keep the cache.
	skipped [1 << 15]byte
}

// covers reports whether no result lacks a wanted digest.
func (c *coverage) covers(wanted Set) bool {
	for id := range wanted {
		index, bit := c.position([]byte(id))
		if !c.wanted[id] && c.skipped[index]&bit != 0 {
			return false
		}
	}
	return true
}

func (c *coverage) skip(id []byte) {
	index, bit := c.position(id)
	c.skipped[index] |= bit
}

func (c *coverage) position(id []byte) (index uint32, bit byte) {
	hash := crc32.ChecksumIEEE(id)
	return hash / 8 % uint32(len(c.skipped)), 1 << (hash % 8)
}
