package objects

import (
	"cmp"
	"fmt"
	"iter"
	"math"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// listed is the view to list, and the position at which the page begins.
type listed struct {
	view    state.View
	entries iter.Seq[*state.Entry]
	passed  int64 // how many entries are on earlier pages, or unknown
}

// unknown is a count that is not known.
const unknown = -1

// collect returns a page within the bounds.
func (l listed) collect(t Target, sel *selector, within bounds) (Page, error) {
	page := Page{Revision: l.view.Revision()}
	if sel.everything() {
		page.Items = slices.Grow(page.Items, int(min(l.count(t), cmp.Or(max(within.limit, 0), math.MaxInt64))))
	}
	var last *state.Entry
	var scanned int64
	weight := 0
	for e := range l.entries {
		if within.limit > 0 && int64(len(page.Items)) >= within.limit {
			return l.end(page, t, sel, last, scanned)
		}
		ok, err := sel.matches(e)
		if err != nil {
			return Page{}, err
		}
		if !ok {
			scanned, last = scanned+1, e
			continue
		}
		item := listedEntry(t.Kind, e)
		if within.weight != nil {
			weight += within.weight(item)
		}
		if weight > within.maxBytes && within.weight != nil && len(page.Items) > 0 {
			if within.limit > 0 {
				return l.end(page, t, sel, last, scanned)
			}
			return Page{}, listTooLarge(t, within.maxBytes)
		}
		scanned, last = scanned+1, e
		page.Items = append(page.Items, item)
	}
	return page, nil
}

func listTooLarge(t Target, maxBytes int) error {
	return apierrors.NewRequestEntityTooLargeError(fmt.Sprintf(
		"the list of %s exceeds the response limit of %d bytes: set a limit and read it in pages", t.Kind.Resource, maxBytes))
}

// end adds the continue token and the number of remaining items to a page.
func (l listed) end(page Page, t Target, sel *selector, last *state.Entry, scanned int64) (Page, error) {
	page.Remaining = l.remaining(t, sel, scanned)
	token, err := l.continuation(last, page.Remaining, t).encode()
	page.Continue = token
	return page, err
}

// remaining returns how many entries follow a page for which scanned entries were read. It is nil for a list
// with selectors, which would require decoding every entry.
func (l listed) remaining(t Target, sel *selector, scanned int64) *int64 {
	if !sel.everything() {
		return nil
	}
	remaining := l.count(t) - l.passed - scanned
	if l.passed == unknown {
		remaining = -scanned
		for range l.entries {
			remaining++
		}
	}
	remaining = max(remaining, 1) // The token comes from the client and may be wrong.
	return &remaining
}

func (l listed) count(t Target) int64 {
	return int64(l.view.Count(t.Kind.StoreResource(), t.Namespace))
}

// continuation returns the position of the page after an entry.
func (l listed) continuation(last *state.Entry, remaining *int64, t Target) continuation {
	c := continuation{Revision: int64(l.view.Revision()), Namespace: last.Key.Namespace, Name: last.Key.Name}
	if remaining != nil {
		c.Passed = max(l.count(t)-*remaining, 0)
	}
	return c
}
