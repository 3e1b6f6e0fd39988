package containerd

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"

	"github.com/vishvananda/netns"

	"github.com/musterhq/muster/internal/linux/osthread"
)

// Dial implements runtime.Sessions. The error messages are containerd's, which kubectl port-forward shows.
func (r *Runtime) Dial(ctx context.Context, podUID string, port uint16) (net.Conn, error) {
	if err := checkUID(podUID); err != nil {
		return nil, err
	}
	rec, err := r.state.readRecord(podUID)
	if err != nil {
		return nil, err
	}
	if rec.HostNetwork {
		return dialLocalhost(ctx, "", port)
	}
	path := r.state.nsPath(podUID, "net")
	conn, err := dialIn(ctx, path, port)
	if err != nil {
		return nil, fmt.Errorf("failed to execute portforward in network namespace %q: %w", path, err)
	}
	return conn, nil
}

// dialIn connects from a thread inside the network namespace; the socket stays in that namespace.
func dialIn(ctx context.Context, path string, port uint16) (conn net.Conn, err error) {
	err = osthread.Run(func() error {
		ns, err := netns.GetFromPath(path)
		if err != nil {
			return err
		}
		defer func() { _ = ns.Close() }()
		if err := netns.Set(ns); err != nil {
			return err
		}
		conn, err = dialLocalhost(ctx, path, port)
		return err
	})
	return conn, err
}

// dialLocalhost tries IPv4, then IPv6. With a single address, the dialer creates the socket on the calling
// thread.
func dialLocalhost(ctx context.Context, namespace string, port uint16) (net.Conn, error) {
	var d net.Dialer
	p := strconv.Itoa(int(port))
	conn, err4 := d.DialContext(ctx, "tcp4", net.JoinHostPort("127.0.0.1", p))
	if err4 == nil {
		return conn, nil
	}
	conn, err6 := d.DialContext(ctx, "tcp6", net.JoinHostPort("::1", p))
	if err6 == nil {
		return conn, nil
	}
	return nil, dialError{fmt.Sprintf("failed to connect to localhost:%s inside namespace %q, IPv4: %v IPv6 %v", p, namespace, err4, err6), errors.Join(err4, err6)}
}

// dialError combines the IPv4 and IPv6 errors.
type dialError struct {
	text string
	both error
}

func (r dialError) Error() string { return r.text }
func (r dialError) Unwrap() error { return r.both }
