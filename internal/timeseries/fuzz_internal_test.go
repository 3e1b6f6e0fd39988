package timeseries

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"math"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/tsdb/chunkenc"

	"github.com/musterhq/muster/internal/testing/fuzztest"
)

// fixFrames returns a copy of a segment in which the frames have correct checksums.
func fixFrames(file []byte) []byte {
	fixed := bytes.Clone(file)
	for rest := fixed[min(headerSize, len(fixed)):]; len(rest) > frameOverhead; {
		end := min(frameOverhead+int(binary.BigEndian.Uint32(rest)), len(rest))
		binary.BigEndian.PutUint32(rest[4:], crc32.ChecksumIEEE(rest[frameOverhead:end]))
		rest = rest[end:]
	}
	return fixed
}

func openFile(t *testing.T, file []byte, level int) *Store {
	dir := t.TempDir()
	must(t, os.WriteFile(filepath.Join(dir, fmt.Sprintf(segmentName, 1, level)), file, 0o600))
	return open(t, Config{Dir: dir})
}

// readable returns the samples that a query delivers, and whether the store has reported damage.
func readable(t *testing.T, s *Store, matchers ...*labels.Matcher) (found map[string][]sample, reported bool) {
	set := selectAll(t, s, matchers...)
	must(t, set.Err())
	found = map[string][]sample{}
	reported = len(set.Warnings()) > 0 || len(s.segments) == 0 || s.segments[0].unreadable
	for set.Next() {
		name, it := set.At().Labels().String(), set.At().Iterator(nil)
		for it.Next() != chunkenc.ValNone {
			at, v := it.At()
			if earlier := found[name]; len(earlier) > 0 && at <= earlier[len(earlier)-1].t {
				t.Fatalf("%s has a sample at %d after %v", name, at, earlier)
			}
			found[name] = append(found[name], sample{at, v})
		}
		reported = reported || errors.Is(it.Err(), errDamaged)
	}
	return found, reported
}

// FuzzSegment damages a segment. With the original checksums, a query returns the right samples or reports the damage.
// With corrected checksums, the file must not stop queries or merges.
func FuzzSegment(f *testing.F) {
	s := open(f, Config{})
	rising := func(at int64) float64 { return float64(at % 1e5) }
	commitRange(f, s.NewBatch(), epoch, epoch+2*minute, rising, named("a_total", "pod", "a"), named("b", "pod", "a"))
	s.flush()
	genuine, err := os.ReadFile(s.segments[0].path)
	must(f, err)
	want := expand(f, selectAll(f, s))
	for offset := 0; offset < len(genuine); offset += len(genuine) / 5 {
		f.Add(uint16(offset), []byte{1}, offset%2 == 0)
	}
	f.Add(uint16(0), []byte{}, false)
	f.Add(uint16(56), []byte("0"), false) // a chunk that cannot be decoded
	f.Fuzz(func(t *testing.T, offset uint16, mask []byte, downsampled bool) {
		damaged := fuzztest.Damage(genuine, offset, mask...)
		fixed := fixFrames(damaged)
		selectors := [][]*labels.Matcher{nil, {equal("pod", "a")}, {equal("pod", "a"), equal("__name__", "b")}}
		if len(mask) <= crc32.Size { // A checksum detects every burst of its own length.
			s := openFile(t, damaged, levelFlushed)
			for _, matchers := range selectors[:2] {
				found, reported := readable(t, s, matchers...)
				for name, samples := range found {
					if !slices.Equal(samples, want[name]) {
						t.Errorf("%s has %v, want %v", name, samples, want[name])
					}
				}
				if len(found) != len(want) && !reported {
					t.Errorf("only %d series remain, without a warning", len(found))
				}
			}
		}
		level := levelFlushed
		if downsampled {
			level = levelDownsampled
		}
		s := openFile(t, fixed, level)
		for _, matchers := range selectors {
			readable(t, s, matchers...)
		}
		must(t, s.compact(t.Context(), cutoffs{merge: math.MaxInt64, downsample: math.MaxInt64, expire: math.MinInt64}))
		readable(t, s)
	})
}

func TestOffsetThatOverflowsIsDamage(t *testing.T) {
	r := &segmentReader{segment: &segment{size: 100}}
	if d := r.frame(math.MaxInt64); !errors.Is(d.err, errDamaged) {
		t.Error(d.err)
	}
}
