//go:build root

package conformance

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"

	"github.com/musterhq/muster/agent/network/nettest"
	"github.com/musterhq/muster/internal/linux/netlist"
	"github.com/musterhq/muster/internal/testing/poll"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// testAttemptsFollow connects to an unresponsive endpoint and removes it: the next SYN must reach another
// endpoint. A node failure then delays clients, but fails no request.
func testAttemptsFollow(r *rig) {
	r.sync(r.rules(1))
	r.servers[1].Do(r.t, loseRoutes)
	clients := []struct {
		from *nettest.Namespace
		to   netip.AddrPort
	}{{r.client, r.vip}, {r.node, r.vip}, {r.outside, r.nodePort}}
	results := make(chan error)
	for _, c := range clients {
		go func() {
			// TCP sends the SYN again after 1, 3 and 7 seconds.
			answer, err := c.from.Ask("tcp", c.to, poll.Limit)
			if err == nil && answer.Server != "server0" {
				err = fmt.Errorf("%s answered, want server0", answer.Server)
			}
			if err != nil {
				err = fmt.Errorf("from %s to %s: %w", c.from.Name, c.to, err)
			}
			results <- err
		}()
	}
	r.awaitAttempts(len(clients))
	r.sync(r.rules(0))
	for range clients {
		if err := <-results; err != nil {
			r.t.Error(err)
		}
	}
}

// testPortReuseAfterReset has an endpoint reset a connection, as closing a socket with unread data does, and
// removes the endpoint. The client's next connection from the same port must reach another endpoint.
func testPortReuseAfterReset(r *rig) {
	resetting := netip.AddrPortFrom(r.endpoints[1].Addr(), r.endpoints[1].Port()+1)
	var listener *net.TCPListener
	r.servers[1].Do(r.t, func() (err error) {
		listener, err = net.ListenTCP("tcp", net.TCPAddrFromAddrPort(resetting))
		return err
	})
	defer listener.Close()
	rules := r.rules(1)
	rules.Services[0].Endpoints = []netip.AddrPort{resetting}
	r.sync(rules)
	var conn net.Conn
	dial := func() (err error) {
		conn, err = (&net.Dialer{LocalAddr: &net.TCPAddr{Port: 20000}, Timeout: poll.Limit}).Dial("tcp", r.vip.String())
		return err
	}
	r.client.Do(r.t, dial)
	accepted, err := listener.AcceptTCP()
	if err != nil {
		r.t.Fatal(err)
	}
	if err := errors.Join(accepted.SetLinger(0), accepted.Close(), listener.Close()); err != nil {
		r.t.Fatal(err)
	}
	if _, err := io.ReadAll(conn); !errors.Is(errors.Join(err, conn.Close()), unix.ECONNRESET) {
		r.t.Fatalf("the first connection ended with %v, want a reset", err)
	}
	r.sync(r.rules(0))
	r.client.Do(r.t, dial)
	defer conn.Close()
	if answer, err := nettest.Exchange(conn, poll.Limit); err != nil || answer.Server != "server0" {
		r.t.Errorf("%q answered (%v), want server0", answer.Server, err)
	}
}

// loseRoutes deletes a pod's routes, so that it cannot respond.
func loseRoutes() error {
	routes, err := netlist.Routes(nil, netlink.FAMILY_ALL)
	if err != nil {
		return err
	}
	for _, route := range routes {
		if err := netlink.RouteDel(&route); err != nil {
			return err
		}
	}
	return nil
}

// awaitAttempts waits until n connections are in SYN_SENT.
func (r *rig) awaitAttempts(n int) {
	r.t.Helper()
	poll.True(r.t, fmt.Sprint(n, " connections are in SYN_SENT"), func() bool {
		waiting := 0
		r.node.Do(r.t, func() error {
			family := netlink.InetFamily(unix.AF_INET)
			if r.suite.IPv6 {
				family = unix.AF_INET6
			}
			flows, err := netlink.ConntrackTableList(netlink.ConntrackTable, family)
			for _, flow := range flows {
				const synSent = 1 // of linux/netfilter/nf_conntrack_tcp.h
				if tcp, ok := flow.ProtoInfo.(*netlink.ProtoInfoTCP); ok && tcp.State == synSent {
					waiting++
				}
			}
			return err
		})
		return waiting >= n
	})
}
