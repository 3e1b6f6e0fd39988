package timeseries

import (
	"bytes"
	"fmt"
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

// encoder turns samples into chunks.
type encoder struct {
	chunks   []chunk            // in the order of writing; the last has no data while it is open
	open     *chunkenc.XORChunk // nil if all chunks are closed
	appender chunkenc.Appender
}

// append adds a sample. A gap or a step of the clock starts a new chunk.
func (e *encoder) append(t int64, v float64) {
	if e.open != nil {
		if last := e.chunks[len(e.chunks)-1].maxt; t <= last || t-last > maxGap || e.open.NumSamples() == chunkSamples {
			e.close()
		}
	}
	if e.open == nil {
		e.open = chunkenc.NewXORChunk()
		e.appender, _ = e.open.Appender() // cannot fail for an empty chunk
		e.chunks = append(e.chunks, chunk{mint: t})
	}
	e.appender.Append(0, t, v)
	e.chunks[len(e.chunks)-1].maxt = t
}

func (e *encoder) close() {
	if e.open != nil {
		e.chunks[len(e.chunks)-1].data = e.open.Bytes()
		e.open, e.appender = nil, nil
	}
}

// snapshot returns chunks that later appends do not change.
func (e *encoder) snapshot() []chunk {
	chunks := slices.Clone(e.chunks)
	if e.open != nil {
		chunks[len(chunks)-1].data = bytes.Clone(e.open.Bytes())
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
