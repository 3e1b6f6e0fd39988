package summary

import (
	"github.com/prometheus/prometheus/model/value"
	"github.com/prometheus/prometheus/storage"
	"github.com/prometheus/prometheus/tsdb/chunkenc"
)

// reading is a value that may be absent.
type reading struct {
	value float64
	ok    bool
}

// reader evaluates series for the Window that ends at a time, in milliseconds.
type reader struct {
	end      int64
	iterator chunkenc.Iterator
}

// read returns the results of PromQL's instant selector and of its function rate.
func (r *reader) read(series storage.Series) (latest, rate reading) {
	start := r.end - Window.Milliseconds()
	var c counter
	r.iterator = series.Iterator(r.iterator)
	for r.iterator.Next() == chunkenc.ValFloat {
		t, v := r.iterator.At()
		latest = reading{v, !value.IsStaleNaN(v)}
		if latest.ok && t > start {
			c.observe(float64(t-start)/1000, v)
		}
	}
	return latest, c.rate()
}

// counter accumulates samples. Its times are seconds since the start of the Window.
type counter struct {
	samples               int
	from, to              float64
	first, last, increase float64
}

func (c *counter) observe(at, v float64) {
	switch {
	case c.samples == 0:
		c.from = at
		c.first = v
	case v < c.last: // The counter was reset.
		c.increase += v
	default:
		c.increase += v - c.last
	}
	c.to = at
	c.last = v
	c.samples++
}

// rate extends the increase to the edges of the Window, but not to before the counter was zero.
func (c *counter) rate() reading {
	if c.samples < 2 {
		return reading{}
	}
	covered := c.to - c.from
	before := c.extension(c.from)
	if c.increase > 0 {
		before = min(before, covered*c.first/c.increase)
	}
	after := c.extension(Window.Seconds() - c.to)
	return reading{c.increase / covered * (before + covered + after) / Window.Seconds(), true}
}

// extension returns for how much of a gap the series is assumed to have existed. If a sample is missing from the gap,
// the series has begun or ended there.
func (c *counter) extension(gap float64) float64 {
	const tolerance = 1.1
	interval := (c.to - c.from) / float64(c.samples-1)
	if gap < tolerance*interval {
		return gap
	}
	return interval / 2
}
