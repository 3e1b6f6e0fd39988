package sdk

import (
	"context"
	"errors"
	"net"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc/credentials"

	"github.com/musterhq/muster/internal/process/wait"
)

const (
	// Bounds of the exponential backoff after a rejected or timed-out handshake, before 50% jitter.
	minHandshakeBackoff, maxHandshakeBackoff = time.Second, 8 * time.Second
	// maxHandshakeTimeout limits the timeout, which starts at connectTimeout and doubles with the backoff.
	maxHandshakeTimeout = 8 * time.Second
	// maxConnectTime covers the backoff, the dial and the handshake.
	maxConnectTime = maxHandshakeBackoff + connectTimeout + maxHandshakeTimeout
)

// handshakes makes a client more patient with servers that have too many handshakes. gRPC's backoff stays short,
// because a connection to a server that is down costs nothing. The zero value is ready to use.
type handshakes struct {
	mu       sync.Mutex
	failures map[string]int // by address, since the last successful handshake with any server
}

// limits returns the delay before the next connection to a server, and the timeout of its handshake.
func (h *handshakes) limits(address string) (delay, timeout time.Duration) {
	h.mu.Lock()
	defer h.mu.Unlock()
	n := h.failures[address]
	if n > 0 {
		delay = wait.Jitter(wait.Exponential(minHandshakeBackoff, maxHandshakeBackoff, n-1))
	}
	return delay, wait.Exponential(connectTimeout, maxHandshakeTimeout, n)
}

// record records the result of a handshake.
func (h *handshakes) record(address string, err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	switch {
	case err == nil:
		h.failures = nil
	// crypto/tls does not export the alerts that it receives.
	case errors.Is(err, context.DeadlineExceeded), strings.HasSuffix(err.Error(), "remote error: tls: internal error"):
		if h.failures == nil {
			h.failures = map[string]int{}
		}
		h.failures[address]++
	}
}

// forget ends the backoff from a server that is down, and so no longer overloaded.
func (h *handshakes) forget(address string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	delete(h.failures, address)
}

// patientCredentials applies the timeout to the handshakes of links, and records their results.
type patientCredentials struct {
	credentials.TransportCredentials
}

// ClientHandshake implements credentials.TransportCredentials.
func (c patientCredentials) ClientHandshake(ctx context.Context, authority string, raw net.Conn) (_ net.Conn, _ credentials.AuthInfo, err error) {
	if k, ok := raw.(*link); ok {
		_, timeout := k.owner.handshakes.limits(k.address)
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, timeout)
		defer cancel()
		defer func() { k.owner.handshakes.record(k.address, err) }()
	}
	return c.TransportCredentials.ClientHandshake(ctx, authority, raw)
}

// Clone implements credentials.TransportCredentials.
func (c patientCredentials) Clone() credentials.TransportCredentials {
	return patientCredentials{c.TransportCredentials.Clone()}
}
