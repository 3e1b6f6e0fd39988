//go:build root

package podnetwork_test

import (
	"errors"
	"io"
	"net"
	"net/netip"
	"testing"
	"time"

	"github.com/prometheus/procfs"
	"github.com/vishvananda/netlink"

	"github.com/musterhq/muster/agent/network/nettest"
	"github.com/musterhq/muster/internal/model/clusternetwork"
)

// BenchmarkBetweenNodes sends from a pod to one of another node, and from node to node over
// the bare link, in turns. A link as fast as memory shows what the processor has to do, one
// of 1 Gbit/s what of that a user notices. Run it with -benchtime 10x.
func BenchmarkBetweenNodes(b *testing.B) {
	for _, overlay := range []string{clusternetwork.OverlayVXLAN, clusternetwork.OverlayRoutes} {
		for link, rate := range map[string]uint64{"memory": 0, "1Gbit": 1e9 / 8} {
			b.Run(overlay+"/link="+link, func(b *testing.B) { betweenNodes(b, overlay, rate) })
		}
	}
}

func betweenNodes(b *testing.B, overlay string, rate uint64) {
	first, second, _, _ := cluster(b, overlay)
	if rate > 0 {
		limit(b, first.Namespace, rate)
		limit(b, second.Namespace, rate)
	}
	from, to := nettest.New(b, "from"), nettest.New(b, "to")
	first.attach(b, from)
	pods := way{from, to, netip.AddrPortFrom(second.attach(b, to), port)}
	nodes := way{first.Namespace, second.Namespace, netip.AddrPortFrom(second.cfg.NodeIP, port)}
	var bytes, trips [2]float64
	for b.Loop() {
		for i, w := range []way{nodes, pods} {
			bytes[i] += w.stream(b, time.Second/2)
			trips[i] += w.roundTrips(b, time.Second/4)
		}
	}
	b.ReportMetric(bytes[1]/float64(b.N)*2*8/1e9, "Gbit/s")
	b.ReportMetric(bytes[1]/bytes[0], "throughput-ratio")
	b.ReportMetric(trips[1]/float64(b.N)*4, "trips/s")
	b.ReportMetric(trips[1]/trips[0], "trips-ratio")
}

// limit makes what leaves a node no faster than rate, in bytes a second.
func limit(b *testing.B, node *nettest.Namespace, rate uint64) {
	b.Helper()
	node.Do(b, func() error {
		link, err := netlink.LinkByName("eth0")
		if err != nil {
			return err
		}
		return netlink.QdiscReplace(&netlink.Tbf{LinkIndex: link.Attrs().Index, Handle: netlink.MakeHandle(1, 0), Parent: netlink.HANDLE_ROOT,
			Rate: rate, Buffer: netlink.Xmittime(rate, 1<<18), Limit: 1 << 20})
	})
}

// way is one between two namespaces, to a port of the second.
type way struct {
	from, to *nettest.Namespace
	at       netip.AddrPort
}

// connect gives both ends of a new connection.
func (w way) connect(b *testing.B) (client, server net.Conn) {
	b.Helper()
	var listener net.Listener
	w.to.Do(b, func() (err error) {
		listener, err = net.Listen("tcp", w.at.String())
		return err
	})
	client, err := w.from.Dial("tcp", w.at, time.Second)
	if err != nil {
		b.Fatal(err)
	}
	if server, err = listener.Accept(); err != nil {
		b.Fatal(err)
	}
	if err := listener.Close(); err != nil {
		b.Fatal(err)
	}
	return client, server
}

// stream counts the bytes that arrive in a time.
func (w way) stream(b *testing.B, d time.Duration) float64 {
	client, server := w.connect(b)
	sent := make(chan error, 1)
	go func() {
		var err error
		for block, end := make([]byte, 1<<17), time.Now().Add(d); err == nil && time.Now().Before(end); {
			_, err = client.Write(block)
		}
		sent <- errors.Join(err, client.Close())
	}()
	// Without a WriteTo of the connection's, which would splice.
	n, err := io.CopyBuffer(struct{ io.Writer }{io.Discard}, struct{ io.Reader }{server}, make([]byte, 1<<17))
	if err := errors.Join(err, <-sent, server.Close()); err != nil {
		b.Fatal(err)
	}
	return float64(n)
}

// roundTrips counts how often a byte goes there and back in a time.
func (w way) roundTrips(b *testing.B, d time.Duration) float64 {
	client, server := w.connect(b)
	echoed := make(chan error, 1)
	go func() {
		_, err := io.Copy(struct{ io.Writer }{server}, struct{ io.Reader }{server})
		echoed <- errors.Join(err, server.Close())
	}()
	n, one := 0, make([]byte, 1)
	for end := time.Now().Add(d); time.Now().Before(end); n++ {
		if _, err := client.Write(one); err != nil {
			b.Fatal(err)
		}
		if _, err := io.ReadFull(client, one); err != nil {
			b.Fatal(err)
		}
	}
	if err := errors.Join(client.Close(), <-echoed); err != nil {
		b.Fatal(err)
	}
	return float64(n)
}

// BenchmarkOverlays sends one TCP stream between pods on two nodes, through each overlay that the kernel has. The CPU time is
// the whole machine's, and so includes both nodes, the sender and the receiver. Run it on an idle machine with -benchtime 10x.
func BenchmarkOverlays(b *testing.B) {
	for _, c := range []struct {
		name, overlay string
		userspace     bool
	}{
		{"vxlan", clusternetwork.OverlayVXLAN, false},
		{"wireguard-go", clusternetwork.OverlayWireGuard, true},
		{"wireguard-kernel", clusternetwork.OverlayWireGuard, false},
	} {
		b.Run(c.name, func(b *testing.B) {
			if c.overlay == clusternetwork.OverlayWireGuard && !c.userspace && !hasKernelWireGuard(b) {
				b.Skip("this kernel has no WireGuard")
			}
			m, _ := newMesh(b, c.userspace, c.overlay, 2)
			pods := way{m[0].pod, m[1].pod, netip.AddrPortFrom(m[1].podIP, port+1)}
			before := busySeconds(b)
			var bytes float64
			for b.Loop() {
				bytes += pods.stream(b, time.Second)
			}
			b.ReportMetric(bytes*8/1e6/b.Elapsed().Seconds(), "Mbit/s")
			b.ReportMetric((busySeconds(b)-before)/(bytes/1e9), "CPU-s/GB")
		})
	}
}

// busySeconds returns the CPU time that the machine has used since it started.
func busySeconds(b *testing.B) float64 {
	proc, err := procfs.NewDefaultFS()
	if err != nil {
		b.Fatal(err)
	}
	stat, err := proc.Stat()
	if err != nil {
		b.Fatal(err)
	}
	cpu := stat.CPUTotal
	return cpu.User + cpu.Nice + cpu.System + cpu.IRQ + cpu.SoftIRQ
}
