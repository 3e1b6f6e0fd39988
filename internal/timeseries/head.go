package timeseries

import (
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/value"
)

const (
	namespaceLabel = "namespace"
	// maxLabelBytes limits the names and values of one series.
	maxLabelBytes = 2 << 10
	// unflushedChunks is how many chunks of a series stay in memory while flushes fail.
	unflushedChunks = 3
)

// head holds the active series, and their samples since the last flush.
type head struct {
	maxSeries, maxNamespaceSeries int

	mu         sync.Mutex
	namespaces map[string]map[labels.Labels]*activeSeries
	count      int
	commits    uint64
}

type activeSeries struct {
	encoder
	labels   labels.Labels
	commit   uint64 // the last commit that had a sample
	flushing int32  // chunks that the running flush writes
	idle     bool   // no sample since the last flush
	ended    bool   // the last sample is a staleness marker
	removed  bool   // no longer in the head
}

func newHead(maxSeries, maxNamespaceSeries int) *head {
	return &head{maxSeries: maxSeries, maxNamespaceSeries: maxNamespaceSeries, namespaces: map[string]map[labels.Labels]*activeSeries{}}
}

// get finds or creates a series. If the series is rejected, get returns nil and the reason. The caller holds mu.
func (h *head) get(l labels.Labels) (*activeSeries, rejection) {
	namespace := l.Get(namespaceLabel)
	peers := h.namespaces[namespace]
	if s := peers[l]; s != nil {
		return s, rejection{}
	}
	switch {
	case namespace != "" && len(peers) >= h.maxNamespaceSeries:
		return nil, rejection{"a namespace may have %d active series", h.maxNamespaceSeries}
	// Namespaces cannot crowd out cluster-wide series.
	case namespace != "" && h.count >= h.maxSeries, len(peers) >= h.maxSeries:
		return nil, rejection{"the store may have %d active series", h.maxSeries}
	case l.ByteSize() > maxLabelBytes || l.IsEmpty() || !l.IsValid(model.UTF8Validation) || hasDuplicates(l):
		return nil, rejection{"labels must be distinct, valid UTF-8 and at most %d bytes in total", maxLabelBytes}
	}
	if peers == nil {
		peers = map[labels.Labels]*activeSeries{}
		h.namespaces[l.Get(namespaceLabel)] = peers
	}
	s := &activeSeries{labels: l.WithoutEmpty()}
	peers[l] = s
	h.count++
	return s, rejection{}
}

// rejection is a reason that is not formatted yet, so that rejecting a series does not allocate.
type rejection struct {
	format string
	limit  int
}

func hasDuplicates(l labels.Labels) bool {
	_, found := l.HasDuplicateLabelNames()
	return found
}

// cut closes the open chunks and returns all chunks. They remain in the head until finishFlush.
func (h *head) cut() []*series {
	h.mu.Lock()
	defer h.mu.Unlock()
	var list []*series
	for _, peers := range h.namespaces {
		for _, s := range peers {
			s.close()
			s.flushing = int32(len(s.chunks))
			if s.flushing > 0 {
				list = append(list, &series{labels: s.labels, chunks: s.chunks})
			}
		}
	}
	return list
}

// finishFlush drops the chunks that cut returned, and the series that are no longer active. If the chunks were not
// written, the newest remain for queries and for the next flush.
func (h *head) finishFlush(written bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for namespace, peers := range h.namespaces {
		for key, s := range peers {
			if !written && !s.idle {
				s.flushing = max(0, s.flushing-unflushedChunks)
			}
			s.chunks = append([]chunk(nil), s.chunks[s.flushing:]...)
			if s.empty() && (s.ended || s.idle) {
				s.removed = true
				delete(peers, key)
				h.count--
			}
			s.idle, s.flushing = true, 0
		}
		if len(peers) == 0 {
			delete(h.namespaces, namespace)
		}
	}
}

