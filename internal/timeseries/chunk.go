package timeseries

import (
	"bytes"
	"fmt"
	"math"
	"slices"

	"github.com/prometheus/prometheus/tsdb/chunkenc"
)

// Times are in milliseconds, as in Prometheus.
const (
	second = int64(1000)
	minute = 60 * second
	hour   = 60 * minute

	// maxGap is the longest distance between two samples of a chunk. Downsampling creates gaps up to this length.
	maxGap = 2 * resolution
	// chunkSamples is the most samples in a chunk.
	chunkSamples = 240
	// maxSeriesSamples limits the decoded samples of one series.
	maxSeriesSamples = 4 << 20
)

type sample struct {
	t int64
	v float64
}

// chunk holds XOR-encoded samples. Samples outside mint and maxt are hidden.
type chunk struct {
	mint, maxt  int64
	data        []byte
	downsampled bool
}

// decode appends the chunk's samples that are later than the last sample in the list.
func (c chunk) decode(samples []sample) ([]sample, error) {
	if len(c.data) < 2 {
		return nil, fmt.Errorf("decode chunk: %w", errDamaged)
	}
	var xor chunkenc.XORChunk
	xor.Reset(c.data)
	if len(samples)+xor.NumSamples() > maxSeriesSamples {
		return nil, errTooManySamples()
	}
	it := xor.Iterator(nil)
	for it.Next() != chunkenc.ValNone {
		if t, v := it.At(); t >= c.mint && t <= c.maxt && (len(samples) == 0 || t > samples[len(samples)-1].t) {
			samples = append(samples, sample{t, v})
		}
	}
	if err := it.Err(); err != nil {
		return nil, fmt.Errorf("decode chunk: %w: %w", errDamaged, err)
	}
	return samples, nil
}

func errTooManySamples() error {
	return fmt.Errorf("%w: a query may read %d samples of one series; shorten the time range", ErrLimit, maxSeriesSamples)
}

// encoder turns samples into chunks. Most series of objects never change, so the open chunk is only a count while
// its samples are equal and evenly spaced.
type encoder struct {
	chunks []chunk // the closed chunks, in the order of writing

	// These fields describe the open chunk. maxt remains valid after close.
	mint, maxt int64
	count      int     // of samples; 0 if all chunks are closed
	constant   float64 // the value of all samples while xor is nil
	xor        *xorWriter
}

type xorWriter struct {
	chunk *chunkenc.XORChunk
	chunkenc.Appender
}

func (e *encoder) empty() bool { return e.count == 0 && len(e.chunks) == 0 }

// append adds a sample. A gap or a step of the clock starts a new chunk.
func (e *encoder) append(t int64, v float64) {
	if t <= e.maxt || t-e.maxt > maxGap || e.count == chunkSamples {
		e.close()
	}
	switch {
	case e.count == 0:
		e.mint, e.constant = t, v
	case e.xor != nil:
		e.xor.Append(0, t, v)
	case math.Float64bits(v) != math.Float64bits(e.constant) || (e.count > 1 && t != e.maxt+e.interval()):
		e.xor = e.expand()
		e.xor.Append(0, t, v)
	}
	e.maxt = t
	e.count++
}

// interval returns the distance between the constant samples.
func (e *encoder) interval() int64 { return (e.maxt - e.mint) / int64(max(e.count-1, 1)) }

// expand encodes the constant samples.
func (e *encoder) expand() *xorWriter {
	xor := chunkenc.NewXORChunk()
	appender, _ := xor.Appender() // cannot fail for an empty chunk
	for i, interval := 0, e.interval(); i < e.count; i++ {
		appender.Append(0, e.mint+int64(i)*interval, e.constant)
	}
	return &xorWriter{xor, appender}
}

// appendOpen appends a copy of the open chunk, if there is one.
func (e *encoder) appendOpen(chunks []chunk) []chunk {
	if e.count == 0 {
		return chunks
	}
	xor := e.xor
	if xor == nil {
		xor = e.expand()
	}
	return append(chunks, chunk{mint: e.mint, maxt: e.maxt, data: bytes.Clone(xor.chunk.Bytes())})
}

func (e *encoder) close() {
	e.chunks = e.appendOpen(e.chunks)
	e.count, e.xor = 0, nil
}

// snapshot returns chunks that later appends do not change.
func (e *encoder) snapshot() []chunk { return e.appendOpen(slices.Clone(e.chunks)) }

// overlay adds a chunk that was written later to a sorted list of disjoint chunks. After the clock has stepped
// back, the later chunk hides the earlier samples in its range and for maxGap after it. Interleaving both would
// look like a counter reset at every other sample.
func overlay(chunks []chunk, later chunk) []chunk {
	if len(chunks) == 0 || chunks[len(chunks)-1].maxt < later.mint {
		return append(chunks, later)
	}
	var before, after []chunk
	for _, c := range chunks {
		if left := c; left.mint < later.mint {
			left.maxt = min(c.maxt, later.mint-1)
			before = append(before, left)
		}
		if right := c; right.maxt > later.maxt+maxGap {
			right.mint = max(c.mint, later.maxt+maxGap+1)
			after = append(after, right)
		}
	}
	return append(append(before, later), after...)
}
