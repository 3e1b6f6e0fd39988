package fleet

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"time"

	"github.com/musterhq/muster/internal/transport/connqueue"
)

const (
	// firstPort is the first agent's, below those that the kernel gives to clients.
	firstPort = 20000
	// sharedHosts is how many agents of StartWithCA share a listener. With a listener and three connections each,
	// 5,000 agents would exceed a limit of 20,000 open files.
	sharedHosts = 10
)

// endpoint returns where agent i listens.
func (f *Fleet) endpoint(i int) netip.AddrPort {
	hosts := max(f.hosts, 1)
	address := f.address
	for range i % hosts {
		address = address.Next()
	}
	return netip.AddrPortFrom(address, uint16(firstPort+i/hosts))
}

// Listen makes the agents respond to servers. Start calls it.
func (f *Fleet) Listen() error {
	ctx, stop := context.WithCancel(context.Background())
	f.stop = stop
	queues := map[string]*connqueue.Listener{}
	for i, a := range f.agents {
		queue := connqueue.New(net.TCPAddrFromAddrPort(f.endpoint(i)))
		queues[queue.Addr().String()] = queue
		f.serving.Go(func() { a.serve(ctx, queue) })
	}
	host := ""
	if f.hosts == 1 {
		host = f.address.String()
	}
	for i := 0; i < len(f.agents); i += f.hosts {
		listener, err := net.Listen("tcp", net.JoinHostPort(host, strconv.Itoa(int(f.endpoint(i).Port()))))
		if err != nil {
			return errors.Join(fmt.Errorf("agent of %s: %w", name(i), err), f.Stop())
		}
		f.serving.Go(func() { dispatch(listener, queues) })
		f.serving.Go(func() {
			<-ctx.Done()
			_ = listener.Close()
		})
	}
	return nil
}

// dispatch passes each connection to the queue of its local address, until the listener is closed.
func dispatch(listener net.Listener, queues map[string]*connqueue.Listener) {
	for {
		conn, err := listener.Accept()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil { // The process may be out of file descriptors.
			time.Sleep(100 * time.Millisecond)
			continue
		}
		queue := queues[conn.LocalAddr().String()]
		accepted := queue != nil && queue.Put(conn, nil)
		if !accepted {
			_ = conn.Close()
		}
	}
}
