//go:build root

package nftables_test

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"testing"
	"time"

	kernel "github.com/google/nftables"
	"golang.org/x/sys/unix"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/network/policy/nftables"
	"github.com/musterhq/muster/internal/testing/poll"
)

const (
	ofWeb    = `podSelector: {matchLabels: {pod: web}}`
	ofClient = `podSelector: {matchLabels: {pod: client}}`
)

// Who is judged is the client as it is, and the pod behind a service.
func TestIngress(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	if seen := r.reaches("client", "service"); seen != r.addressOf("client") {
		t.Errorf("without policies web sees %s, want the client's address", seen)
	}
	r.reaches("outside", "node-port")

	r.enforce(`{` + ofWeb + `}`)
	for _, from := range []string{"client", "remote"} {
		r.refused(from, "web", "web")
	}
	r.refused("client", "service", "web")
	r.refused("client", "all-ports", "web")
	r.reaches("web", "all-ports")
	r.refused("outside", "node-port", "web")
	r.reaches("node", "web") // probes
	r.reaches("node", "service")
	r.reaches("web", "client")
	r.reaches("web", "dns")
	r.reaches("web", "service") // itself

	r.enforce(`{` + ofWeb + `, ingress: [{from: [{podSelector: {matchLabels: {pod: client}}}], ports: [{port: http}, {port: 8000, endPort: 9000, protocol: UDP}]}]}`)
	r.reaches("client", "web")
	r.reaches("client", "service")
	r.reaches("client", "all-ports")
	r.refused("remote", "web", "web")

	r.enforce(`{` + ofWeb + `, ingress: [{from: [{namespaceSelector: {}}]}]}`)
	r.reaches("remote", "web")
	r.refused("other", "web", "web")
	r.refused("outside", "node-port", "web")

	r.enforce(`{` + ofWeb + `, ingress: [{from: [{ipBlock: {cidr: 192.168.77.0/28}}]}]}`)
	r.reaches("outside", "node-port")
	r.reaches("other", "web") // by its own address, though web sees another one
	r.refused("client", "web", "web")
	r.enforce()
	r.reaches("client", "web")
}

func TestEgress(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.enforce(`{` + ofClient + `, policyTypes: [Egress]}`)
	r.reaches("web", "client")
	r.reaches("node", "client")
	for to, pod := range map[string]string{"web": "web", "service": "web", "remote": "remote", "far-service": "remote", "outside": "outside", "dns": "dns", "node": "node"} {
		r.refused("client", to, pod)
	}
	r.enforce(`{` + ofClient + `, policyTypes: [Egress], egress: [
		{to: [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: kube-system}}, podSelector: {matchLabels: {k8s-app: kube-dns}}}]},
		{to: [{podSelector: {matchLabels: {pod: remote}}}]}, {to: [{ipBlock: {cidr: 192.168.77.8/29}}]}]}`)
	for _, to := range []string{"dns", "remote", "far-service", "outside"} {
		r.reaches("client", to)
	}
	r.refused("client", "service", "web")
	r.refused("client", "node", "node")
}

// A connection that is no longer allowed ends at both ends; others go on.
func TestConnectionsEnd(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.enforce(`{` + ofWeb + `, ingress: [{}]}`)
	open := func(from, to string) (net.Conn, *bufio.Reader) {
		conn, err := r.from(from).Dial("tcp4", r.at[to], poll.Limit)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = conn.Close() })
		lines := bufio.NewReader(conn)
		if _, err := lines.ReadString('\n'); err != nil {
			t.Fatal(err)
		}
		return conn, lines
	}
	echo := func(conn net.Conn, lines *bufio.Reader) error {
		_ = conn.SetDeadline(time.Now().Add(poll.Limit))
		if _, err := fmt.Fprintln(conn, "hello"); err != nil {
			return err
		}
		_, err := lines.ReadString('\n')
		return err
	}
	kept, keptLines := open("node", "service")
	ended, endedLines := open("client", "web")
	cut, cutLines := open("client", "service")
	if err := errors.Join(echo(kept, keptLines), echo(ended, endedLines), echo(cut, cutLines)); err != nil {
		t.Fatal(err)
	}
	r.enforce(`{` + ofWeb + `}`)
	if err := echo(ended, endedLines); !errors.Is(err, unix.ECONNRESET) && !errors.Is(err, io.EOF) {
		t.Errorf("the client is told %v, want that the connection was reset", err)
	}
	if err := echo(cut, cutLines); !errors.Is(err, unix.ECONNRESET) && !errors.Is(err, io.EOF) {
		t.Errorf("the client of a service is told %v, want that the connection was reset", err)
	}
	if err := echo(kept, keptLines); err != nil {
		t.Errorf("an allowed connection ended: %v", err)
	}
}

