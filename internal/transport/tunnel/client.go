package tunnel

import (
	"context"
	"crypto/tls"
	"net"
	"net/netip"
	"sync"
	"time"

	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/internal/transport/rtt"
)

const (
	// handshakeTimeout allows for one retransmission of a SYN.
	handshakeTimeout = 2500 * time.Millisecond
	// maxObserveBackoff bounds the delay between attempts to query a server that is down or too old.
	maxObserveBackoff = time.Minute
)

// Observation is the result of connecting to a server.
type Observation struct {
	Server string
	// Address is the source address that the server sees. Translated is true if NAT has changed it.
	Address    netip.Addr
	Translated bool
	Err        error
}

// Client is an agent's end of the tunnels. Its functions are called from any goroutine, and must not block.
type Client struct {
	// TLS authenticates the node, and verifies servers.
	TLS  *tls.Config
	Dial DialFunc
	// Servers returns the servers' gRPC addresses.
	Servers func(context.Context) []string
	// Agent is the address to which connections are forwarded.
	Agent string
	// Status returns the content of a heartbeat.
	Status func() Status
	// Observed receives the result of each attempt to connect to a server.
	Observed func(Observation)
}

// Observe queries each server until it responds, without opening a tunnel. It returns when ctx ends.
func (c *Client) Observe(ctx context.Context) {
	forEachServer(ctx, c.Servers, func(ctx context.Context, server string) {
		backoff := wait.Backoff{Initial: minBackoff, Max: maxObserveBackoff}
		for {
			if r, err := c.connect(ctx, server, frame{Op: opObserve}); err == nil {
				_ = r.conn.Close()
				return
			}
			if !wait.Sleep(ctx, backoff.Next()) {
				return
			}
		}
	})
}

// Run keeps a tunnel to each server until ctx ends.
func (c *Client) Run(ctx context.Context) { forEachServer(ctx, c.Servers, c.keep) }

func (c *Client) connect(ctx context.Context, server string, request frame) (response, error) {
	r, err := call(ctx, c.dialServer, c.TLS, server, request)
	if err == nil {
		c.Observed(Observation{Server: server, Address: r.Address, Translated: r.Address != ipOf(r.conn.LocalAddr())})
	} else if ctx.Err() == nil {
		c.Observed(Observation{Server: server, Err: err})
	}
	return r, err
}

// keep maintains the control connection to a server. A connection whose response is late stays open until its
// replacement works: it may only be congested, and closing it would tell the server that the agent has stopped.
func (c *Client) keep(ctx context.Context, server string) {
	var group sync.WaitGroup
	defer group.Wait()
	closePrevious := func() {}
	backoff := wait.Backoff{Initial: minBackoff, Max: maxBackoff}
	for delay := time.Duration(0); wait.Sleep(ctx, wait.Jitter(delay)); {
		delay = backoff.Next()
		// Until the first heartbeat has measured the link, the server must assume a slow one.
		r, err := c.connect(ctx, server, frame{Op: opOpen, Status: c.Status().bounded(), RoundTrip: rtt.Max})
		if err != nil {
			continue
		}
		closePrevious()
		life, cancel := context.WithCancel(ctx)
		closePrevious = cancel
		context.AfterFunc(life, func() { _ = r.conn.Close() })
		opened, suspect := time.Now(), make(chan struct{})
		s := &session{response: r, acks: make(chan struct{}, 1), suspect: sync.OnceFunc(func() { close(suspect) })}
		group.Go(func() { s.beat(life, c.Status) })
		group.Go(func() {
			defer cancel()
			s.read(func(id uint64) { group.Go(func() { c.connectBack(ctx, server, id) }) })
		})
		<-suspect
		if time.Since(opened) > maxBackoff {
			delay = 0
			backoff.Reset()
		}
	}
}

// dialServer limits the TCP handshake. After an outage, TCP's own backoff would delay the tunnel by many seconds.
func (c *Client) dialServer(ctx context.Context, server string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()
	return c.Dial.Dial(ctx, server)
}

// connectBack forwards a connection from a server to the agent. After a failure, the server's caller times out.
func (c *Client) connectBack(ctx context.Context, server string, id uint64) {
	r, err := call(ctx, c.Dial, c.TLS, server, frame{Op: opAccept, ID: id})
	if err != nil {
		return
	}
	agent, err := c.Dial.Dial(ctx, c.Agent)
	if err != nil {
		_ = r.conn.Close()
		return
	}
	splice(ctx, r.conn, agent)
}

// session is one control connection.
type session struct {
	response
	acks chan struct{} // capacity 1
	// suspect requests a replacement.
	suspect func()
}

func (s *session) read(connectBack func(id uint64)) {
	defer s.suspect()
	for {
		f, err := receive(s.conn)
		switch {
		case err != nil:
			return
		case f.ID != 0:
			connectBack(f.ID)
		default:
			wait.Notify(s.acks)
		}
	}
}

func (s *session) beat(ctx context.Context, status func() Status) {
	var estimate rtt.Estimator
	estimate.Observe(s.roundTrip)
	for {
		sent := time.Now()
		late := time.AfterFunc(estimate.Timeout(responseTimeout), s.suspect)
		roundTrip, _ := estimate.RoundTrip()
		_ = send(s.conn, frame{Status: status().bounded(), RoundTrip: roundTrip}) // read notices a broken connection.
		select {
		case <-s.acks:
			estimate.Observe(time.Since(sent))
		case <-ctx.Done():
		}
		late.Stop()
		if !wait.Sleep(ctx, heartbeatInterval-time.Since(sent)) {
			return
		}
	}
}
