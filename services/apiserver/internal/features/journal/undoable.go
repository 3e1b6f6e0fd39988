package journal

import (
	"context"
	"math"

	historyv1 "github.com/musterhq/muster/proto/muster/history/v1"
)

// Undoable calls visit with the updates, deletions and erasures in the revisions (after, through], newest first, without
// authorization. It returns the time before which records have expired, in Unix nanoseconds.
func (j *Journal) Undoable(ctx context.Context, after, through uint64, visit func(*historyv1.Record)) (since int64, err error) {
	if !j.config.Enabled() {
		return math.MaxInt64, nil
	}
	q := query{
		classes:    []historyv1.Class{historyv1.Class_CLASS_PEOPLE, historyv1.Class_CLASS_AUTOMATION, historyv1.Class_CLASS_CONTROLLERS},
		since:      j.retainedSince(),
		until:      math.MaxInt64,
		lastChange: math.MaxUint64,
		from:       after + 1,
		through:    through,
	}
	err = j.record()
	for err == nil && q.through > after {
		q.through, err = j.scan(ctx, q, undoablePage(visit))
	}
	return q.since, err
}

// undoablePage is a page without a limit.
type undoablePage func(*historyv1.Record)

func (undoablePage) matches(r *historyv1.Record) bool {
	return len(r.GetBefore()) > 0 || r.GetAction() == historyv1.Action_ACTION_FORGET
}

func (undoablePage) full(*historyv1.Record) bool { return false }

func (visit undoablePage) add(r *historyv1.Record) error {
	visit(r)
	return nil
}
