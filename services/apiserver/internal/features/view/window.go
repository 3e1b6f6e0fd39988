package view

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	viewv1 "github.com/musterhq/muster/proto/muster/view/v1"
)

// match is a row that passed the filters, with its sort key.
type match struct {
	item   *item
	number int64
	text   string
	// rank is the position by namespace and name, and breaks ties.
	rank int
}

// matchBuffers saves a large allocation in each refresh.
var matchBuffers = sync.Pool{New: func() any { return new([]match) }}

// sortColumn returns the index of the column to sort by, or -1 for an order that newMatch knows.
func sortColumn(sort string, columns []*viewv1.Column) (int, error) {
	if slices.Contains([]string{"", "namespace", "name", "age", "health"}, sort) {
		return -1, nil
	}
	i := slices.IndexFunc(columns, func(c *viewv1.Column) bool { return c.Name == sort })
	if i < 0 {
		return 0, apierrors.NewBadRequest(fmt.Sprintf("cannot sort by %q: use name, namespace, age, health or the name of a column", clipped(sort)))
	}
	return i, nil
}

// newMatch returns a row's sort key, unless that is in a column.
func newMatch(sort, name string, created int64, health viewv1.Health) match {
	switch sort {
	case "name":
		return match{text: name}
	case "age":
		return match{number: -created}
	case "health":
		return match{number: -int64(health)}
	}
	return match{}
}

// cut returns the requested window of the matches, in the requested order.
func cut(request *viewv1.WatchTableRequest, matches []match) []match {
	n := len(matches)
	from := int(min(request.Offset, uint32(n)))
	to := min(from+int(cmp.Or(request.Limit, defaultWindow)), n)
	if request.Descending {
		from, to = n-to, n-from
	}
	if sort := request.Sort; sort != "" && sort != "namespace" {
		for i := range matches {
			matches[i].rank = i
		}
		sortWindow(matches, from, to)
	}
	if request.Descending {
		slices.Reverse(matches[from:to])
	}
	return matches[from:to]
}

func compareMatches(a, b match) int {
	if a.number != b.number {
		return cmp.Compare(a.number, b.number)
	}
	if order := compareNaturally(a.text, b.text); order != 0 {
		return order
	}
	return cmp.Compare(a.rank, b.rank)
}

// sortWindow puts into all[from:to] what a full sort would put there, in linear time. It is a quicksort that
// skips the partitions outside the window.
func sortWindow(all []match, from, to int) {
	if to <= 0 || from >= len(all) {
		return
	}
	if len(all) < 32 {
		slices.SortFunc(all, compareMatches)
		return
	}
	last, random := len(all)-1, rand.IntN(len(all))
	all[random], all[last] = all[last], all[random]
	pivot := 0
	for i := range last {
		if compareMatches(all[i], all[last]) < 0 {
			all[i], all[pivot] = all[pivot], all[i]
			pivot++
		}
	}
	all[pivot], all[last] = all[last], all[pivot]
	sortWindow(all[:pivot], from, to)
	sortWindow(all[pivot+1:], from-pivot-1, to-pivot-1)
}
