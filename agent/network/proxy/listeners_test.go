package proxy_test

import (
	"net"
	"net/netip"
	"testing"
	"time"

	"github.com/musterhq/muster/agent/network/proxy"
	"github.com/musterhq/muster/internal/testing/loopaddr"
)

func TestProgramsKeepTheirPortsForAWhile(t *testing.T) {
	listener, err := net.Listen("tcp4", loopaddr.Free().String())
	if err != nil {
		t.Fatal(err)
	}
	at := proxy.Frontend{Protocol: proxy.TCP, Address: netip.MustParseAddrPort(listener.Addr().String())}
	var programs proxy.Programs
	now := time.Now()
	if !programs.Listening(now)[at] {
		t.Errorf("nobody listens at %s", at.Address)
	}
	if err := listener.Close(); err != nil {
		t.Fatal(err)
	}
	if !programs.Listening(now.Add(50 * time.Second))[at] {
		t.Error("a program that is restarted has lost its port")
	}
	if programs.Listening(now.Add(2 * time.Minute))[at] {
		t.Error("a program that ended has its port still")
	}
}

func TestProgramsOfEitherFamily(t *testing.T) {
	for _, tc := range []struct{ network, address, want string }{
		{"tcp4", "0.0.0.0:0", "0.0.0.0"}, {"tcp6", "[::1]:0", "::1"}, {"tcp6", "[::]:0", "::"}, {"tcp", ":0", ""},
	} {
		listener, err := net.Listen(tc.network, tc.address)
		if err != nil && tc.network == "tcp6" {
			t.Skipf("enable IPv6 on the loopback interface: %v", err)
		} else if err != nil {
			t.Fatal(err)
		}
		want, _ := netip.ParseAddr(tc.want)
		at := netip.AddrPortFrom(want, netip.MustParseAddrPort(listener.Addr().String()).Port())
		if !new(proxy.Programs).Listening(time.Now())[proxy.Frontend{Protocol: proxy.TCP, Address: at}] {
			t.Errorf("%+v: not found", tc)
		}
		listener.Close()
	}
}