// scan visits the series that match a selector. visit must not keep the slice of chunks. Matching can be slow, so it
// does not hold the lock.
func (h *head) scan(ctx context.Context, sel *selector, visit visitor) error {
	matching := slices.DeleteFunc(h.candidates(sel), func(s *activeSeries) bool { return ctx.Err() != nil || !sel.matches(s.labels) })
	if err := ctx.Err(); err != nil {
		return err
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, s := range matching {
		if s.empty() {
			continue
		}
		if err := visit(s.labels, s.snapshot()); err != nil {
			return err
		}
	}
	return nil
}

// candidates returns the series of the selected namespaces.
func (h *head) candidates(sel *selector) (list []*activeSeries) {
	h.mu.Lock()
	defer h.mu.Unlock()
	allowed := sel.values(namespaceLabel)
	for namespace, peers := range h.namespaces {
		if allowed == nil || slices.Contains(allowed, namespace) {
			list = slices.AppendSeq(slices.Grow(list, len(peers)), maps.Values(peers))
		}
	}
	return list
}

// Batch records the samples of one sampler. It is not safe for concurrent use.
type Batch struct {
	head     *head
	t        int64
	pending  []pendingSample
	previous []*activeSeries // the series of the last commit
	commit   uint64

	rejected int
	example  labels.Labels // the first rejected series
	reason   rejection
}

type pendingSample struct {
	series *activeSeries
	v      float64
}

// NewBatch returns a Batch, which the sampler reuses for all its commits.
func (s *Store) NewBatch() *Batch { return &Batch{head: s.head} }

// Begin starts a set of samples with one timestamp, and discards uncommitted samples. Timestamps at regular
// intervals compress best.
func (b *Batch) Begin(t time.Time) {
	b.t, b.pending, b.rejected = t.UnixMilli(), b.pending[:0], 0
}

// Add adds a sample. It does not allocate for an active series. Of two samples with the same labels and
// timestamp, the first is kept. The store retains the labels, so they must not come from ScratchBuilder.Overwrite.
func (b *Batch) Add(l labels.Labels, v float64) {
	b.head.mu.Lock()
	s := b.get(l)
	b.head.mu.Unlock()
	if s != nil {
		b.pending = append(b.pending, pendingSample{s, v})
	}
}

func (b *Batch) get(l labels.Labels) *activeSeries {
	s, reason := b.head.get(l)
	if s == nil {
		b.rejected++
		if b.rejected == 1 {
			b.example, b.reason = l, reason
		}
	}
	return s
}

// Commit makes the samples visible atomically, and writes a staleness marker for each series of the previous
// commit that is now missing. If series were rejected, Commit stores the others and returns ErrLimit.
func (b *Batch) Commit() error {
	h := b.head
	h.mu.Lock()
	defer h.mu.Unlock()
	h.commits++
	for i := range b.pending {
		p := &b.pending[i]
		if p.series.removed { // by a flush since Add
			p.series = b.get(p.series.labels)
		}
		if p.series != nil {
			p.series.record(b.t, p.v, h.commits)
		}
	}
	for _, s := range b.previous {
		// A series that another Batch has written since continues there.
		if s.commit == b.commit && !s.removed && !s.ended {
			s.record(b.t, math.Float64frombits(value.StaleNaN), h.commits)
		}
	}
	clear(b.previous)
	b.previous, b.commit = b.previous[:0], h.commits
	for _, p := range b.pending {
		if p.series != nil {
			b.previous = append(b.previous, p.series)
		}
	}
	clear(b.pending)
	b.pending = b.pending[:0]
	if b.rejected > 0 {
		return fmt.Errorf("%w: %d series were not recorded, such as %.100q in namespace %.63q: %s", ErrLimit, b.rejected,
			b.example.Get(model.MetricNameLabel), b.example.Get(namespaceLabel), fmt.Sprintf(b.reason.format, b.reason.limit))
	}
	return nil
}

func (s *activeSeries) record(t int64, v float64, commit uint64) {
	s.commit, s.idle = commit, false
	if s.empty() || s.maxt != t {
		s.ended = value.IsStaleNaN(v)
		s.append(t, v)
	}
}
