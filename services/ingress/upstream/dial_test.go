package upstream_test

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"net/netip"
	"testing"

	"golang.org/x/net/dns/dnsmessage"

	"github.com/musterhq/muster/internal/model/ingressconfig"
	"github.com/musterhq/muster/services/ingress/upstream"
)

// resolverOf resolves every name to one IPv4 address, in memory.
func resolverOf(address netip.Addr) *net.Resolver {
	respond := func(c net.Conn) {
		defer c.Close()
		var size uint16
		if binary.Read(c, binary.BigEndian, &size) != nil {
			return
		}
		query := make([]byte, size)
		var m dnsmessage.Message
		if _, err := io.ReadFull(c, query); err != nil || m.Unpack(query) != nil {
			return
		}
		m.Response, m.Authoritative = true, true
		if q := m.Questions[0]; q.Type == dnsmessage.TypeA {
			m.Answers = []dnsmessage.Resource{{Header: dnsmessage.ResourceHeader{Name: q.Name, Class: q.Class}, Body: &dnsmessage.AResource{A: address.As4()}}}
		}
		packed, _ := m.Pack()
		_, _ = c.Write(append(binary.BigEndian.AppendUint16(nil, uint16(len(packed))), packed...))
	}
	return &net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) {
		client, server := net.Pipe()
		go respond(server)
		return client, nil
	}}
}

// Loopback stands for the cluster's CIDR, so that the only possible connection is to the test's own listener.
func TestPublicNameOfAClusterAddressIsOutOfReach(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	at := netip.MustParseAddrPort(listener.Addr().String())
	_, port, _ := net.SplitHostPort(at.String())
	r := upstream.NewRegistry(true)
	r.Resolver = resolverOf(at.Addr())
	cluster := []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")}
	for reach, want := range map[*ingressconfig.Reach]error{
		nil:               nil,
		{Closed: cluster}: upstream.ErrOutOfReach,
		{Closed: cluster, Except: []netip.Addr{at.Addr().Next()}}: upstream.ErrOutOfReach,
		{Closed: cluster, Except: []netip.Addr{at.Addr()}}:        nil,
	} {
		spec := &ingressconfig.Backend{Address: "public.example.:" + port, Reach: reach}
		b, _, err := r.Use(spec)
		if err != nil {
			t.Fatal(err)
		}
		check := func(c net.Conn, err error) {
			if !errors.Is(err, want) {
				t.Errorf("within %v: got %v, want %v", reach, err, want)
			}
			if err == nil {
				c.Close()
			}
		}
		check(b.Dial(t.Context(), "tcp", b.Pick(upstream.Choice{})))
		check(r.DialAddress(t.Context(), "tcp", spec.Address, reach))
	}
}
