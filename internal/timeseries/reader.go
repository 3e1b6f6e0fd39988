package timeseries

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"path/filepath"
	"slices"
	"sort"

	"github.com/prometheus/prometheus/model/labels"
)

// errDamaged means that reading again cannot succeed.
var errDamaged = errors.New("the data is truncated or has a wrong checksum")

// loadSegment reads a segment's footer. With an error, it still returns what the directory says about the file.
func loadSegment(path string) (*segment, error) {
	g := &segment{path: path}
	_, nameErr := fmt.Sscanf(filepath.Base(path), segmentName, &g.order, &g.level)
	info, err := os.Stat(path)
	if err != nil {
		return g, err
	}
	g.size, g.maxt = info.Size(), info.ModTime().UnixMilli()
	if nameErr != nil || g.level > levelDownsampled {
		return g, errors.New("the file name is not supported by this version")
	}
	r, err := g.open()
	if err != nil {
		return g, err
	}
	defer r.file.Close()
	header, err := r.read(0, headerSize)
	if err != nil {
		return g, err
	}
	if string(header[:4]) != magic {
		return g, errDamaged
	}
	switch version := binary.BigEndian.Uint32(header[4:]); version {
	case formatVersion:
	case compressedVersion:
		g.compressed = true
		if err := r.decompress(); err != nil {
			return g, err
		}
		header = r.buffer
	default:
		return g, fmt.Errorf("format %d is not supported by this version", version)
	}
	footer := r.frame(int64(binary.BigEndian.Uint32(header[8:])))
	mint, maxt, recordsEnd := footer.number(), footer.number(), footer.number()
	for footer.more() {
		g.pages = append(g.pages, indexPage{uint32(footer.number()), footer.number()})
	}
	if footer.err == nil {
		g.mint, g.maxt, g.recordsEnd = mint, maxt, recordsEnd
	}
	return g, footer.err
}

// segmentReader reads a segment through a small buffer. It is not safe for concurrent use.
type segmentReader struct {
	*segment
	file    *os.File
	buffer  []byte
	start   int64 // of the buffer in the file
	end     int64 // of the content, after any decompression
	builder labels.ScratchBuilder
}

func (g *segment) open() (*segmentReader, error) {
	file, err := os.Open(g.path)
	if errors.Is(err, os.ErrNotExist) {
		err = fmt.Errorf("%w: %w", errDamaged, err)
	}
	r := &segmentReader{segment: g, file: file, end: g.size}
	if err != nil || !g.compressed {
		return r, err
	}
	if err := r.decompress(); err != nil {
		return r, errors.Join(err, file.Close())
	}
	return r, nil
}

// read returns bytes that are valid until the next read.
func (r *segmentReader) read(offset, n int64) ([]byte, error) {
	if offset < 0 || offset > r.end-n {
		return nil, errDamaged
	}
	if offset < r.start || offset+n > r.start+int64(len(r.buffer)) {
		size := int(max(n, 4096))
		buffer := slices.Grow(r.buffer[:0], size)[:size]
		got, err := r.file.ReadAt(buffer, offset)
		r.buffer, r.start = buffer[:got], offset
		if int64(got) < n {
			if errors.Is(err, io.EOF) {
				err = errDamaged
			}
			return nil, err
		}
	}
	return r.buffer[offset-r.start:][:n], nil
}

// frame returns the verified payload of a frame, which is valid until the next read.
func (r *segmentReader) frame(offset int64) decoder {
	header, err := r.read(offset, frameOverhead)
	if err != nil {
		return decoder{err: err}
	}
	length, sum := binary.BigEndian.Uint32(header), binary.BigEndian.Uint32(header[4:])
	payload, err := r.read(offset+frameOverhead, int64(length))
	// No frame is empty, and zeroed blocks would look like empty frames.
	if err == nil && (length == 0 || crc32.ChecksumIEEE(payload) != sum) {
		return decoder{err: errDamaged}
	}
	return decoder{rest: payload, err: err}
}

// record is a series without its chunks.
type record struct {
	labels       labels.Labels
	mint, maxt   int64
	chunks, next int64 // offsets
}

func (r *segmentReader) record(offset int64) (record, error) {
	d := r.frame(offset)
	rec := record{chunks: offset + frameOverhead + int64(len(d.rest))}
	rec.mint = d.number()
	rec.maxt = rec.mint + d.number()
	rec.next = rec.chunks + frameOverhead + max(0, d.number())
	// All names and values are substrings of one copy.
	text := string(d.rest)
	field := func() string {
		n := len(d.bytes())
		end := len(text) - len(d.rest)
		return text[end-n : end]
	}
	for r.builder.Reset(); d.more(); {
		r.builder.Add(field(), field())
	}
	rec.labels = r.builder.Labels()
	return rec, d.err
}

