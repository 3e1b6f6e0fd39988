// Package fair shares a process's capacity among tenants. Work is charged to a tenant, which is usually a
// namespace or a user.
//
// Queue and Slots order work that can wait, Quota divides things that are held for a long time, and Budget limits
// consumption over time.
package fair

import (
	"container/list"
	"strings"
)

// TenantOf returns the tenant of a user. The service accounts of a namespace are one tenant, because the namespace's
// editors can create any number of them.
func TenantOf(user string) string {
	account, ok := strings.CutPrefix(user, "system:serviceaccount:")
	if !ok {
		return user
	}
	namespace, _, _ := strings.Cut(account, ":")
	return "system:serviceaccounts:" + namespace
}

// Queue decides which item runs next. Tenants take turns, those with fewer running items first, and each tenant's
// items run in order. It is not safe for concurrent use.
type Queue[T any] struct {
	// Shared is how many items of any tenants may run at a time.
	Shared int
	// Spare is how many more may run, each of a tenant that has no other running item. Occupying the whole capacity
	// therefore takes more than Spare tenants.
	Spare int

	tenants          map[string]*line[T]
	turns            list.List // of *line[T] with waiting items
	waiting, running int
}

// line is the state of a tenant that has waiting or running items.
type line[T any] struct {
	items   []T
	running int
	turn    *list.Element
}

// Len returns the number of waiting items.
func (q *Queue[T]) Len() int { return q.waiting }

// Push adds a waiting item.
func (q *Queue[T]) Push(tenant string, item T) {
	if q.tenants == nil {
		q.tenants = map[string]*line[T]{}
	}
	l := q.tenants[tenant]
	if l == nil {
		l = &line[T]{}
		q.tenants[tenant] = l
	}
	if l.turn == nil {
		l.turn = q.turns.PushBack(l)
	}
	l.items = append(l.items, item)
	q.waiting++
}

// Ready reports whether an item may run now.
func (q *Queue[T]) Ready() bool { return q.next() != nil }

// Pop returns the next item, which counts as running until Done. The queue must be Ready.
func (q *Queue[T]) Pop() T {
	l := q.next()
	item := l.items[0]
	clear(l.items[:1])
	l.items = l.items[1:]
	l.running++
	q.running++
	q.turns.MoveToBack(l.turn)
	q.removed(l)
	return item
}

// Done ends one of a tenant's running items.
func (q *Queue[T]) Done(tenant string) {
	q.tenants[tenant].running--
	q.running--
	q.forget(tenant)
}

// next visits at most one line for each running item, and one more.
func (q *Queue[T]) next() (best *line[T]) {
	if q.running >= q.Shared+q.Spare {
		return nil
	}
	for e := q.turns.Front(); e != nil; e = e.Next() {
		l := e.Value.(*line[T])
		if l.running == 0 {
			return l
		}
		if q.running < q.Shared && (best == nil || l.running < best.running) {
			best = l
		}
	}
	return best
}

// removed accounts for an item that has left a line.
func (q *Queue[T]) removed(l *line[T]) {
	q.waiting--
	if len(l.items) == 0 {
		q.turns.Remove(l.turn)
		l.turn = nil
	}
}

func (q *Queue[T]) forget(tenant string) {
	if l := q.tenants[tenant]; l.running == 0 && len(l.items) == 0 {
		delete(q.tenants, tenant)
	}
}
