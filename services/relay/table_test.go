package relay

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"runtime"
	"testing"
	"time"

	"github.com/flynn/noise"
	"golang.org/x/crypto/blake2s"

	"github.com/musterhq/muster/internal/transport/wgwire"
)

var (
	suite    = noise.NewCipherSuite(noise.DH25519, noise.CipherChaChaPoly, noise.HashBLAKE2s)
	identity = wgwire.DeriveIdentity("test", nil)
)

// client speaks WireGuard to a relay. The tests of agent/network/wireguard/paths use real devices.
type client struct {
	pair    noise.DHKey
	address Address
	state   *noise.HandshakeState
	cipher  noise.Cipher
	index   uint32
	counter uint64
}

func newClient(seed int) *client {
	pair, _ := suite.GenerateKeypair(rand.NewChaCha8([32]byte{byte(seed), byte(seed >> 8)}))
	return &client{pair: pair, address: at(fmt.Sprintf("198.18.%d.%d:1000", seed>>8, seed&255))}
}

var nowhere Address

func at(s string) Address { return Address{Remote: netip.MustParseAddrPort(s)} }

func (c *client) key() wgwire.Key { return wgwire.Key(c.pair.Public) }

func message(kind wgwire.Type, size int, indexes ...uint32) []byte {
	b := make([]byte, size)
	for i, word := range append([]uint32{uint32(kind)}, indexes...) {
		binary.LittleEndian.PutUint32(b[4*i:], word)
	}
	return b
}

func addressed(initiation []byte, to wgwire.Key) []byte {
	key := to.Recipient()
	mac, _ := blake2s.New128(key[:])
	mac.Write(initiation[:116])
	mac.Sum(initiation[:116])
	return initiation
}

func initiation(index uint32, to *client) []byte {
	return addressed(message(wgwire.Initiation, wgwire.InitiationSize, index), to.key())
}

func response(sender, receiver uint32) []byte {
	return message(wgwire.Response, wgwire.ResponseSize, sender, receiver)
}

func data(receiver uint32) []byte { return message(wgwire.Transport, 1312, receiver) }

// greet returns an initiation to the relay.
func (c *client) greet(relay wgwire.Key) []byte {
	c.state, _ = noise.NewHandshakeState(noise.Config{
		CipherSuite: suite, Pattern: noise.HandshakeIK, Prologue: []byte("WireGuard v1 zx2c4 Jason@zx2c4.com"), Initiator: true,
		PresharedKey: make([]byte, 32), PresharedKeyPlacement: 2, StaticKeypair: c.pair, PeerStatic: relay[:],
	})
	c.counter++
	packet := message(wgwire.Initiation, wgwire.InitiationSize)
	_, _, _, _ = c.state.WriteMessage(packet[:8], binary.BigEndian.AppendUint64(make([]byte, 4), c.counter))
	return addressed(packet, relay)
}

func (c *client) finish(t testing.TB, response []byte) {
	t.Helper()
	if wgwire.TypeOf(response) != wgwire.Response {
		t.Fatalf("response is %x", response)
	}
	_, sending, _, err := c.state.ReadMessage(nil, response[12:60])
	if err != nil {
		t.Fatal(err)
	}
	c.cipher, c.index = sending.Cipher(), wgwire.Sender(response)
}

func (c *client) keepalive() []byte {
	c.counter++
	return c.cipher.Encrypt(binary.LittleEndian.AppendUint64(message(wgwire.Transport, 8, c.index), c.counter), c.counter, nil, nil)
}

type fixture struct {
	*table
	t       testing.TB
	now     time.Time
	clients []*client
}

// newFixture returns a table with registered nodes, whose names are their numbers.
func newFixture(t testing.TB, nodes int) *fixture {
	f := &fixture{t: t, now: time.Unix(1e9, 0)}
	f.table = newTable(identity, f.now)
	for i := range nodes {
		f.clients = append(f.clients, newClient(i))
	}
	f.publish()
	for _, c := range f.clients {
		f.register(c)
	}
	return f
}

