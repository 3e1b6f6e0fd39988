package linearizability_test

import (
	"fmt"
	"math/rand/v2"

	"github.com/musterhq/muster/integration/framework/linearizability"
)

// random is what a right store answers to n operations on four keys, with up to
// three under way at once, and shows to a watcher; and which operations are
// reads. The keys are never absent after the first four operations.
func random(r *rand.Rand, n int) (h *history, reads []int) {
	h = &history{}
	revision := uint64(0)
	now := map[string]linearizability.Item{}
	w := linearizability.Watch{Name: "w", Range: "a", Records: []linearizability.Record{mark(linearizability.Begin, 0), mark(linearizability.Synced, 0)}}
	for i := range n {
		key := fmt.Sprintf("a/k%d", i%4)
		if i >= 4 {
			key = fmt.Sprintf("a/k%d", r.IntN(4))
		}
		if i >= 4 && r.IntN(2) == 0 {
			h.get(key, now[key])
			reads = append(reads, i)
		} else {
			verb := linearizability.Update
			if i < 4 {
				verb = linearizability.Create
			}
			step := linearizability.Step{Verb: verb, Key: key, Value: fmt.Sprint("v", i)}
			unknown := i >= 4 && r.IntN(5) == 0
			if !unknown || r.IntN(2) == 0 {
				revision++
				now[key] = item(key, step.Value, revision)
				w.Records = append(w.Records, event(map[linearizability.Verb]linearizability.RecordKind{linearizability.Create: linearizability.Added, linearizability.Update: linearizability.Modified}[verb], key, step.Value, revision))
			}
			if unknown {
				h.lost(step)
			} else {
				h.add(steps(step), linearizability.Response{Revisions: []uint64{revision}})
			}
		}
		op := &h.Operations[i]
		op.Call = max(1, op.Call-int64(r.IntN(5)))
	}
	h.Exclusive, h.Watches, h.Until = true, []linearizability.Watch{w}, revision
	return h, reads
}
