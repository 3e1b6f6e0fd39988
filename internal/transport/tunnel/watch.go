package tunnel

import (
	"context"
	"crypto/tls"
	"net"
	"sync"
	"time"

	"github.com/musterhq/muster/internal/process/wait"
)

// subscription collects the nodes that changed, so that a slow watcher costs no more than one entry per node.
type subscription struct {
	changed map[string]struct{} // guarded by Hub.mu
	wake    chan struct{}       // capacity 1
}

// notify must be called with the lock held.
func (h *Hub) notify(node string) {
	for s := range h.watchers {
		s.changed[node] = struct{}{}
		wait.Notify(s.wake)
	}
}

// serveWatch sends the state of all nodes, and then each change. Every batch begins with an empty frame.
func (h *Hub) serveWatch(conn net.Conn) {
	s := &subscription{changed: map[string]struct{}{}, wake: make(chan struct{}, 1)}
	h.mu.Lock()
	h.watchers[s] = struct{}{}
	for node := range h.nodes {
		s.changed[node] = struct{}{}
	}
	h.mu.Unlock()
	defer func() {
		h.mu.Lock()
		defer h.mu.Unlock()
		delete(h.watchers, s)
	}()
	for {
		_ = conn.SetWriteDeadline(time.Now().Add(abandonTimeout))
		for _, f := range h.batch(s) {
			if send(conn, f) != nil {
				return
			}
		}
		if !wait.For(h.life, s.wake, heartbeatInterval) {
			return
		}
	}
}

func (h *Hub) batch(s *subscription) []frame {
	h.mu.Lock()
	defer h.mu.Unlock()
	frames := []frame{{}}
	for node := range s.changed {
		f := frame{Node: node}
		if c := h.nodes[node]; c != nil {
			f.State = c.state
		}
		frames = append(frames, f)
	}
	clear(s.changed)
	return frames
}

// Watcher follows the tunnels of all servers. Set the fields, and call Run.
type Watcher struct {
	// TLS authenticates the controller manager, and verifies servers.
	TLS  *tls.Config
	Dial DialFunc
	// Servers returns the servers' gRPC addresses, or nothing if they are unknown.
	Servers func(context.Context) []string
	// Changed is called from any goroutine when a node's state may have changed. It must not block.
	Changed func(node string)
	// Failed is called from any goroutine, once per outage, when a server cannot be watched. It must not block.
	Failed func(server string, err error)

	mu    sync.Mutex
	views map[*view]struct{}
}

// view is what one server reports, by node.
type view map[string]report

type report struct {
	State
	at time.Time
}

// Run watches until ctx ends.
func (w *Watcher) Run(ctx context.Context) {
	forEachServer(ctx, w.Servers, func(ctx context.Context, server string) {
		for failing := false; ctx.Err() == nil; wait.Sleep(ctx, heartbeatInterval/2) {
			r, err := call(ctx, w.Dial, w.TLS, server, frame{Op: opWatch})
			if err == nil {
				w.watch(ctx, r)
			} else if !failing && ctx.Err() == nil {
				w.Failed(server, err)
			}
			failing = err != nil
		}
	})
}

// watch follows one server until it fails, and then forgets its reports.
func (w *Watcher) watch(ctx context.Context, r response) {
	defer r.conn.Close()
	defer context.AfterFunc(ctx, func() { _ = r.conn.Close() })()
	v := view{}
	w.locked(func() {
		if w.views == nil {
			w.views = map[*view]struct{}{}
		}
		w.views[&v] = struct{}{}
	})
	for {
		_ = r.conn.SetReadDeadline(time.Now().Add(silenceTimeout(r.roundTrip)))
		f, err := receive(r.conn)
		if err != nil {
			break
		}
		if f.Node == "" {
			continue
		}
		w.locked(func() {
			v[f.Node] = (report{f.State, time.Now()})
			if f.Phase == Absent {
				delete(v, f.Node)
			}
		})
		w.Changed(f.Node)
	}
	w.locked(func() { delete(w.views, &v) })
	for node := range v {
		w.Changed(node)
	}
}

func (w *Watcher) locked(do func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	do()
}

// Watching reports whether any server is being watched. If none is, State says nothing about the nodes.
func (w *Watcher) Watching() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.views) > 0
}

// State combines the servers' reports. A node is connected if any server says so. Otherwise the latest report
// applies.
func (w *Watcher) State(node string) State {
	w.mu.Lock()
	defer w.mu.Unlock()
	var best report
	for v := range w.views {
		r := (*v)[node]
		if (r.Phase == Connected) == (best.Phase == Connected) {
			if r.at.After(best.at) {
				best = r
			}
		} else if r.Phase == Connected {
			best = r
		}
	}
	return best.State
}
