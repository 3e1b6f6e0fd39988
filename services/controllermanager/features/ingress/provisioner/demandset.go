package provisioner

import (
	"encoding/json"
	"sync"

	corev1 "k8s.io/api/core/v1"
)

// demandSet stores each distinct demand once, because thousands of hosts need the same two ports. The cost of
// a change or a reconcile thus does not grow with the number of shards.
type demandSet struct {
	mu      sync.Mutex
	byShard map[string]*counted // by the Secret's name
	byText  map[string]*counted
}

type counted struct {
	*Demand
	text   string
	shards int
}

func newDemandSet() *demandSet {
	return &demandSet{byShard: map[string]*counted{}, byText: map[string]*counted{}}
}

// change applies an informer event for a shard, and reports whether a demand was added or removed.
func (t *demandSet) change(old, now *corev1.Secret) (matters bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	var before *counted
	if old != nil {
		before = t.byShard[old.Name]
		delete(t.byShard, old.Name)
	}
	if now != nil {
		d := DemandOf(now)
		text, _ := json.Marshal(d) // plain data
		c := t.byText[string(text)]
		matters = c == nil
		if matters {
			c = &counted{Demand: d, text: string(text)}
			t.byText[c.text] = c
		}
		c.shards++
		t.byShard[now.Name] = c
	}
	if before != nil {
		before.shards--
		if before.shards == 0 {
			delete(t.byText, before.text)
			matters = true
		}
	}
	return matters
}

// demands returns the distinct demands, in any order.
func (t *demandSet) demands() (out []*Demand) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, c := range t.byText {
		out = append(out, c.Demand)
	}
	return out
}
