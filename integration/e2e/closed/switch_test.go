//go:build long

package closed_test

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/integration/framework/machines"
	"github.com/musterhq/muster/internal/process/wait"
)

// blockWireGuard is a stateful firewall that lacks WireGuard's ports.
const blockWireGuard = `nft -f - <<END
table inet firewall {
	chain input { type filter hook input priority 0; ct state established accept; udp dport { 6447, 6448 } drop; }
}
END`

// switchLimit covers a poll of the servers, the delay of a restart, and the probes.
const switchLimit = 3 * time.Minute

func TestUpgradeSwitchesToWireGuard(t *testing.T) {
	c, release := newCluster(t), harness.ReleaseCommit("v0.6.0")
	binary, source := machines.ReleasedBinary(t, release), machines.Release(t, release)
	var all []*machines.Machine
	for range 3 {
		name, address := c.nextMachine()
		m := c.segment.BootBare(t, name, address)
		m.Install(t, binary, source)
		c.start(t, &m.Shell)
		all = append(all, m)
	}
	c.deploy(t)
	all[2].Must(t, blockWireGuard)
	defer c.load(t)()

	for i, m := range all {
		m.Install(t, harness.Muster(), harness.Root())
		service := []string{"muster", "muster-agent", "muster-agent"}[i]
		m.Must(t, "systemctl restart "+service)
		m.Wait(t, "nft list table ip muster-network", "perimeter")
	}
	c.wait(t, "kubectl rollout status --timeout=1s daemonset -n muster-ingress")
	c.awaitPath(t, 1, 0, "muster-vxlan")
	c.wait(t, "muster upgrade confirm")

	c.awaitPath(t, 1, 0, "muster-wg")
	t.Log(c.await(t, c.nodes[0], machines.Admin+"! muster status", "UDP port 6448 at 192.0.2.3"))
	c.awaitPath(t, 0, 2, "muster-vxlan")

	all[2].Must(t, "nft delete table inet firewall")
	for i, node := range c.nodes {
		c.awaitPath(t, i, (i+1)%len(all), "muster-wg")
		c.await(t, node, "test ! -e /sys/class/net/muster-vxlan")
	}
	c.await(t, c.nodes[0], machines.Admin+"muster status", "No problems found")

	c.must(t, "muster settings set overlay=vxlan")
	for i, node := range c.nodes {
		c.await(t, node, "test ! -e /sys/class/net/muster-wg")
		c.awaitPath(t, i, (i+1)%len(all), "muster-vxlan")
	}
}

func TestNodeCannotTurnEncryptionOff(t *testing.T) {
	c := newCluster(t)
	for _, config := range []string{"", "overlay: vxlan"} {
		name, address := c.nextMachine()
		c.start(t, &c.segment.Boot(t, name, address).Shell, config)
	}
	c.awaitPath(t, 0, 1, "muster-wg")
	c.awaitPath(t, 1, 0, "muster-wg")
	c.nodes[1].Must(t, "journalctl -u muster-agent", "the node's own overlay has no effect")
}

// await is Shell.Wait with switchLimit.
func (c *cluster) await(t *testing.T, node *machines.Shell, script string, want ...string) string {
	t.Helper()
	return node.WithLimit(switchLimit).Wait(t, script, want...)
}

// awaitPath waits until one node sends to another node's pods through an interface.
func (c *cluster) awaitPath(t *testing.T, from, to int, device string) {
	t.Helper()
	pods := c.must(t, "kubectl get node "+c.nodes[to].Name+" -o jsonpath={.spec.podCIDR}")
	c.await(t, c.nodes[from], "ip route show "+pods, "dev "+device)
}

// load sends requests to the ingress of each node, on new and on reused connections, until the result is called.
func (c *cluster) load(t *testing.T) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var clients sync.WaitGroup
	var sent, slowest atomic.Int64
	for _, node := range c.nodes {
		for _, reuses := range []bool{true, false} {
			transport := &http.Transport{
				DisableKeepAlives: !reuses,
				DialContext:       func(ctx context.Context, _, address string) (net.Conn, error) { return c.distant.Dial(ctx, address) },
			}
			clients.Go(func() {
				defer transport.CloseIdleConnections()
				for wait.Sleep(ctx, 50*time.Millisecond) {
					begun := time.Now()
					if err := fetch(ctx, transport, node.Address); err != nil && ctx.Err() == nil {
						t.Errorf("%s: request to %s: %v", begun.Format(time.StampMilli), node.Name, err)
					}
					sent.Add(1)
					slowest.Store(max(slowest.Load(), int64(time.Since(begun))))
				}
			})
		}
	}
	return func() {
		cancel()
		clients.Wait()
		t.Logf("%d requests; the slowest took %v", sent.Load(), time.Duration(slowest.Load()))
	}
}

func fetch(ctx context.Context, transport http.RoundTripper, address string) error {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+address, nil)
	if err != nil {
		return err
	}
	response, err := transport.RoundTrip(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err == nil && strings.Count(string(body), "confidential") != 2000 {
		err = fmt.Errorf("%s, with %d bytes", response.Status, len(body))
	}
	return err
}
