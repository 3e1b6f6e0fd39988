// Package tunnel lets the cluster reach agents that accept no connections, such as those behind NAT. An agent's
// Client keeps a control connection to each server's Hub, and connects back whenever the Hub requests it.
// Other members reach such an agent with a Dialer, and the controller manager follows its state with a Watcher.
package tunnel

import (
	"context"
	"crypto/tls"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/internal/text/clip"
	"github.com/musterhq/muster/internal/transport/rtt"
)

// ALPN selects this protocol on a server's gRPC port.
const ALPN = "muster-tunnel"

const (
	heartbeatInterval = time.Second
	// responseTimeout is how long the response to a heartbeat may take on a fast link.
	responseTimeout = time.Second
	// connectTimeout bounds a connection attempt, including the response to its request.
	connectTimeout = 15 * time.Second
	// lingerTimeout is how long one direction of a connection may outlive the other.
	lingerTimeout = 30 * time.Second
	// minBackoff and maxBackoff bound the delay before a reconnection.
	minBackoff, maxBackoff = 100 * time.Millisecond, 2 * time.Second

	// maxFrameSize has space for a Status in which every byte needs an escape sequence.
	maxFrameSize          = 16 << 10
	maxReason, maxMessage = 128, 1024
)

// DialFunc opens a connection to host:port. A nil DialFunc uses TCP.
type DialFunc func(ctx context.Context, address string) (net.Conn, error)

// Dial calls d, or uses TCP if d is nil.
func (d DialFunc) Dial(ctx context.Context, address string) (net.Conn, error) {
	if d == nil {
		return (&net.Dialer{}).DialContext(ctx, "tcp", address)
	}
	return d(ctx, address)
}

// Status is whether a node can run pods, as in the response to AgentService.Ping.
type Status struct {
	Ready   bool   `json:"ready,omitempty"`
	Reason  string `json:"reason,omitempty"`
	Message string `json:"message,omitempty"`
}

func (s Status) bounded() Status {
	return Status{Ready: s.Ready, Reason: clip.Bytes(s.Reason, maxReason), Message: clip.Bytes(s.Message, maxMessage)}
}

// Phase is the condition of a node's control connection.
type Phase string

const (
	// Absent means that the node has not connected recently.
	Absent Phase = ""
	// Connected means that heartbeats arrive.
	Connected Phase = "connected"
	// Closed means that the node closed the connection, so its machine outlived its agent.
	Closed Phase = "closed"
	// Silent means that heartbeats have stopped.
	Silent Phase = "silent"
)

// State is what a server knows about a node's tunnel.
type State struct {
	Phase Phase `json:"phase,omitempty"`
	// Status and RoundTrip are from the last heartbeat.
	Status    Status        `json:"status,omitzero"`
	RoundTrip time.Duration `json:"roundTrip,omitempty"`
}

// The requests with which a connection begins.
const (
	// opObserve returns the caller's source address.
	opObserve = "observe"
	// opOpen does the same, and makes the connection a node's control connection.
	opOpen = "open"
	// opAccept provides the connection that the server requested with ID.
	opAccept = "accept"
	// opDial connects the caller to the agent of Node.
	opDial = "dial"
	// opWatch streams the State of each Node.
	opWatch = "watch"
)

// frame is any message of the protocol. It is sent as JSON, after its length in two bytes. An empty frame is a
// successful response or a sign of life.
type frame struct {
	Op      string     `json:"op,omitempty"`
	Node    string     `json:"node,omitempty"`
	ID      uint64     `json:"id,omitempty"`
	Address netip.Addr `json:"address,omitzero"`
	Error   string     `json:"error,omitempty"`
	State
}

// send may be called concurrently, because it writes once.
func send(w io.Writer, f frame) error {
	body, err := json.Marshal(f)
	if err != nil {
		return err
	}
	_, err = w.Write(append(binary.BigEndian.AppendUint16(nil, uint16(len(body))), body...))
	return err
}