// chunks returns the chunks of a record that overlap a time range, in the order of writing.
func (r *segmentReader) chunks(rec record, mint, maxt int64) ([]chunk, error) {
	var chunks []chunk
	d := r.frame(rec.chunks)
	for d.more() {
		c := chunk{mint: d.number(), downsampled: r.level == levelDownsampled}
		c.maxt = c.mint + d.number()
		if data := d.bytes(); c.maxt >= mint && c.mint <= maxt {
			c.data = bytes.Clone(data)
			chunks = append(chunks, c)
		}
	}
	return chunks, d.err
}

// scan visits the series that match a selector.
func (g *segment) scan(ctx context.Context, sel *selector, visit visitor) error {
	r, err := g.open()
	if err != nil {
		return err
	}
	defer r.file.Close()
	offsets, indexed, err := r.candidates(sel)
	if err != nil {
		return err
	}
	mint, maxt := sel.readRange()
	for i, offset := 0, int64(headerSize); (indexed && i < len(offsets)) || (!indexed && offset < g.recordsEnd); i++ {
		if indexed {
			offset = offsets[i]
		}
		rec, err := r.record(offset)
		if err = cmp.Or(err, ctx.Err()); err != nil {
			return err
		}
		offset = rec.next
		if rec.maxt < mint || rec.mint > maxt || !sel.matches(rec.labels) {
			continue
		}
		chunks := []chunk{{mint: rec.mint, maxt: rec.maxt}}
		if !sel.labelsOnly {
			if chunks, err = r.chunks(rec, mint, maxt); err != nil {
				return err
			}
		}
		if err := visit(rec.labels, chunks); err != nil {
			return err
		}
	}
	return nil
}

// postings locates the records that one matcher may match.
type postings struct {
	frames []int64
	count  int64
}

// candidates returns the sorted offsets of the records that may match, or false if no matcher can use the index.
func (r *segmentReader) candidates(sel *selector) (offsets []int64, indexed bool, err error) {
	var lists []postings
	for _, m := range sel.indexed {
		list, err := r.find(m.Name, exactValues(m))
		if err != nil || list.count == 0 {
			return nil, true, err
		}
		lists = append(lists, list)
	}
	slices.SortFunc(lists, func(a, b postings) int { return cmp.Compare(a.count, b.count) })
	for i, list := range lists {
		// Checking a few candidates is cheaper than reading a long list.
		if i > 0 && list.count > 64*int64(len(offsets)) {
			break
		}
		var found []int64
		for _, frame := range list.frames {
			d := r.frame(frame)
			for offset := int64(0); d.more(); {
				offset += d.number()
				if _, ok := slices.BinarySearch(offsets, offset); ok || i == 0 {
					found = append(found, offset)
				}
			}
			if d.err != nil {
				return nil, true, d.err
			}
		}
		slices.Sort(found)
		offsets = slices.Compact(found)
	}
	return offsets, len(lists) > 0, nil
}

func (r *segmentReader) find(name string, values []string) (list postings, err error) {
	for _, value := range values {
		hash := pairHash(name, value)
		page := sort.Search(len(r.pages), func(i int) bool { return r.pages[i].firstHash > hash }) - 1
		if page < 0 {
			continue
		}
		d := r.frame(r.pages[page].offset)
		for d.more() {
			if entry, frame, count := d.number(), d.number(), d.number(); entry == int64(hash) {
				list.frames, list.count = append(list.frames, frame), list.count+count
				break
			}
		}
		if d.err != nil {
			return list, d.err
		}
	}
	return list, nil
}

// decoder reads the fields of a frame. After an error, it returns zero values.
type decoder struct {
	rest []byte
	err  error
}

func (d *decoder) more() bool { return d.err == nil && len(d.rest) > 0 }

func (d *decoder) number() int64 {
	n, size := binary.Varint(d.rest)
	if size <= 0 {
		d.rest, d.err = nil, cmp.Or(d.err, errDamaged)
		return 0
	}
	d.rest = d.rest[size:]
	return n
}

func (d *decoder) bytes() []byte {
	n := d.number()
	if n < 0 || n > int64(len(d.rest)) {
		d.rest, d.err = nil, errDamaged
		return nil
	}
	field := d.rest[:n]
	d.rest = d.rest[n:]
	return field
}
