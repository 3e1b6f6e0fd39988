package replica_test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"slices"
	"testing"
	"time"

	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/internal/testing/loopaddr"
	"github.com/musterhq/muster/internal/testing/poll"
)

// TestThreeMembersOverTLS is the real thing: certificates, loopback, disks, a
// member that restarts, and a stranger who is kept out.
func TestThreeMembersOverTLS(t *testing.T) {
	authority, err := pki.NewCA("c")
	if err != nil {
		t.Fatal(err)
	}
	dirs := []string{t.TempDir(), t.TempDir(), t.TempDir()}
	addresses := []string{loopaddr.Free().String(), loopaddr.Free().String(), loopaddr.Free().String()}
	start := func(i int) *member {
		id := fmt.Sprintf("m%d", i+1)
		config := onDisk(t, dirs[i])
		_ = config.Listener.Close()
		if config.Listener, err = net.Listen("tcp", addresses[i]); err != nil {
			t.Fatal(err)
		}
		config.ID, config.Bootstrap = id, i == 0
		config.ServerTLS = peerTLS(t, authority, pki.Identity{User: "muster:server:" + id, Groups: []string{"muster:servers"}})
		config.ClientTLS = config.ServerTLS
		return run(t, config)
	}
	c := &cluster{t: t}
	for i := range 3 {
		c.members = append(c.members, start(i))
	}
	ctx, cancel := context.WithTimeout(t.Context(), poll.Limit)
	defer cancel()
	for i, m := range c.members[1:] {
		if err := c.members[0].AddVoter(ctx, m.id, addresses[i+1]); err != nil {
			t.Fatal(err)
		}
	}
	for i := range 30 {
		c.members[i%3].write(t, put(fmt.Sprint(i), "v"))
	}
	// As when a CA is dropped: all connections are closed at once, and writes go on.
	for _, m := range c.members {
		if n := m.Disconnect(func(*x509.Certificate) bool { return false }); n > 0 {
			t.Errorf("%d connections with good certificates were closed", n)
		}
	}
	closed := 0
	for _, m := range c.members {
		closed += m.Disconnect(func(*x509.Certificate) bool { return true })
	}
	if closed == 0 {
		t.Error("no connection was closed")
	}
	for _, m := range c.members {
		m.write(t, put("after", m.id))
	}
	stranger := peerTLS(t, authority, pki.Identity{User: "system:node:n1", Groups: []string{"system:nodes"}}).Clone()
	stranger.NextProtos = []string{"h2"}
	if accepted(addresses[0], stranger) {
		t.Error("a node's certificate opened the servers' port")
	}
	leader := c.leader(c.members...)
	i := slices.Index(c.members, leader)
	if err := leader.halt(); err != nil {
		t.Fatal(err)
	}
	c.without(leader)[0].write(t, put("while away", "v"))
	c.members[i] = start(i)
	sameState(t, c.members...)
	c.stop()
}

func peerTLS(t testing.TB, authority *pki.CA, id pki.Identity) *tls.Config {
	t.Helper()
	pair, err := authority.IssuePair(id, []string{"127.0.0.1"}, time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	return pair.PeerTLS(pki.IsServer)
}

// accepted tells whether a server goes on talking after the handshake.
func accepted(address string, config *tls.Config) bool {
	conn, err := tls.Dial("tcp", address, config)
	if err != nil {
		return false
	}
	defer conn.Close()
	_ = conn.SetReadDeadline(time.Now().Add(poll.Limit))
	_, err = conn.Read(make([]byte, 1))
	return err == nil
}
