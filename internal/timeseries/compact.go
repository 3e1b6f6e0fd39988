package timeseries

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/prometheus/prometheus/model/labels"
)

// cutoffs are the times before which samples are merged, downsampled and deleted, in Unix milliseconds.
type cutoffs struct{ merge, downsample, expire int64 }

func (s *Store) cutoffs() cutoffs {
	return cutoffs{
		merge:      time.Now().UnixMilli(), // A merge loses nothing.
		downsample: s.clock.Cutoff(s.config.Retention).UnixMilli(),
		expire:     s.clock.Cutoff(s.config.DownsampledRetention).UnixMilli(),
	}
}

// compact deletes expired segments, downsamples old segments and merges recent segments.
func (s *Store) compact(ctx context.Context, before cutoffs) error {
	s.writing.Lock()
	defer s.writing.Unlock()
	errs := []error{s.replace(nil, func(g *segment) bool { return g.maxt < before.expire })}
	for _, inputs := range planMerges(s.segments, levelDownsampled, before.downsample) {
		errs = append(errs, s.merge(ctx, inputs, levelDownsampled))
	}
	for _, inputs := range planMerges(s.segments, levelMerged, before.merge) {
		errs = append(errs, s.merge(ctx, inputs, levelMerged))
	}
	return errors.Join(errs...)
}

// planMerges returns the segments of each window that has ended before a time and is not yet merged to a level.
func planMerges(segments []*segment, level int, before int64) [][]*segment {
	var plans [][]*segment
	for _, g := range segments {
		if g.unreadable || g.level > level || (g.window(level)+1)*windowLength(level) > before {
			continue
		}
		i := slices.IndexFunc(plans, func(inputs []*segment) bool { return inputs[0].window(level) == g.window(level) })
		if i < 0 {
			i, plans = len(plans), append(plans, nil)
		}
		plans[i] = append(plans[i], g)
	}
	// The last input names the output, so it must be of a lower level.
	return slices.DeleteFunc(plans, func(inputs []*segment) bool { return inputs[len(inputs)-1].level == level })
}

// merge replaces segments by one segment. It holds one series in memory at a time.
func (s *Store) merge(ctx context.Context, inputs []*segment, level int) error {
	if s.checkSpace(totalSize(inputs)) != nil {
		return nil // The inputs stay readable, and trim reports a full disk.
	}
	m := merger{store: s}
	defer m.close()
	merged, err := writeSegment(s.config.Dir, inputs[len(inputs)-1].order, level, func(w *segmentWriter) error {
		for _, g := range inputs {
			// The output belongs to the inputs' window, even if it lacks their last samples.
			w.mint, w.maxt = min(w.mint, g.mint), max(w.maxt, g.maxt)
			if err := m.open(g); err != nil {
				return err
			}
		}
		return m.copyTo(ctx, w)
	})
	if err != nil {
		return fmt.Errorf("merge segments: %w", err)
	}
	return s.replace(merged, func(g *segment) bool { return slices.Contains(inputs, g) })
}

// merger reads sorted segments in parallel.
type merger struct {
	store   *Store
	cursors []*cursor // in the order of writing
	samples []sample
}

type cursor struct {
	*segmentReader
	current record
	done    bool
	damaged bool
}

func (m *merger) open(g *segment) error {
	r, err := g.open()
	c := &cursor{segmentReader: r, current: record{next: headerSize}}
	if err != nil {
		return m.tolerate(c, err)
	}
	m.cursors = append(m.cursors, c)
	return m.advance(c)
}

func (m *merger) close() {
	for _, c := range m.cursors {
		_ = c.file.Close()
	}
}

// tolerate skips damaged data, which would otherwise block the merge permanently.
func (m *merger) tolerate(c *cursor, err error) error {
	if !errors.Is(err, errDamaged) {
		return err
	}
	if !c.damaged {
		m.store.config.Logger.Warn("metrics history file is damaged; some samples are lost", "file", c.path, "error", err)
	}
	c.damaged = true
	return nil
}

func (m *merger) advance(c *cursor) (err error) {
	c.done = c.current.next >= c.recordsEnd
	if !c.done {
		c.current, err = c.record(c.current.next)
		c.done = err != nil
	}
	return m.tolerate(c, err)
}

func (m *merger) copyTo(ctx context.Context, w *segmentWriter) error {
	for ctx.Err() == nil {
		s, err := m.next()
		if s == nil {
			return err
		}
		samples, err := m.decode(s)
		if err != nil {
			return err
		}
		if w.level == levelDownsampled {
			samples = downsample(samples, isCounter(s.labels))
		}
		s.chunks = encode(samples)
		if len(s.chunks) > 0 {
			w.add(s)
		}
	}
	return ctx.Err()
}

// decode returns samples that are valid until the next call. Like tolerate, it skips damaged data.
func (m *merger) decode(s *series) ([]sample, error) {
	m.samples = m.samples[:0]
	for _, c := range s.chunks {
		samples, err := c.decode(m.samples)
		switch {
		case errors.Is(err, errDamaged):
			m.store.config.Logger.Warn("metrics history chunk is damaged; its samples are lost", "series", s.labels, "error", err)
		case err != nil:
			return nil, err
		default:
			m.samples = samples
		}
	}
	return m.samples, nil
}

// next returns the next series with its chunks from all inputs, or nil at the end.
func (m *merger) next() (*series, error) {
	var s *series
	for _, c := range m.cursors {
		if !c.done && (s == nil || labels.Compare(c.current.labels, s.labels) < 0) {
			s = &series{labels: c.current.labels}
		}
	}
	for _, c := range m.cursors {
		for !c.done && labels.Equal(c.current.labels, s.labels) {
			chunks, err := c.chunks(c.current, math.MinInt64, math.MaxInt64)
			if err := errors.Join(m.tolerate(c, err), m.advance(c)); err != nil {
				return nil, err
			}
			for _, later := range chunks {
				s.chunks = overlay(s.chunks, later)
			}
		}
	}
	return s, nil
}

func encode(samples []sample) []chunk {
	var e encoder
	for _, s := range samples {
		e.append(s.t, s.v)
	}
	e.close()
	return e.chunks
}
