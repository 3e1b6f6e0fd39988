package journal

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"strconv"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/musterhq/muster/internal/process/fair"
	"github.com/musterhq/muster/internal/security/access"
	historyv1 "github.com/musterhq/muster/proto/muster/history/v1"

	"github.com/musterhq/muster/services/apiserver/internal/features/journal/record"
	"github.com/musterhq/muster/services/apiserver/internal/features/journal/segment"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// Limits of queries.
const (
	maxQueries             = 4 // at a time
	spareQueries           = 2 // of those, for users who have no other
	queueTimeout           = 5 * time.Second
	readTimeout            = 10 * time.Second
	defaultLimit, maxLimit = 100, 1000
	maxOwners              = 1000
	maxPageBytes           = 2 << 20
	maxSearchedBytes       = 128 << 20 // before compression
)

// query is the part of a request that selects files. All ranges are inclusive.
type query struct {
	namespace               string
	classes                 []historyv1.Class
	since, until            int64 // Unix nanoseconds
	firstChange, lastChange uint64
	from, through           uint64 // revisions
	limit                   int
}

// pagedRequest is what the list requests share.
type pagedRequest interface {
	GetNamespace() string
	GetSince() *timestamppb.Timestamp
	GetUntil() *timestamppb.Timestamp
	GetLimit() uint32
	GetPageToken() string
}

func (j *Journal) newQuery(c *caller, r pagedRequest) (q query, err error) {
	q = query{
		namespace: r.GetNamespace(), limit: int(cmp.Or(r.GetLimit(), defaultLimit)),
		since: max(j.retainedSince(), unixNano(r.GetSince(), 0)), until: unixNano(r.GetUntil(), math.MaxInt64),
		lastChange: math.MaxUint64, from: c.first, through: c.view.Revision(),
	}
	if q.limit > maxLimit {
		return q, status.Errorf(codes.InvalidArgument, "the limit of a page must be at most %d, not %d", maxLimit, q.limit)
	}
	if token := r.GetPageToken(); token != "" {
		if q.through, err = strconv.ParseUint(token, 10, 64); err != nil {
			return q, status.Error(codes.InvalidArgument, "the page token is malformed: pass the next_page_token of the previous page")
		}
	}
	return q, nil
}

// unixNano converts a time without overflowing.
func unixNano(t *timestamppb.Timestamp, unset int64) int64 {
	if t == nil {
		return unset
	}
	return int64(t.AsTime().Sub(time.Unix(0, 0))) // saturates
}

func (q query) selects(b segment.Bucket) bool {
	return (q.namespace == "" || q.namespace == b.Namespace) && slices.Contains(q.classes, b.Class)
}

func (q query) wants(s *segment.Summary) bool {
	if s.Through < max(q.from, q.firstChange) || s.FirstChange > q.lastChange || s.Until < q.since || s.Oldest > q.until {
		return false
	}
	for b, u := range s.Usage {
		if u.Size > 0 && q.selects(b) {
			return true
		}
	}
	return false
}

func (q query) matches(r *historyv1.Record) bool {
	return r.Revision >= q.from && r.Revision <= q.through && r.Change >= q.firstChange && r.Change <= q.lastChange &&
		r.TimeUnixNano >= q.since && r.TimeUnixNano <= q.until && q.selects(segment.Bucket{Namespace: r.Namespace, Class: r.Class})
}

// page collects the results of a search.
type page interface {
	// matches applies the rest of the request to a record.
	matches(*historyv1.Record) bool
	// full reports whether the page must end before a record.
	full(*historyv1.Record) bool
	add(*historyv1.Record) error
}

