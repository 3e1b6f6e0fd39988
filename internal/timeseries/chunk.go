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
	chunks   []chunk // in the order of writing; the last has no data while it is open
	count    int     // of samples in the open chunk; 0 if all chunks are closed
	constant float64 // the value of all those samples while xor is nil
	xor      *chunkenc.XORChunk
	appender chunkenc.Appender
}

// append adds a sample. A gap or a step of the clock starts a new chunk.
func (e *encoder) append(t int64, v float64) {
	if e.count > 0 {
		if last := e.last().maxt; t <= last || t-last > maxGap || e.count == chunkSamples {
			e.close()
		}
	}
	switch {
	case e.count == 0:
		e.chunks, e.constant = append(e.chunks, chunk{mint: t}), v
	case e.xor != nil:
		e.appender.Append(0, t, v)
	case math.Float64bits(v) != math.Float64bits(e.constant) || e.count > 1 && t != e.last().maxt+e.interval():
		e.xor, e.appender = e.expand()
		e.appender.Append(0, t, v)
	}
	e.last().maxt = t
	e.count++
}

func (e *encoder) last() *chunk { return &e.chunks[len(e.chunks)-1] }

// interval returns the distance between the constant samples.
func (e *encoder) interval() int64 { return (e.last().maxt - e.last().mint) / int64(max(e.count-1, 1)) }

// expand encodes the constant samples.
func (e *encoder) expand() (*chunkenc.XORChunk, chunkenc.Appender) {
	xor := chunkenc.NewXORChunk()
	appender, _ := xor.Appender() // cannot fail for an empty chunk
	for i, interval := 0, e.interval(); i < e.count; i++ {
		appender.Append(0, e.last().mint+int64(i)*interval, e.constant)
	}
	return xor, appender
}

// data returns a copy of the open chunk's encoding.
func (e *encoder) data() []byte {
	xor := e.xor
	if xor == nil {
		xor, _ = e.expand()
	}
	return bytes.Clone(xor.Bytes())
}

func (e *encoder) close() {
	if e.count > 0 {
		e.last().data = e.data()
		e.count, e.xor, e.appender = 0, nil, nil
	}
}

// snapshot returns chunks that later appends do not change.
func (e *encoder) snapshot() []chunk {
	chunks := slices.Clone(e.chunks)
	if e.count > 0 {
		chunks[len(chunks)-1].data = e.data()
	}
	return chunks
}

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
