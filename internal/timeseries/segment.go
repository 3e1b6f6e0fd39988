package timeseries

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"math"
	"os"
	"path/filepath"
	"slices"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/musterhq/muster/internal/linux/durable"
)

const (
	segmentSuffix = ".seg"
	segmentName   = "%016x-%d" + segmentSuffix // order and level
	temporaryName = "segment.tmp"

	magic         = "MTSS"
	formatVersion = 1
	// compressedVersion marks a file that contains a whole file of formatVersion.
	compressedVersion = 2
	// headerSize covers the magic, the version and the footer's offset.
	headerSize = 12
	// frameOverhead covers a frame's length and checksum.
	frameOverhead = 8
	// pageEntries is the number of label pairs in an index page.
	pageEntries = 128
)

// A segment's level says what produced it.
const (
	levelFlushed     = 0 // one flush
	levelMerged      = 1 // the flushes of two hours
	levelDownsampled = 2 // one day
)

// segment describes an immutable file of series. Only this description is kept in memory.
type segment struct {
	path       string
	size       int64
	order      uint64 // the number of the last flush that the file contains
	level      int
	mint, maxt int64
	recordsEnd int64
	pages      []indexPage
	compressed bool
	unreadable bool // such as a newer format; maxt is then the modification time
}

type indexPage struct {
	firstHash uint32
	offset    int64
}

// window returns the number of the period that the segment belongs to when it is merged to a level.
func (g *segment) window(level int) int64 { return g.maxt / windowLength(level) }

func windowLength(level int) int64 {
	if level == levelDownsampled {
		return 24 * hour
	}
	return 2 * hour
}

// mergedInto reports whether another segment contains this segment's samples. A merge always takes all segments
// of its window, up to its level.
func (g *segment) mergedInto(other *segment) bool {
	return g != other && !g.unreadable && !other.unreadable && other.level > levelFlushed &&
		g.level <= other.level && g.order <= other.order && g.window(other.level) == other.window(other.level)
}

// pairHash is the index key of a label pair. Collisions are harmless, because queries check the labels.
func pairHash(name, value string) uint32 {
	hash := uint32(2166136261) // FNV-1a
	for _, text := range [...]string{name, "=", value} {
		for i := range len(text) {
			hash = (hash ^ uint32(text[i])) * 16777619
		}
	}
	return hash
}

// segmentWriter writes a segment. The buffered writer keeps the first error until finish.
type segmentWriter struct {
	*segment
	out      *bufio.Writer
	postings []uint64 // a label pair's hash in the upper half, and a record's offset in the lower half
	scratch  [2][]byte
	// compress lets finish compress a small file.
	compress bool
}

// writeSegment creates a segment atomically. produce adds the series, sorted by labels.
func writeSegment(dir string, order uint64, level int, produce func(*segmentWriter) error) (*segment, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	file, err := os.OpenFile(filepath.Join(dir, temporaryName), os.O_RDWR|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return nil, err
	}
	defer os.Remove(file.Name())
	defer file.Close()
	g := &segment{
		path: filepath.Join(dir, fmt.Sprintf(segmentName, order, level)), order: order, level: level,
		size: headerSize, mint: math.MaxInt64, maxt: math.MinInt64,
	}
	w := &segmentWriter{segment: g, out: bufio.NewWriterSize(file, 32<<10)}
	_, _ = w.out.Write(make([]byte, headerSize))
	if err := produce(w); err != nil {
		return nil, err
	}
	if err := w.finish(file); err != nil {
		return nil, err
	}
	if err := g.publish(file); err != nil {
		return nil, err
	}
	return g, nil
}

// publish gives a finished file the segment's name, and makes both durable. A merged file must be durable before it has
// that name, because Open then deletes its inputs. A flush replaces nothing, and saves a commit of the file system's
// journal by syncing only afterwards.
func (g *segment) publish(file *os.File) error {
	if g.level != levelFlushed {
		if err := file.Sync(); err != nil {
			return err
		}
	}
	if err := durable.RenameNoSync(file.Name(), g.path); err != nil {
		return err
	}
	if err := errors.Join(file.Sync(), durable.SyncDir(filepath.Dir(g.path))); err != nil {
		return errors.Join(err, os.Remove(g.path))
	}
	return nil
}

