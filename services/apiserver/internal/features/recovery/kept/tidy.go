package kept

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// The limits apply to the provisional records and to the lasting records separately, so that the deletions of lone Secrets
// displace nothing that lasts.
const (
	maxNamespaceBytes = 8 << 20
	maxTotalBytes     = 32 << 20
	// entryBytes is what an entry counts besides its value.
	entryBytes = 512
)

// edit gives an entry a later expiry, or removes the entry if that is 0.
type edit struct {
	entry   *state.Entry
	expires int64
}

// tidy returns the edits that make the records which belong together last, and that keep the table within its limits.
func tidy(view state.View) (edits []edit) {
	byNamespace := map[string][]record{}
	for r := range records(view, "", "") {
		byNamespace[r.entry.Key.Namespace] = append(byNamespace[r.entry.Key.Namespace], r)
	}
	provisional := budget{}
	lasting := budget{}
	extended := map[*state.Entry]int64{}
	for namespace, all := range byNamespace {
		slices.SortFunc(all, func(a, b record) int { return cmp.Compare(a.entry.CreateRevision, b.entry.CreateRevision) })
		maps.Copy(extended, pair(all))
		for _, r := range all {
			if extended[r.entry] == 0 && r.entry.Expires <= r.time.Add(window).Unix() {
				provisional.add(namespace, r.entry)
			} else {
				lasting.add(namespace, r.entry)
			}
		}
	}
	for _, e := range slices.Concat(provisional.excess(), lasting.excess()) {
		delete(extended, e)
		edits = append(edits, edit{entry: e})
	}
	for e, expires := range extended {
		edits = append(edits, edit{entry: e, expires: expires})
	}
	return edits
}

// pair returns new expiry times for the recent records of a namespace, if those have both a Secret and a PVC. Earlier records
// were paired when they were recent. The records are ordered oldest first.
func pair(all []record) map[*state.Entry]int64 {
	newest := all[len(all)-1].time
	recent := slices.DeleteFunc(slices.Clone(all), func(r record) bool { return r.kind == replaced || !r.isNear(newest) })
	if !slices.ContainsFunc(recent, func(r record) bool { return r.kind == deleted }) {
		return nil
	}
	var until int64
	for _, r := range recent {
		if r.kind == claim {
			until = max(until, r.time.Add(time.Duration(r.number)*day).Unix())
		}
	}
	extended := map[*state.Entry]int64{}
	for _, r := range recent {
		if r.entry.Expires < until { // The margin spares the values another write for each further PVC.
			extended[r.entry] = until + int64(window.Seconds())
		}
	}
	return extended
}

// budget has the entries of each namespace.
type budget map[string]*share

type share struct {
	entries []*state.Entry // oldest first
	bytes   int
}

func (b budget) add(namespace string, e *state.Entry) {
	if b[namespace] == nil {
		b[namespace] = &share{}
	}
	b[namespace].entries = append(b[namespace].entries, e)
	b[namespace].bytes += e.Size() + entryBytes
}

// excess returns the entries that do not fit. The largest namespaces lose their oldest entries.
func (b budget) excess() (evicted []*state.Entry) {
	shares := slices.SortedFunc(maps.Values(b), func(a, b *share) int { return cmp.Compare(a.bytes, b.bytes) })
	free := maxTotalBytes
	for i, s := range shares {
		limit := min(maxNamespaceBytes, free/(len(shares)-i))
		for _, e := range s.entries {
			if s.bytes <= limit {
				break
			}
			s.bytes -= e.Size() + entryBytes
			evicted = append(evicted, e)
		}
		free -= s.bytes
	}
	return evicted
}
