// Package sim runs whole clusters in one process, on an in-memory network. Inside a testing/synctest
// bubble, a cluster runs in virtual time, so minutes of elections, leases and backoffs pass in
// milliseconds. All components are real and keep their logs in real files; only the network and the
// container runtime are fake.
package sim

import (
	"context"
	"crypto/tls"
	"fmt"
	"log/slog"
	"net/netip"
	"os"
	"testing"
	"time"

	"golang.org/x/sys/unix"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/integration/framework/memnet"
	"github.com/musterhq/muster/internal/model/lbpool"
	"github.com/musterhq/muster/internal/model/level"
	"github.com/musterhq/muster/internal/model/nodestate"
	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/sdk"
)

// certificateTTL outlives every simulated cluster.
const certificateTTL = 365 * 24 * time.Hour

// clientHost is where the test itself is.
const clientHost = "10.3.0.1"

// gossipKey is shared by all clusters: none of them meet.
var gossipKey = []byte("0123456789abcdef0123456789abcdef")

// podCIDR of every cluster.
var podCIDR = netip.MustParsePrefix("10.244.0.0/16")

// Pool has the addresses of load balancers in every cluster.
const Pool = "10.2.9.1-10.2.9.9"

// Cluster is a running cluster.
type Cluster struct {
	Net     *memnet.Network
	Servers []*Server
	Nodes   []*Node
	// Client is an administrator's.
	Client *sdk.Client
	// KeepWorkloads skips the deletion of all workloads when the test ends, and the check for leftovers.
	KeepWorkloads bool

	t         *testing.T
	writers   []*Writers
	authority *pki.CA
	accounts  []byte // the key that signs tokens of service accounts
	roles     bool   // servers have a scheduler and a controller manager
	pool      lbpool.Pool
	log       *slog.Logger
	messages  messageCounts

	segment segment
}

// New starts servers and nodes and waits until all nodes are Ready. When the
// test ends it deletes what runs, checks that nothing is left of it, and stops
// everything. Call it inside a synctest bubble.
func New(t *testing.T, servers, nodes int) *Cluster {
	t.Helper()
	return start(t, servers, nodes, true, 0, memnet.Link{})
}

// NewPrepared is like New, and calls prepare before any server or node starts.
func NewPrepared(t *testing.T, servers, nodes int, prepare func(*Cluster)) *Cluster {
	t.Helper()
	return start(t, servers, nodes, true, 0, memnet.Link{}, prepare)
}

// NewDistant is like New, with the given link between all machines from the start.
func NewDistant(t *testing.T, servers, nodes int, link memnet.Link) *Cluster {
	t.Helper()
	return start(t, servers, nodes, true, 0, link)
}

// NewReleased starts servers that support only the feature level of the previous release.
func NewReleased(t *testing.T, servers int) *Cluster {
	t.Helper()
	return start(t, servers, 0, true, level.Floor, memnet.Link{})
}

// NewBelowFloor starts servers that do not support level.Floor. They form a cluster, but never become ready.
func NewBelowFloor(t *testing.T, servers int) *Cluster {
	t.Helper()
	return start(t, servers, 0, false, level.Floor-1, memnet.Link{})
}

// NewAPI starts one apiserver, with nobody who acts on what it stores.
func NewAPI(t *testing.T) *Cluster {
	t.Helper()
	return start(t, 1, 0, false, 0, memnet.Link{})
}

func start(t *testing.T, servers, nodes int, roles bool, supported uint32, link memnet.Link, prepare ...func(*Cluster)) *Cluster {
	t.Helper()
	authority, err := pki.NewCA("sim")
	if err != nil {
		t.Fatal(err)
	}
	accounts, err := pki.NewKey()
	if err != nil {
		t.Fatal(err)
	}
	pool, err := lbpool.ParsePool([]string{Pool})
	if err != nil {
		t.Fatal(err)
	}
	c := &Cluster{pool: pool, Net: memnet.New(), t: t, authority: authority, accounts: accounts, roles: roles}
	c.log = slog.New(messageCounter{logger(t).Handler(), &c.messages})
	c.Net.SetLink(link)
	for i := range servers {
		s := &Server{Name: fmt.Sprintf("server%d", i+1), Host: fmt.Sprintf("10.1.0.%d", i+1), Level: supported, cluster: c, dir: DataDir(t)}
		c.Servers = append(c.Servers, s)
	}
	for i := range nodes {
		c.Nodes = append(c.Nodes, newNode(c, fmt.Sprintf("node%d", i+1), fmt.Sprintf("10.2.0.%d", i+1)))
	}
	for _, f := range prepare {
		f(c)
	}
	t.Cleanup(c.close) // after it, the directories may go
	c.Client = c.newAdmin()
	if supported != 0 && supported < level.Floor {
		for _, s := range c.Servers {
			s.Start()
		}
		return c
	}
	for _, s := range c.Servers {
		s.Start()
		s.WaitReady()
	}
	for _, n := range c.Nodes {
		n.Start()
	}
	c.WaitNodes()
	return c
}