// receive reads nothing beyond the frame, because other data may follow.
func receive(r io.Reader) (f frame, err error) {
	var header [2]byte
	if _, err := io.ReadFull(r, header[:]); err != nil {
		return f, err
	}
	size := binary.BigEndian.Uint16(header[:])
	if size > maxFrameSize {
		return f, fmt.Errorf("frame of %d bytes exceeds the limit of %d", size, maxFrameSize)
	}
	body := make([]byte, size)
	if _, err := io.ReadFull(r, body); err != nil {
		return f, err
	}
	err = json.Unmarshal(body, &f)
	return f, err
}

// errStopped is a refused connection, as for a stopped agent without a tunnel.
var errStopped = fmt.Errorf("the agent has closed its tunnel: %w", syscall.ECONNREFUSED)

// response is a connection whose request the server has granted.
type response struct {
	frame
	conn      net.Conn
	roundTrip time.Duration
}

// call connects to a server and sends a request. ctx bounds only the attempt.
func call(ctx context.Context, dial DialFunc, config *tls.Config, server string, request frame) (r response, err error) {
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	raw, err := dial.Dial(ctx, server)
	if err != nil {
		// The server's refusal must not pass for the agent's.
		return r, errors.New(err.Error())
	}
	stop := context.AfterFunc(ctx, func() { _ = raw.Close() })
	config = config.Clone()
	config.NextProtos = []string{ALPN}
	conn := tls.Client(raw, config)
	if err = send(conn, request); err == nil {
		sent := time.Now()
		r.frame, err = receive(conn)
		r.conn, r.roundTrip = conn, time.Since(sent)
	}
	switch {
	case !stop():
		err = ctx.Err()
	case err != nil && strings.Contains(err.Error(), "no application protocol"): // crypto/tls does not export the alert.
		err = errors.New("this version has no tunnels: upgrade the server")
	case err == nil && r.Phase == Closed:
		err = errStopped
	case err == nil && r.Error != "":
		err = errors.New(r.Error)
	}
	if err != nil {
		_ = raw.Close()
		return response{}, fmt.Errorf("server %s: %w", server, err)
	}
	return r, nil
}

// splice copies in both directions until both have ended or ctx ends, and closes the connections.
func splice(ctx context.Context, a, b net.Conn) {
	abort := func() { _, _ = a.Close(), b.Close() }
	defer abort()
	defer context.AfterFunc(ctx, abort)()
	forward := func(to, from net.Conn) {
		_, err := io.Copy(to, from)
		// Closing a socket with unread data would discard what it has not sent yet.
		if half, ok := to.(interface{ CloseWrite() error }); !ok || err != nil || half.CloseWrite() != nil {
			_ = to.Close()
		}
		_ = to.SetReadDeadline(time.Now().Add(lingerTimeout))
	}
	var reverse sync.WaitGroup
	reverse.Go(func() { forward(a, b) })
	forward(b, a)
	reverse.Wait()
}

// silenceTimeout leaves the other side time to notice a lost heartbeat, and as much again to reconnect.
func silenceTimeout(roundTrip time.Duration) time.Duration {
	return heartbeatInterval + 2*rtt.Timeout(roundTrip, responseTimeout)
}

func ipOf(a net.Addr) netip.Addr {
	parsed, _ := netip.ParseAddrPort(a.String())
	return parsed.Addr().Unmap().WithZone("")
}

// forEachServer keeps one call of run going for each server, until ctx ends. An empty list changes nothing.
func forEachServer(ctx context.Context, servers func(context.Context) []string, run func(ctx context.Context, server string)) {
	var group sync.WaitGroup
	defer group.Wait()
	running := map[string]context.CancelFunc{}
	for {
		current := servers(ctx)
		for _, server := range current {
			if running[server] == nil {
				own, cancel := context.WithCancel(ctx)
				running[server] = cancel
				group.Go(func() { run(own, server) })
			}
		}
		for server, cancel := range running {
			if len(current) > 0 && !slices.Contains(current, server) {
				cancel()
				delete(running, server)
			}
		}
		if !wait.Sleep(ctx, maxBackoff) {
			return
		}
	}
}
