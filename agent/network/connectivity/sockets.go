package connectivity

import (
	"context"
	"errors"
	"io"
	"net"
	"net/netip"
	"syscall"
	"time"

	"github.com/miekg/dns"
	"github.com/vishvananda/netns"

	"github.com/musterhq/muster/agent/network/podnetwork"
)

const (
	attempts       = 3
	attemptTimeout = 700 * time.Millisecond
)

// once makes one attempt.
func once(ctx context.Context, attempt func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	return attempt(ctx)
}

// retry returns nil after the first attempt that succeeds. Attempts are counted, not timed, so a process that
// was paused loses only one.
func retry(ctx context.Context, attempt func(context.Context) error) (err error) {
	for range attempts {
		if err = once(ctx, attempt); err == nil {
			break
		}
	}
	return err
}

// cause describes an error without its addresses and ports.
func cause(err error) string {
	if number, ok := errors.AsType[syscall.Errno](err); ok {
		return number.Error()
	}
	return "no response"
}

// dial opens a connection that expires with ctx.
func dial(ctx context.Context, from netns.NsHandle, protocol string, to netip.AddrPort) (conn net.Conn, err error) {
	err = podnetwork.Within(from, func() (err error) {
		conn, err = new(net.Dialer).DialContext(ctx, protocol, to.String())
		return err
	})
	if err == nil {
		prepare(ctx, conn)
	}
	return conn, err
}

// prepare sets the deadline, and lets a TCP connection end with a reset: a lingering socket would keep its
// namespace alive after the process is killed. The calls fail only on a closed connection.
func prepare(ctx context.Context, conn net.Conn) {
	deadline, _ := ctx.Deadline()
	_ = conn.SetDeadline(deadline)
	if tcp, ok := conn.(*net.TCPConn); ok {
		_ = tcp.SetLinger(0)
	}
}

// connect opens and closes a TCP connection.
func connect(ctx context.Context, from netns.NsHandle, to netip.AddrPort) error {
	conn, err := dial(ctx, from, "tcp", to)
	if err != nil {
		return err
	}
	return conn.Close()
}

// transfer sends size bytes over TCP to an address in another namespace, and back.
func transfer(ctx context.Context, from, to netns.NsHandle, address netip.Addr, size int) error {
	var listener *net.TCPListener
	err := podnetwork.Within(to, func() (err error) {
		listener, err = net.ListenTCP("tcp", &net.TCPAddr{IP: address.AsSlice()})
		return err
	})
	if err != nil {
		return err
	}
	defer listener.Close()
	client, err := dial(ctx, from, "tcp", listener.Addr().(*net.TCPAddr).AddrPort())
	if err != nil {
		return err
	}
	defer client.Close()
	defer context.AfterFunc(ctx, func() { _ = listener.Close() })()
	server, err := listener.Accept()
	if err != nil {
		return err
	}
	defer server.Close()
	prepare(ctx, server)
	data := make([]byte, size)
	for _, ends := range [][2]net.Conn{{client, server}, {server, client}} {
		if _, err := ends[0].Write(data); err != nil {
			return err
		}
		if _, err := io.ReadFull(ends[1], data); err != nil {
			return err
		}
	}
	return nil
}

func question(name string) ([]byte, error) { return new(dns.Msg).SetQuestion(name, dns.TypeA).Pack() }

// query returns nil if a DNS server responds, whatever it says.
func query(ctx context.Context, from netns.NsHandle, server netip.AddrPort, name string) error {
	return exchange(ctx, from, server, name, func(conn net.Conn, message []byte) error {
		_, err := conn.Write(message)
		return err
	})
}

// exchange opens a UDP socket, lets send deliver a DNS query, and waits for the response.
func exchange(ctx context.Context, from netns.NsHandle, server netip.AddrPort, name string, send func(net.Conn, []byte) error) error {
	message, err := question(name)
	if err != nil {
		return err
	}
	conn, err := dial(ctx, from, "udp", server)
	if err != nil {
		return err
	}
	defer conn.Close()
	if err := send(conn, message); err != nil {
		return err
	}
	_, err = conn.Read(make([]byte, dns.MinMsgSize))
	return err
}