// What a server sends by UDP to a client that is no longer allowed is refused to the client.
func TestRepliesAreOfTheirClient(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	at := netip.AddrPortFrom(r.addressOf("web"), 9090)
	var server net.PacketConn
	r.pods["web"].Do(t, func() (err error) {
		server, err = net.ListenPacket("udp4", at.String())
		return err
	})
	defer server.Close()
	client, err := r.pods["client"].Dial("udp4", at, poll.Limit)
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	if _, err := client.Write([]byte("subscribe")); err != nil {
		t.Fatal(err)
	}
	_, subscriber, err := server.ReadFrom(make([]byte, 100))
	if err != nil {
		t.Fatal(err)
	}
	r.enforce(`{` + ofWeb + `}`)
	if _, err := server.WriteTo([]byte("news"), subscriber); err != nil {
		t.Fatal(err)
	}
	want := nftables.Refusal{From: r.addressOf("client"), To: at, Protocol: corev1.ProtocolUDP}
	var refused []nftables.Refusal
	poll.True(t, "a packet is rejected", func() bool {
		r.node.Do(t, func() (err error) {
			refused, err = r.applier.Refused()
			return err
		})
		return len(refused) > 0
	})
	if len(refused) != 1 || refused[0] != want {
		t.Errorf("refused were %v, want %v", refused, want)
	}
}

// However many pings are refused, other connections are remembered.
func TestPings(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.enforce(`{` + ofWeb + `}`)
	r.pods["client"].Do(t, func() error {
		conn, err := net.Dial("ip4:icmp", r.addressOf("web").String())
		if err != nil {
			return err
		}
		defer conn.Close()
		for i := range uint16(1100) {
			const request, id = 8 << 8, 1
			ping := []byte{8, 0, 0, 0, 0, id, byte(i >> 8), byte(i)}
			binary.BigEndian.PutUint16(ping[2:], ^(request + id + i))
			if _, err := conn.Write(ping); err != nil {
				return err
			}
		}
		return nil
	})
	r.refused("client", "web", "web")
}

// A new agent takes over the rules, and removes them where there are no policies any more.
func TestRestart(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	denied := []string{`{` + ofWeb + `, ingress: [{from: [{podSelector: {matchLabels: {pod: remote}}}]}]}`}
	r.enforce(denied...)
	stop, leaked := make(chan struct{}), make(chan int)
	go func() { // knocks all the time
		answers := 0
		for {
			select {
			case <-stop:
				leaked <- answers
				return
			default:
				if _, err := r.pods["client"].Ask("udp4", r.at["web"], 10*time.Millisecond); err == nil {
					answers++
				}
			}
		}
	}()
	for range 20 {
		r.restart()
		r.enforce(denied...)
	}
	close(stop)
	if n := <-leaked; n > 0 {
		t.Errorf("%d packets went through while an agent restarted", n)
	}
	r.reaches("remote", "web")
	r.restart()
	r.enforce()
	r.reaches("client", "web")
	if n := tables(r); n != 0 {
		t.Errorf("%d tables are left without policies", n)
	}
	r.enforce(denied...)
	r.restart()
	r.node.Do(t, r.applier.Cleanup)
	if n := tables(r); n != 0 {
		t.Errorf("%d tables are left after the cleanup", n)
	}
}

func tables(r *rig) (n int) {
	r.node.Do(r.TB, func() error {
		conn, err := kernel.New()
		if err != nil {
			return err
		}
		list, err := conn.ListTables()
		for _, t := range list {
			if t.Name == "muster-policies" {
				n++
			}
		}
		return err
	})
	return n
}

// One pod more among thousands is one transaction with a few elements.
func TestOneChange(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	rules := r.rules(`{`+ofWeb+`, ingress: [{from: [{podSelector: {}}]}]}`, `{`+ofClient+`, egress: [{to: [{ipBlock: {cidr: 0.0.0.0/0}}]}]}`)
	many := map[netip.Addr]int{}
	class := rules.Peers[r.addressOf("remote")]
	for i := range 10_000 {
		many[netip.AddrFrom4([4]byte{10, 244, byte(10 + i>>8), byte(i)})] = class
	}
	rules.Peers = many
	r.node.Do(t, func() error { return r.applier.Sync(rules) })

	monitor := kernel.NewMonitor()
	var commits chan *kernel.MonitorEvents
	r.node.Do(t, func() (err error) {
		commits, err = new(kernel.Conn).AddGenerationalMonitor(monitor)
		return err
	})
	defer func() {
		_ = monitor.Close()
		for range commits {
		}
	}()
	rules.Peers[r.addressOf("remote")] = class
	r.node.Do(t, func() error {
		conn, marker := new(kernel.Conn), &kernel.Table{Name: "marker", Family: kernel.TableFamilyIPv4}
		conn.AddTable(marker) // Its transaction ends the count.
		return errors.Join(r.applier.Sync(rules), conn.Flush())
	})
	transactions, changes := 0, 0
	for commit := range commits {
		if commit.GeneratedBy.Error != nil { // Thousands of changes overflow the socket.
			t.Fatal(commit.GeneratedBy.Error)
		}
		if table, ok := commit.Changes[0].Data.(*kernel.Table); ok && table.Name == "marker" {
			break
		}
		transactions, changes = transactions+1, changes+len(commit.Changes)
	}
	if transactions != 1 || changes > 4 {
		t.Errorf("%d transactions with %d changes, want 1 with at most 4", transactions, changes)
	}
	r.reaches("remote", "web")
}