// search fills a page with records, newest first, and returns the token of the next page and the gaps.
func (j *Journal) search(ctx context.Context, q query, p page) (next string, gaps []*historyv1.Gap, err error) {
	release, err := j.awaitTurn(ctx)
	if err != nil {
		return "", nil, err
	}
	defer release()
	behind := j.record()
	if behind != nil && !errors.Is(behind, state.ErrTooOld) {
		return "", nil, behind
	}
	var recorded uint64
	if err := j.locked(func() error { recorded = j.log.Through(); return nil }); err != nil {
		return "", nil, err
	}
	through, err := j.scan(ctx, q, p)
	if err != nil {
		return "", nil, err
	}
	if through > 0 {
		next = strconv.FormatUint(through, 10)
	}
	// The gaps come last, because the scan may have found a damaged file, or lost one to eviction.
	err = j.locked(func() error { gaps = q.gaps(j.log, recorded); return nil })
	return next, gaps, err
}

func (j *Journal) awaitTurn(ctx context.Context) (release func(), err error) {
	user, _ := access.UserFrom(ctx)
	waiting, cancel := context.WithTimeout(ctx, queueTimeout)
	defer cancel()
	release, err = j.queries.Acquire(waiting, fair.TenantOf(user.Name))
	switch {
	case err == nil:
		return release, nil
	case ctx.Err() != nil:
		return nil, context.Cause(ctx)
	}
	return nil, status.Errorf(codes.ResourceExhausted,
		"the limit of %d concurrent history queries, or of %d for one user, is reached: try again", maxQueries, maxQueries-spareQueries)
}

// scan returns the revision at which the next page begins, or 0.
func (j *Journal) scan(ctx context.Context, q query, p page) (uint64, error) {
	for searched := int64(0); searched < maxSearchedBytes; {
		var content *segment.Content
		var tombstones *record.Tombstones
		err := j.locked(func() (err error) {
			tombstones = j.tombstones
			content, err = j.log.Read(q.through, q.wants)
			return cmp.Or(err, ctx.Err())
		})
		if err != nil || content == nil {
			return 0, err
		}
		var last uint64 // A page never ends between the records of one revision.
		for r, err := range content.Newest() {
			if err != nil {
				return 0, err
			}
			if !q.matches(r) || tombstones.Cover(r) || !p.matches(r) {
				continue
			}
			if r.Revision != last && p.full(r) {
				return r.Revision, nil
			}
			if err := p.add(r); err != nil {
				return 0, err
			}
			last = r.Revision
		}
		q.through, searched = content.After, searched+content.Size
	}
	return q.through, nil
}

// gaps returns the gaps that concern the query, of a journal that had reached the revision recorded.
func (q query) gaps(log *segment.Log, recorded uint64) (gaps []*historyv1.Gap) {
	add := func(reason historyv1.GapReason, g segment.Gap, controllersOnly bool) {
		if g.Through > g.After && g.Through >= max(q.from, q.firstChange) && g.After < q.lastChange && g.Until >= q.since && g.Since <= q.until {
			gaps = append(gaps, &historyv1.Gap{
				Reason: reason, AfterRevision: g.After, ThroughRevision: g.Through,
				Since: record.Timestamp(g.Since), Until: record.Timestamp(g.Until), ControllersOnly: controllersOnly,
			})
		}
	}
	evicted := map[bool]segment.Gap{}
	for s := range log.Summaries() {
		for b, u := range s.Usage {
			if routine := b.Routine() && b.Class != historyv1.Class_CLASS_EVENTS; q.selects(b) && u.Evicted > evicted[routine].Through {
				evicted[routine] = segment.Gap{Through: u.Evicted, Until: u.EvictedTime}
			}
		}
	}
	for _, routine := range []bool{false, true} {
		add(historyv1.GapReason_GAP_REASON_EVICTED, evicted[routine], routine)
	}
	for _, g := range log.Gaps() {
		add(historyv1.GapReason_GAP_REASON_NOT_RECORDED, g, false)
	}
	add(historyv1.GapReason_GAP_REASON_CATCHING_UP, segment.Gap{After: recorded, Through: q.through, Until: time.Now().UnixNano()}, false)
	return gaps
}
