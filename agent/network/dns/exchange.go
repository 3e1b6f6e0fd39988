package dns

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"strings"
	"time"

	"github.com/miekg/dns"

	"github.com/musterhq/muster/internal/process/wait"
)

const (
	// offeredPayload is the EDNS buffer size in queries: such a response needs no fragmentation.
	offeredPayload = 1232
	// receiveBuffer is larger, because some servers ignore the offered size.
	receiveBuffer = 16 << 10
	// A query is sent udpAttempts times over UDP, resendAfter apart. Then TCP is tried as well.
	udpAttempts = 3
	resendAfter = 600 * time.Millisecond
	// tcpTimeout bounds an exchange over TCP.
	tcpTimeout = 2 * time.Second
)

// errMalformed reports a UDP response that was cut off without the TC bit, or cannot be parsed.
var errMalformed = errors.New("malformed UDP response")

// queryUpstream queries one upstream server. SERVFAIL and REFUSED are errors, because another server may
// have the answer.
func queryUpstream(ctx context.Context, upstream netip.AddrPort, asked question, tcp bool) outcome {
	exchange := exchangeUDPFirst
	if tcp {
		exchange = exchangeTCP
	}
	query := new(dns.Msg).SetQuestion(asked.name, asked.qtype)
	query.CheckingDisabled = asked.unchecked
	reply, err := exchange(ctx, query.Copy().SetEdns0(offeredPayload, asked.dnssec), upstream)
	if err == nil && (reply.Rcode == dns.RcodeFormatError || reply.Rcode == dns.RcodeNotImplemented) && reply.IsEdns0() == nil {
		reply, err = exchange(ctx, query, upstream) // The server does not support EDNS (RFC 6891, section 7).
	}
	if err == nil && (reply.Rcode == dns.RcodeServerFailure || reply.Rcode == dns.RcodeRefused) {
		err = fmt.Errorf("%s returned %s", upstream, dns.RcodeToString[reply.Rcode])
	}
	return outcome{upstream, reply, err}
}

// exchangeUDPFirst uses TCP if UDP fails, is truncated, or remains unanswered. A late UDP response
// is still accepted while TCP is tried.
func exchangeUDPFirst(ctx context.Context, query *dns.Msg, upstream netip.AddrPort) (*dns.Msg, error) {
	udpCtx, stopUDP := context.WithCancel(ctx)
	defer stopUDP()
	tcpCtx, stopTCP := context.WithCancel(ctx)
	defer stopTCP()
	needTCP, overTCP := make(chan struct{}, 1), make(chan *dns.Msg, 1)
	tcpQuery := query.Copy() // Packing modifies a message.
	go func() {
		var whole *dns.Msg
		if !wait.For(tcpCtx, needTCP, udpAttempts*resendAfter) {
			overTCP <- nil
			return
		}
		if reply, err := exchangeTCP(tcpCtx, tcpQuery, upstream); err == nil {
			whole = reply
			stopUDP()
		}
		overTCP <- whole
	}()
	reply, err := exchangeUDP(udpCtx, query, upstream)
	if err == nil && !reply.Truncated {
		stopTCP()
	} else {
		needTCP <- struct{}{}
	}
	if whole := <-overTCP; whole != nil {
		return whole, nil
	}
	return reply, err // If TCP is blocked, the client gets the truncated response.
}

// exchangeUDP retransmits on one socket, so that a response to any attempt is accepted. It waits
// until ctx ends.
func exchangeUDP(ctx context.Context, query *dns.Msg, upstream netip.AddrPort) (*dns.Msg, error) {
	wire, err := query.Pack()
	if err != nil {
		return nil, err
	}
	conn, err := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(upstream))
	if err != nil {
		return nil, err
	}
	defer func() { _ = conn.Close() }()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	buffer := make([]byte, receiveBuffer)
	for attempt := 1; ; attempt++ {
		var resend time.Time
		if attempt < udpAttempts {
			resend = time.Now().Add(resendAfter)
		}
		if _, err = conn.Write(wire); err == nil {
			err = conn.SetReadDeadline(resend)
		}
		var reply *dns.Msg
		if err == nil {
			reply, err = receive(conn, buffer, query)
		}
		switch {
		case err != nil && ctx.Err() != nil:
			return nil, fmt.Errorf("query %s: %w", upstream, ctx.Err())
		case !errors.Is(err, os.ErrDeadlineExceeded):
			return reply, err
		}
	}
}

// receive returns the response to the query, and skips other datagrams.
func receive(conn *net.UDPConn, buffer []byte, query *dns.Msg) (*dns.Msg, error) {
	for {
		n, err := conn.Read(buffer)
		if err != nil {
			return nil, err
		}
		if n < headerSize || binary.BigEndian.Uint16(buffer) != query.Id {
			continue
		}
		reply := new(dns.Msg)
		if reply.Unpack(buffer[:n]) != nil {
			return nil, errMalformed
		}
		if responds(reply, query) {
			// The library accepts a message that ends after fewer records than it announces.
			reply.Truncated = reply.Truncated || len(reply.Answer) < int(binary.BigEndian.Uint16(buffer[6:]))
			return reply, nil
		}
	}
}

func exchangeTCP(ctx context.Context, query *dns.Msg, upstream netip.AddrPort) (*dns.Msg, error) {
	client := dns.Client{Net: "tcp", Timeout: tcpTimeout}
	conn, err := client.DialContext(ctx, upstream.String())
	if err != nil {
		return nil, err
	}
	defer func() { _ = conn.Close() }()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })() // The library only honours deadlines.
	reply, _, err := client.ExchangeWithConnContext(ctx, query, conn)
	if err != nil {
		return nil, err
	}
	if !responds(reply, query) {
		return nil, fmt.Errorf("%s responded to a different question", upstream)
	}
	return reply, nil
}

// responds reports whether a message is the response to a query. Servers may omit the question
// from errors and from truncated responses.
func responds(reply, query *dns.Msg) bool {
	if len(reply.Question) == 0 {
		return reply.Response && (reply.Truncated || reply.Rcode != dns.RcodeSuccess)
	}
	got, want := reply.Question[0], query.Question[0]
	return reply.Response && got.Qtype == want.Qtype && strings.EqualFold(got.Name, want.Name)
}
