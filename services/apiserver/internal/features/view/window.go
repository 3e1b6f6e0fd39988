package view

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"sync"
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