// frame writes a checksummed frame and returns its offset.
func (w *segmentWriter) frame(payload []byte) int64 {
	header := binary.BigEndian.AppendUint32(w.out.AvailableBuffer(), uint32(len(payload)))
	_, _ = w.out.Write(binary.BigEndian.AppendUint32(header, crc32.ChecksumIEEE(payload)))
	_, _ = w.out.Write(payload)
	offset := w.size
	w.size += frameOverhead + int64(len(payload))
	return offset
}

// add writes a series that has at least one chunk, as a frame of labels and a frame of chunks.
func (w *segmentWriter) add(s *series) {
	mint, maxt, chunks := int64(math.MaxInt64), int64(math.MinInt64), w.scratch[0][:0]
	for _, c := range s.chunks {
		mint, maxt = min(mint, c.mint), max(maxt, c.maxt)
		chunks = append(appendNumbers(chunks, c.mint, c.maxt-c.mint, int64(len(c.data))), c.data...)
	}
	record := appendNumbers(w.scratch[1][:0], mint, maxt-mint, int64(len(chunks)))
	s.labels.Range(func(l labels.Label) {
		record = append(appendNumbers(record, int64(len(l.Name))), l.Name...)
		record = append(appendNumbers(record, int64(len(l.Value))), l.Value...)
		w.postings = append(w.postings, uint64(pairHash(l.Name, l.Value))<<32|uint64(w.size))
	})
	w.frame(record)
	w.frame(chunks)
	w.mint, w.maxt, w.scratch = min(w.mint, mint), max(w.maxt, maxt), [2][]byte{chunks, record}
}

// finish writes the index, the footer and the header.
func (w *segmentWriter) finish(file *os.File) error {
	w.recordsEnd = w.size
	w.writeIndex()
	footer := appendNumbers(nil, w.mint, w.maxt, w.recordsEnd)
	for _, page := range w.pages {
		footer = appendNumbers(footer, int64(page.firstHash), page.offset)
	}
	header := binary.BigEndian.AppendUint32([]byte(magic), formatVersion)
	header = binary.BigEndian.AppendUint32(header, uint32(w.frame(footer)))
	if w.size > math.MaxUint32 {
		return errors.New("the segment exceeds 4 GiB")
	}
	if err := w.out.Flush(); err != nil {
		return err
	}
	if _, err := file.WriteAt(header, 0); err != nil {
		return err
	}
	if w.compress && w.size <= maxCompressed {
		return w.compressFile(file)
	}
	return nil
}

// writeIndex writes a frame of record offsets for each label pair, and the pages that locate those frames.
func (w *segmentWriter) writeIndex() {
	slices.Sort(w.postings)
	var list, page []byte
	entries := 0
	for rest := slices.Compact(w.postings); len(rest) > 0; {
		hash, count, last := uint32(rest[0]>>32), int64(0), int64(0)
		for list = list[:0]; len(rest) > 0 && uint32(rest[0]>>32) == hash; rest = rest[1:] {
			offset := int64(uint32(rest[0]))
			list, last, count = appendNumbers(list, offset-last), offset, count+1
		}
		if entries == 0 {
			w.pages = append(w.pages, indexPage{firstHash: hash})
		}
		page = appendNumbers(page, int64(hash), w.frame(list), count)
		entries++
		if entries == pageEntries || len(rest) == 0 {
			w.pages[len(w.pages)-1].offset = w.frame(page)
			page, entries = page[:0], 0
		}
	}
}

func appendNumbers(b []byte, numbers ...int64) []byte {
	for _, n := range numbers {
		b = binary.AppendVarint(b, n)
	}
	return b
}
