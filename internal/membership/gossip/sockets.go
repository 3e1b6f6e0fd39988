package gossip

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"net"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/musterhq/muster/internal/process/wait"
)

const (
	maxPacket     = 64 << 10
	receiveBuffer = 2 << 20
	// receiveRetry is the pause after a socket error, such as a lack of file descriptors.
	receiveRetry = 100 * time.Millisecond
)

// sockets implements memberlist.NodeAwareTransport. memberlist's own transport allocates maxPacket bytes for
// every packet, which is more garbage than all the rest of an idle machine produces.
type sockets struct {
	tcp       net.Listener
	udp       *net.UDPConn
	packets   chan *memberlist.Packet
	streams   chan net.Conn
	stop      context.CancelFunc
	receivers sync.WaitGroup
}

// listen binds the same TCP and UDP port.
func listen(address string, logger *slog.Logger) (*sockets, error) {
	tcp, err := net.Listen("tcp", address)
	if err != nil {
		return nil, err
	}
	udp, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(tcp.Addr().(*net.TCPAddr).AddrPort()))
	if err != nil {
		return nil, errors.Join(err, tcp.Close())
	}
	_ = udp.SetReadBuffer(receiveBuffer) // A smaller buffer only drops more packets of a burst.
	ctx, stop := context.WithCancel(context.Background())
	s := &sockets{tcp: tcp, udp: udp, packets: make(chan *memberlist.Packet), streams: make(chan net.Conn), stop: stop}
	for _, receive := range []func(context.Context) error{s.read, s.accept} {
		s.receivers.Go(func() {
			for err := receive(ctx); wait.Sleep(ctx, receiveRetry); err = receive(ctx) {
				logger.Debug("receiving gossip failed", "address", address, "error", err)
			}
		})
	}
	return s, nil
}

func (s *sockets) read(ctx context.Context) error {
	buffer := make([]byte, maxPacket)
	for {
		n, from, err := s.udp.ReadFrom(buffer)
		if err != nil {
			return err
		}
		if n == 0 {
			continue
		}
		select {
		case s.packets <- &memberlist.Packet{Buf: bytes.Clone(buffer[:n]), From: from, Timestamp: time.Now()}:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func (s *sockets) accept(ctx context.Context) error {
	for {
		conn, err := s.tcp.Accept()
		if err != nil {
			return err
		}
		select {
		case s.streams <- conn:
		case <-ctx.Done():
			return conn.Close()
		}
	}
}

func (s *sockets) FinalAdvertiseAddr(advertise string, _ int) (net.IP, int, error) {
	bound := s.tcp.Addr().(*net.TCPAddr)
	ip := bound.IP
	if advertise != "" {
		ip = net.ParseIP(advertise)
	}
	if ip == nil || ip.IsUnspecified() {
		return nil, 0, errors.New("no address to advertise")
	}
	if short := ip.To4(); short != nil { // Members compare the bytes of addresses.
		ip = short
	}
	return ip, bound.Port, nil
}

func (s *sockets) WriteTo(packet []byte, address string) (time.Time, error) {
	to, err := net.ResolveUDPAddr("udp", address)
	if err == nil {
		_, err = s.udp.WriteTo(packet, to)
	}
	return time.Now(), err
}

func (s *sockets) WriteToAddress(packet []byte, to memberlist.Address) (time.Time, error) {
	return s.WriteTo(packet, to.Addr)
}

func (*sockets) DialTimeout(address string, timeout time.Duration) (net.Conn, error) {
	return net.DialTimeout("tcp", address, timeout)
}

func (s *sockets) DialAddressTimeout(to memberlist.Address, timeout time.Duration) (net.Conn, error) {
	return s.DialTimeout(to.Addr, timeout)
}

func (s *sockets) PacketCh() <-chan *memberlist.Packet { return s.packets }
func (s *sockets) StreamCh() <-chan net.Conn           { return s.streams }

func (s *sockets) Shutdown() error {
	s.stop()
	defer s.receivers.Wait()
	return errors.Join(s.tcp.Close(), s.udp.Close())
}
