// Package seats limits concurrency with seats, the units of API Priority and Fairness (KEP-1040). Each
// priority level has its own seats, lends some while it does not need them, and borrows from other levels.
// Requests that find no seat wait in a queue that is fair among flows.
package seats

import (
	"sync"
	"sync/atomic"
	"time"
)

// LevelConfig configures a level.
type LevelConfig struct {
	Name string
	// Seats is the level's nominal number of seats. It lends all but Reserved of them, and holds at most Max
	// including borrowed seats.
	Seats, Reserved, Max int
	// Queue is how many requests may wait, and FlowQueue how many of one flow. With 0, a request that finds
	// no seat is rejected immediately.
	Queue, FlowQueue int
}

// Pool is a set of levels that lend seats to each other.
type Pool struct {
	wait    time.Duration
	waiting atomic.Int64 // in all levels

	mu     sync.Mutex
	total  int64 // seats of all levels
	levels []*Level
}

// NewPool returns a pool in which requests wait for at most the given time.
func NewPool(wait time.Duration) *Pool { return &Pool{wait: wait} }

// NewLevel returns a level that shares its seats with no other.
func NewLevel(t LevelConfig, wait time.Duration) *Level {
	return NewPool(wait).Set([]LevelConfig{t})[0]
}

// Set replaces the pool's levels and returns them in the same order. A level whose name already exists keeps
// its running and waiting requests. A removed level stays until its last request has finished.
func (p *Pool) Set(config []LevelConfig) []*Level {
	p.mu.Lock()
	defer p.mu.Unlock()
	known := map[string]*Level{}
	for _, l := range p.levels {
		known[l.name], l.gone = l, true
	}
	p.total = 0
	out := make([]*Level, len(config))
	for i, t := range config {
		l := known[t.Name]
		if l == nil {
			l = &Level{pool: p, name: t.Name, queue: newQueue()}
		}
		delete(known, t.Name)
		l.set(t)
		p.total += l.seats
		out[i] = l
	}
	p.levels = append([]*Level(nil), out...)
	for _, l := range known {
		l.absent = l.taken.Load() == 0 && l.queue.length == 0
		if !l.absent {
			p.levels = append(p.levels, l)
		}
	}
	p.admit()
	return out
}

// held counts the seats that levels hold. The rest can be borrowed.
type held struct {
	used    int64 // occupied or reserved
	claimed int64 // also the level's own seats that a waiter needs
}

func (h held) plus(o held) held  { return held{h.used + o.used, h.claimed + o.claimed} }
func (h held) minus(o held) held { return held{h.used - o.used, h.claimed - o.claimed} }

func (p *Pool) held() held {
	var all held
	for _, l := range p.levels {
		all = all.plus(l.held())
	}
	return all
}

// admit dispatches waiting requests, starting with the least utilized level. mu is held.
func (p *Pool) admit() {
	for p.waiting.Load() > 0 {
		all := p.held()
		var next *Level
		for _, l := range p.levels {
			if w := l.queue.next(); w != nil && l.fits(w.width, all) && (next == nil || l.lessUtilized(next)) {
				next = l
			}
		}
		if next == nil {
			return
		}
		if w := next.queue.next(); next.seat(w.width) {
			next.queue.pop()
			next.counted()
			w.ready <- true
		}
	}
}
