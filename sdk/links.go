package sdk

import (
	"context"
	"errors"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/internal/transport/rtt"
)

// links tracks the connections that gRPC has opened, so that the client can close the one to an
// unresponsive server.
type links struct {
	raw     func(ctx context.Context, address string) (net.Conn, error)
	publish func(order []string)
	moved   chan struct{} // signaled when a different server is dialed

	handshakes handshakes

	mu     sync.Mutex
	order  []string // in order of preference
	open   []*link  // newest last
	called string   // the server that was dialed last
}

// link is one raw connection.
type link struct {
	net.Conn
	address string
	owner   *links
	reads   atomic.Int64 // reads that returned bytes
	rtt     rtt.Estimator
	once    sync.Once
	// acknowledged is set if the kernel closes the connection unless the peer's machine acknowledges its data.
	acknowledged atomic.Bool
}

func newLinks(addresses []string, dialer func(context.Context, string) (net.Conn, error), publish func([]string)) *links {
	if dialer == nil {
		d := &net.Dialer{}
		dialer = func(ctx context.Context, address string) (net.Conn, error) {
			return d.DialContext(ctx, "tcp", address)
		}
	}
	return &links{raw: dialer, publish: publish, moved: make(chan struct{}, 1), order: slices.Clone(addresses)}
}

func (l *links) dial(ctx context.Context, address string) (net.Conn, error) {
	if delay, _ := l.handshakes.limits(address); delay > 0 && !wait.Sleep(ctx, delay) {
		return nil, ctx.Err()
	}
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	start := time.Now()
	conn, err := l.raw(ctx, address)
	if errors.Is(err, syscall.ECONNREFUSED) {
		l.handshakes.forget(address)
	}
	if err != nil {
		return nil, err
	}
	k := &link{Conn: conn, address: address, owner: l}
	k.observe(time.Since(start))
	l.mu.Lock()
	l.open = append(l.open, k)
	moved := l.called != "" && l.called != address
	l.called = address
	l.mu.Unlock()
	if moved {
		wait.Notify(l.moved)
	}
	return k, nil
}

// observe records the duration of the dial or of a probe.
func (k *link) observe(roundTrip time.Duration) {
	k.rtt.Observe(roundTrip)
	k.acknowledged.Store(setUserTimeout(k.Conn, k.rtt.Timeout(unackedTimeout)))
}

// Read counts successful reads, so that a busy connection needs no probe.
func (k *link) Read(b []byte) (int, error) {
	n, err := k.Conn.Read(b)
	if n > 0 {
		k.reads.Add(1)
	}
	return n, err
}

// Close closes the connection and stops tracking it.
func (k *link) Close() error {
	k.once.Do(func() {
		k.owner.mu.Lock()
		defer k.owner.mu.Unlock()
		k.owner.open = slices.DeleteFunc(k.owner.open, func(o *link) bool { return o == k })
	})
	return k.Conn.Close()
}

func (l *links) newest() *link {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.open) == 0 {
		return nil
	}
	return l.open[len(l.open)-1]
}

func (l *links) current() string {
	if k := l.newest(); k != nil {
		return k.address
	}
	return ""
}

// count returns the number of known servers.
func (l *links) count() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.order)
}

// alternatives returns the servers other than address, in order of preference.
func (l *links) alternatives(address string) []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(l.order), func(a string) bool { return a == address })
}

// leave closes the connections to a server. It becomes the last in the order of preference, and better the first.
func (l *links) leave(address, better string) {
	l.mu.Lock()
	var cut []*link
	for _, k := range l.open {
		if k.address == address {
			cut = append(cut, k)
		}
	}
	if i := slices.Index(l.order, address); i >= 0 {
		l.order = append(slices.Delete(l.order, i, i+1), address)
	}
	if i := slices.Index(l.order, better); i >= 0 {
		l.order = slices.Insert(slices.Delete(l.order, i, i+1), 0, better)
	}
	order := slices.Clone(l.order)
	l.mu.Unlock()
	l.publish(order)
	for _, k := range cut {
		k.Close()
	}
}
