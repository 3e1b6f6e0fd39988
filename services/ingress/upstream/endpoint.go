package upstream

import (
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// An endpoint is ejected for ejectionTime after a failed connection attempt, or maxBreaks consecutive
	// broken responses.
	ejectionTime = 5 * time.Second
	maxBreaks    = 3

	// An endpoint keeps at most maxIdle idle connections, each for idleTimeout.
	maxIdle     = 1024
	idleTimeout = 60 * time.Second
	// An open connection keeps a pod awake, so an endpoint that may sleep keeps idle connections only for
	// sleepIdleTimeout, or at most twice as long.
	sleepIdleTimeout = time.Second
)

// Endpoint is one address of a backend.
type Endpoint struct {
	Address string
	// ID is the same on all proxies.
	ID uint64

	maySleep     bool
	side         atomic.Pointer[Side]
	ejectedUntil atomic.Pointer[time.Time] // until when
	breaks       atomic.Int32
	// served is when the request of the last response began, in Unix nanoseconds.
	served atomic.Int64

	mu      sync.Mutex
	retired bool
	// expiring is set while a call of expire is scheduled.
	expiring bool
	// Connections are pooled by TLS profile, so that a route never gets a connection that was verified or
	// authenticated for another route.
	idle       map[profile][]*conn
	transports map[profile]*transport
}

// transport holds the HTTP/2 connections.
type transport struct {
	*http.Transport
	used time.Time
}

// Side returns the endpoint's side of a rollout, or nil.
func (e *Endpoint) Side() *Side { return e.side.Load() }

// MaySleep reports whether connecting may include the time that the pod takes to wake.
func (e *Endpoint) MaySleep() bool { return e.maySleep }

// NoteResponse records a response to a request that began at a time.
func (e *Endpoint) NoteResponse(began time.Time) { e.served.Store(began.UnixNano()) }

// RespondedSince reports whether the request of the last response began after a time.
func (e *Endpoint) RespondedSince(t time.Time) bool { return e.served.Load() > t.UnixNano() }

func (e *Endpoint) idleTimeout() time.Duration {
	if e.maySleep {
		return sleepIdleTimeout
	}
	return idleTimeout
}

// Eject makes Pick prefer other endpoints for a while.
func (e *Endpoint) Eject() {
	until := time.Now().Add(ejectionTime)
	e.ejectedUntil.Store(&until)
}

func (e *Endpoint) isEjected() bool {
	until := e.ejectedUntil.Load()
	if until == nil {
		return false
	}
	if time.Now().Before(*until) {
		return true
	}
	e.ejectedUntil.CompareAndSwap(until, nil)
	return false
}

func (e *Endpoint) broke() {
	if e.breaks.Add(1) >= maxBreaks {
		e.Eject()
	}
}

func (e *Endpoint) succeeded() {
	if e.breaks.Load() != 0 {
		e.breaks.Store(0)
	}
}

// take returns the most recently used connection, so that surplus connections time out.
func (e *Endpoint) take(p profile) *conn {
	e.mu.Lock()
	defer e.mu.Unlock()
	idle := e.idle[p]
	if len(idle) == 0 {
		return nil
	}
	last := len(idle) - 1
	c := idle[last]
	idle[last], e.idle[p] = nil, idle[:last]
	return c
}

func (e *Endpoint) put(c *conn) {
	c.idleSince = time.Now()
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.retired || len(e.idle[c.profile]) >= maxIdle {
		c.tcp.Close()
		return
	}
	if e.idle == nil {
		e.idle = map[profile][]*conn{}
	}
	e.idle[c.profile] = append(e.idle[c.profile], c)
	if e.maySleep && !e.expiring {
		e.expiring = true
		time.AfterFunc(sleepIdleTimeout, e.expire)
	}
}

// expire sweeps an endpoint that may sleep until it has no idle connections.
func (e *Endpoint) expire() {
	e.sweep(time.Now().Add(-sleepIdleTimeout))
	e.mu.Lock()
	defer e.mu.Unlock()
	e.expiring = len(e.idle) > 0
	if e.expiring {
		time.AfterFunc(sleepIdleTimeout, e.expire)
	}
}

// sweep closes the connections that have been idle since before the given time.
func (e *Endpoint) sweep(since time.Time) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for p, idle := range e.idle {
		old := 0
		for ; old < len(idle) && idle[old].idleSince.Before(since); old++ {
			idle[old].tcp.Close()
		}
		e.idle[p] = slices.Delete(idle, 0, old)
		if old == len(idle) {
			delete(e.idle, p)
		}
	}
	for p, t := range e.transports {
		if t.used.Before(since) {
			t.CloseIdleConnections()
			delete(e.transports, p)
		}
	}
}

// Retired reports whether the endpoint has left its Service.
func (e *Endpoint) Retired() bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.retired
}

// retire closes connections as soon as their requests have ended.
func (e *Endpoint) retire() {
	e.mu.Lock()
	e.retired = true
	e.mu.Unlock()
	e.sweep(time.Now().Add(time.Hour))
}