func (f *fixture) publish() {
	keys := map[string]wgwire.Key{}
	for i, c := range f.clients {
		keys[fmt.Sprint(i)] = c.key()
	}
	f.setKeys(keys)
}

func (f *fixture) register(c *client) {
	f.t.Helper()
	c.finish(f.t, f.expect(c.greet(identity.Public), c.address, c.address, handled))
	f.expect(c.keepalive(), c.address, nowhere, handled)
}

// connect starts a session in which a receives on index, and b on index+1.
func (f *fixture) connect(a, b *client, index uint32) {
	f.t.Helper()
	f.expect(initiation(index, b), a.address, b.address, forwarded)
	f.expect(response(index+1, index), b.address, a.address, forwarded)
}

func (f *fixture) expect(packet []byte, from, to Address, want outcome) []byte {
	f.t.Helper()
	out, destination, got := f.handle(bytes.Clone(packet), from, f.now)
	if got != want || destination != to || len(out) > len(packet) || (got == forwarded && !bytes.Equal(out, packet)) {
		f.t.Fatalf("%d of %d bytes went to %v as %s, want to %v as %s", len(out), len(packet), destination, outcomeNames[got], to, outcomeNames[want])
	}
	return out
}

// wait advances the clock while the clients send keepalives.
func (f *fixture) wait(d time.Duration, alive ...*client) {
	f.now = f.now.Add(d)
	for _, c := range alive {
		f.register(c)
	}
	f.expire(f.now)
}

func TestForwardsOnlyWithinSessions(t *testing.T) {
	f := newFixture(t, 3)
	a, b, c, stranger := f.clients[0], f.clients[1], f.clients[2], newClient(9)
	f.connect(a, b, 10)
	f.expect(data(11), a.address, b.address, forwarded)
	f.expect(data(10), b.address, a.address, forwarded)
	f.expect(message(wgwire.Cookie, wgwire.CookieSize, 10), b.address, a.address, forwarded)

	f.expect(data(11), c.address, nowhere, noRoute)
	f.expect(data(11), stranger.address, nowhere, unregistered)
	f.expect(initiation(20, b), stranger.address, nowhere, unregistered)
	f.expect(stranger.greet(identity.Public), stranger.address, nowhere, unregistered)
	f.expect(initiation(20, stranger), a.address, nowhere, noRoute)
	f.expect(response(30, 10), b.address, nowhere, noRoute)

	// A node that knows an index cannot take over its route.
	f.expect(initiation(10, b), c.address, nowhere, noRoute)
	f.expect(initiation(40, c), a.address, c.address, forwarded)
	f.expect(response(11, 40), c.address, nowhere, noRoute)
	f.expect(data(11), a.address, b.address, forwarded)
	f.expect(data(10), b.address, a.address, forwarded)
}

func TestOnlyNewKeepalivesMoveANode(t *testing.T) {
	f := newFixture(t, 2)
	a, b, elsewhere := f.clients[0], f.clients[1], at("203.0.113.1:1")
	f.connect(a, b, 10)
	greeting := a.greet(identity.Public)
	a.finish(t, f.expect(greeting, a.address, a.address, handled))
	keepalive := a.keepalive()
	f.expect(keepalive, a.address, nowhere, handled)

	f.expect(greeting, elsewhere, nowhere, invalid)
	f.expect(keepalive, elsewhere, nowhere, unregistered)
	f.expect(b.keepalive(), a.address, nowhere, handled)
	f.expect(data(10), b.address, a.address, forwarded)

	f.expect(a.keepalive(), elsewhere, nowhere, handled)
	f.expect(data(10), b.address, elsewhere, forwarded)
	f.expect(data(11), a.address, nowhere, unregistered)

	// A restarted relay responds to the old initiation, but does not register its source.
	f.table = newTable(identity, f.now)
	f.publish()
	f.register(b)
	f.expect(greeting, elsewhere, elsewhere, handled)
	f.expect(keepalive, elsewhere, nowhere, unregistered)
	f.expect(initiation(20, a), b.address, nowhere, noRoute)
}