// close empties the cluster, unless the test has failed already, and stops nodes
// before servers, as an orderly shutdown does.
func (c *Cluster) close() {
	for _, w := range c.writers {
		w.Stop()
	}
	if c.roles && !c.KeepWorkloads && !c.t.Failed() {
		c.drain()
	}
	for _, n := range c.Nodes {
		n.Stop()
	}
	for _, s := range c.Servers {
		s.Stop()
	}
	if err := c.Client.Close(); err != nil {
		c.t.Error(err)
	}
	// memberlist's Shutdown does not wait for the probes that are under way.
	time.Sleep(time.Minute)
}

// logger prints when the environment asks for it.
func logger(t *testing.T) *slog.Logger {
	if os.Getenv("SIM_LOG") == "" {
		return slog.New(slog.DiscardHandler)
	}
	return slog.New(slog.NewTextHandler(t.Output(), &slog.HandlerOptions{Level: slog.LevelDebug}))
}

// DataDir returns a temporary directory. It is in memory if there is enough free space, which avoids the cost of fsync.
func DataDir(t *testing.T) string {
	const memory, room = "/dev/shm", 2 << 30
	var fs unix.Statfs_t
	if unix.Statfs(memory, &fs) != nil || int64(fs.Bavail)*fs.Bsize < room {
		return t.TempDir()
	}
	dir, err := os.MkdirTemp(memory, "muster-sim-")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := os.RemoveAll(dir); err != nil {
			t.Error(err)
		}
	})
	return dir
}

// WaitNodes waits until all nodes are Ready.
func (c *Cluster) WaitNodes() {
	c.t.Helper()
	c.Eventually(time.Minute, func(ctx context.Context) error {
		page, err := sdk.List[*corev1.Node](ctx, c.Client, sdk.ListOptions{})
		if err != nil {
			return err
		}
		ready := 0
		for _, n := range page.Items {
			if nodestate.Ready(n) {
				ready++
			}
		}
		if ready != len(c.Nodes) {
			return fmt.Errorf("%d of %d nodes are ready", ready, len(c.Nodes))
		}
		return nil
	})
}

// keyPair issues an identity.
func (c *Cluster) keyPair(id pki.Identity, hosts ...string) *pki.KeyPair {
	pair, err := c.authority.IssuePair(id, append(hosts, "127.0.0.1"), certificateTTL)
	if err != nil {
		c.t.Fatal(err)
	}
	return pair
}

func (c *Cluster) client(host string, id pki.Identity, servers ...*Server) *sdk.Client {
	return c.dial(c.clientConfig(host, c.keyPair(id).PeerTLS(pki.IsServer), servers))
}

func (c *Cluster) dial(config sdk.Config) *sdk.Client {
	client, err := sdk.Dial(config)
	if err != nil {
		c.t.Fatal(err)
	}
	return client
}

func (c *Cluster) newAdmin() *sdk.Client {
	return c.client(clientHost, pki.AdminIdentity(), c.Servers...)
}

func (c *Cluster) clientConfig(host string, config *tls.Config, servers []*Server) sdk.Config {
	return sdk.Config{Servers: apiAddresses(servers), TLS: config, Dialer: c.Net.Dialer(host), Logger: c.log, FirstConnectTimeout: -1}
}

func apiAddresses(servers []*Server) []string {
	var list []string
	for _, s := range servers {
		list = append(list, s.Host+":6442")
	}
	return list
}

func (c *Cluster) gossipAddresses() []string {
	var list []string
	for _, s := range c.Servers {
		list = append(list, s.Host+":7946")
	}
	return list
}

// Eventually waits up to a virtual time for f to return nil.
func (c *Cluster) Eventually(within time.Duration, f func(ctx context.Context) error) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), within)
	defer cancel()
	deadline, _ := ctx.Deadline()
	var last error
	for {
		err := f(ctx)
		if err == nil {
			return
		}
		if last == nil || time.Now().Before(deadline) { // A later error reports only the timeout.
			last = err
		}
		select {
		case <-time.After(20 * time.Millisecond):
		case <-ctx.Done():
			c.t.Fatalf("not within %v: %v", within, last)
		}
	}
}