func TestKeyChanges(t *testing.T) {
	f := newFixture(t, 3)
	a, b, c := f.clients[0], f.clients[1], f.clients[2]
	f.connect(a, b, 10)
	f.connect(c, b, 20)

	c.pair = a.pair
	f.publish()
	f.expect(initiation(30, a), b.address, a.address, forwarded)
	f.expect(data(20), b.address, nowhere, noRoute)
	f.expect(data(21), c.address, nowhere, unregistered)

	f.clients = f.clients[:2]
	a.pair = newClient(9).pair
	f.publish()
	f.connect(b, a, 40)
	f.expect(a.keepalive(), at("203.0.113.1:1"), nowhere, unregistered)
	f.register(a)
}

func TestEntriesExpire(t *testing.T) {
	f := newFixture(t, 2)
	a, b := f.clients[0], f.clients[1]
	f.connect(a, b, 10)
	f.expect(initiation(20, b), a.address, b.address, forwarded)
	f.wait(179*time.Second, a, b)
	f.expect(response(21, 20), b.address, nowhere, noRoute)
	f.expect(data(11), a.address, b.address, forwarded)
	f.wait(10*time.Second, a, b)
	f.expect(data(11), a.address, nowhere, noRoute)
	f.wait(time.Minute, a)
	f.expect(initiation(30, b), a.address, nowhere, noRoute)
	f.wait(time.Hour)
	if n := f.byKey[a.key()]; len(f.sessions)+len(f.byAddress)+len(n.routes)+n.initiated != 0 {
		t.Errorf("entries are left: %+v", n)
	}
}

func TestLimits(t *testing.T) {
	f := newFixture(t, 3)
	a, b, c := f.clients[0], f.clients[1], f.clients[2]
	for i := range uint32(3*sessionsPerPeer + spareSessions) {
		f.connect(a, b, 2*i)
	}
	f.expect(initiation(1000, b), a.address, nowhere, limited)
	f.connect(b, c, 2000)

	forged, noisy := addressed(message(wgwire.Initiation, wgwire.InitiationSize), identity.Public), at("203.0.113.1:1")
	f.now = f.now.Add(time.Minute)
	for range 2 * sourceRate {
		f.expect(forged, noisy, nowhere, invalid)
	}
	f.expect(forged, noisy, nowhere, limited)
	f.strangers.AllowN(f.now, int(f.strangers.TokensAt(f.now)))
	f.expect(forged, at("203.0.113.2:1"), nowhere, limited)
	f.register(c)
}

func FuzzHandle(f *testing.F) {
	for _, seed := range [][]byte{nil, data(11), response(1, 10), initiation(1, newClient(1)), message(wgwire.RelayProbe, 64), message(wgwire.RelayProbe, 32)} {
		f.Add(seed)
	}
	x := newFixture(f, 2)
	x.connect(x.clients[0], x.clients[1], 10)
	f.Fuzz(func(t *testing.T, packet []byte) {
		for _, from := range []Address{x.clients[0].address, at("203.0.113.1:1")} {
			if out, _, _ := x.handle(bytes.Clone(packet), from, x.now); len(out) > len(packet) {
				t.Errorf("%d bytes were amplified to %d", len(packet), len(out))
			}
		}
	})
}

// BenchmarkMemory measures the table for 500 nodes that each start sessions with 50 others.
func BenchmarkMemory(b *testing.B) {
	heap := func() float64 {
		var stats runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&stats)
		return float64(stats.HeapAlloc)
	}
	for b.Loop() {
		f := newFixture(b, 500)
		for i, c := range f.clients {
			for j := range 50 {
				f.connect(c, f.clients[(i+j+1)%500], uint32(i*100+j*2))
			}
		}
		used := heap()
		f.table = nil
		b.ReportMetric((used-heap())/1e6, "MB")
		runtime.KeepAlive(f)
	}
}
