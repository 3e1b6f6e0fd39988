// Package combined runs a server and a node in one process (`muster start`), as a single-machine cluster or
// as part of a larger one.
package combined

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc/codes"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/memberaddr"
	"github.com/musterhq/muster/cmd/muster/internal/daemon/node"
	"github.com/musterhq/muster/cmd/muster/internal/daemon/server"
	"github.com/musterhq/muster/cmd/muster/internal/daemon/supervise"
	"github.com/musterhq/muster/cmd/muster/internal/identity/provision"
	"github.com/musterhq/muster/internal/linux/diskhealth"
	"github.com/musterhq/muster/internal/membership/join"
	"github.com/musterhq/muster/internal/process/badflag"
	"github.com/musterhq/muster/internal/process/wait"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
	"github.com/musterhq/muster/sdk"
)

const (
	tokenTTL       = 5 * time.Minute
	requestTimeout = 15 * time.Second
	nameTimeout    = 5 * time.Second
	retryInterval  = time.Second
)

// Config configures the server and the node. The node uses the server's name and address.
type Config struct {
	// DataDir contains both data directories. `muster server` and `muster agent` can also use them.
	DataDir string
	Server  server.Config
	Node    node.Config
	// Ready, if not nil, is called once the server is serving and the node has registered.
	Ready  func()
	Logger *slog.Logger
}

// Run runs the server and the node until ctx ends; pods keep running. A node that fails is restarted, and so is
// a server if the node has other servers. If the server is removed from its cluster, the node keeps running. Both
// follow a change of the machine's address.
func Run(ctx context.Context, c Config) error {
	c.Server.DataDir, c.Node.DataDir = filepath.Join(c.DataDir, "server"), filepath.Join(c.DataDir, "agent")
	c.Server.Logger, c.Node.Logger = c.Logger, c.Logger
	c.Node.Name, c.Node.NodeIP = c.Server.Name, c.Server.AdvertiseAddress
	c.Node.ExternalIP = c.Server.ExternalIP
	c.Server.Eviction = c.Node.Eviction
	c.Node.GossipPort, c.Node.BesideServer = memberaddr.NodeGossipPort, true
	if err := node.CheckRoot(); err != nil {
		return err // before a cluster is created
	}
	// An existing member keeps its name when the hostname changes.
	if member, err := join.IsMember(c.Server.DataDir); err == nil && !member {
		if err := cmp.Or(c.checkNewServer(), checkName(c.Server.Name)); err != nil {
			return err
		}
	}
	if ip, err := netip.ParseAddr(provision.MemberAddress(c.Server.DataDir, c.Server.AdvertiseAddress, true)); err == nil {
		if err := node.CheckAddress(ip); err != nil {
			return badflag.Mark("advertise-address", err)
		}
		if err := c.checkFamily(ip); err != nil {
			return badflag.Mark("advertise-address", err)
		}
	}
	if err := c.checkNameAvailable(ctx); err != nil {
		return err
	}
	if c.Ready != nil {
		c.Server.Ready, c.Node.Ready = afterBoth(c.Ready)
	}
	for {
		err := c.run(ctx)
		if !node.Moved(err) || ctx.Err() != nil {
			return err
		}
		c.Logger.Warn("machine address changed; restarting the server and the node", "cause", err)
	}
}

// run returns an error that satisfies node.Moved when the address changes.
func (c *Config) run(ctx context.Context) error {
	group, ctx := errgroup.WithContext(ctx)
	serving := make(chan struct{})
	group.Go(func() error { return c.serve(ctx, sync.OnceFunc(func() { close(serving) })) })
	group.Go(func() error {
		return node.Supervise(ctx, c.Node, func(ctx context.Context) error {
			if err := c.enroll(ctx, serving); err != nil {
				return err
			}
			return node.Run(ctx, c.Node)
		})
	})
	if err := group.Wait(); err != nil && !errors.Is(err, context.Canceled) {
		return err
	}
	return nil
}

// checkNewServer keeps a server without data from creating a second cluster, which its node could never join.
func (c *Config) checkNewServer() error {
	member, _ := join.IsMember(c.Node.DataDir) // The node reports an error later.
	if !member || c.Server.Join != "" {
		return nil
	}
	return fmt.Errorf("this machine's node belongs to a cluster, but %s has no server data: join the server with --join and a token "+
		"from `muster token create --role server`, restore a backup, or run only the node with `muster agent`. "+
		"To delete the node's pods and create a new cluster, run `muster uninstall` first", c.Server.DataDir)
}

// checkFamily rejects an address whose IP family does not match the new cluster's.
func (c *Config) checkFamily(ip netip.Addr) error {
	if member, err := join.IsMember(c.Server.DataDir); member || err != nil || c.Server.Join != "" {
		return nil // The node reports it later.
	}
	plan, err := c.Server.Networking.Plan()
	if err == nil {
		err = plan.CheckAddress(ip)
	}
	return err
}

// checkName rejects a name that is valid for a server but not for a node, such as my_pc. Otherwise the
// cluster would be created and its only node rejected.
func checkName(given string) error {
	name, err := provision.HostName(given)
	if err != nil || len(validation.IsDNS1123Subdomain(name)) == 0 {
		return err
	}
	better := strings.Trim(invalidNameChars.ReplaceAllString(strings.ToLower(name), "-"), "-.")
	return badflag.Errorf("name", "invalid node name %q: use lowercase letters, digits and dashes, such as --name %s", name, cmp.Or(better, "node1"))
}

// invalidNameChars matches the characters that a node name cannot contain.
var invalidNameChars = regexp.MustCompile(`[^a-z0-9.]+`)

// checkNameAvailable rejects the name of another machine's node. Otherwise the server would join permanently
// under that name before its node is rejected.
func (c *Config) checkNameAvailable(ctx context.Context) error {
	token, err := join.ParseToken(c.Server.Join)
	for _, dir := range []string{c.Server.DataDir, c.Node.DataDir} {
		if member, failed := join.IsMember(dir); member || failed != nil {
			return nil // it already has a name, or the error is reported later
		}
	}
	name, unnamed := provision.HostName(c.Server.Name)
	if err != nil || unnamed != nil {
		return nil // the server reports it later
	}
	ctx, cancel := context.WithTimeout(ctx, nameTimeout)
	defer cancel()
	_, err = join.Join(ctx, join.Request{Token: token, Role: clusterv1.CertificateRole_CERTIFICATE_ROLE_NODE, Name: name})
	if refused := (*join.RefusedError)(nil); errors.As(err, &refused) && refused.Code == codes.AlreadyExists {
		return err
	}
	return nil
}

// serve runs the server. If the server is removed from its cluster, the node and its pods keep running.
func (c *Config) serve(ctx context.Context, ready func()) error {
	config := c.Server
	config.AdvertiseAddress = provision.MemberAddress(config.DataDir, config.AdvertiseAddress, true)
	config.Ready = func() {
		ready()
		if c.Server.Ready != nil {
			c.Server.Ready()
		}
	}
	err := supervise.Supervise(ctx, supervise.Component{
		DataDir: config.DataDir, Restart: c.restartServer,
		Run: func(ctx context.Context) error { return server.Run(ctx, config) },
		Benign: func(err error) bool {
			member, _ := join.IsMember(config.DataDir)
			return !member || server.Removed(err)
		},
	})
	if !server.Removed(err) {
		return err
	}
	c.Logger.Warn("server was removed; this machine now runs only a node. Switch to the service muster-agent, or rejoin the server",
		"cause", err)
	config.Ready()
	return nil
}

// restartServer reports whether the process keeps running after its server has failed. The first failure ends
// the process, which fails `systemctl start` and gives the server a clean start. If the server fails again, a node
// that can use other servers must not go down with it. On a failed disk, the node could not start again to report it.
func (c *Config) restartServer(err error, repeated bool, backoff time.Duration) bool {
	m, failed := join.LoadMembership(c.Server.DataDir)
	persistent := repeated || diskhealth.IsFailure(err)
	if !persistent || failed != nil || len(m.APIAddresses) < 2 || !c.enrolled() {
		return false
	}
	c.Logger.Error("the server failed; restarting it while the node keeps running", "server", m.Name, "error", err, "after", backoff)
	if c.Server.Ready != nil {
		c.Server.Ready() // Otherwise `systemctl start` would hang, although the node runs.
	}
	return true
}

// afterBoth returns two functions, and calls f once both have been called.
func afterBoth(f func()) (one, other func()) {
	var missing atomic.Int32
	missing.Store(2)
	done := func() {
		if missing.Add(-1) == 0 {
			f()
		}
	}
	return sync.OnceFunc(done), sync.OnceFunc(done)
}

// enroll gets a join token for the node from the local server, unless the node has a usable identity in the
// server's cluster. A restore creates a different cluster.
func (c *Config) enroll(ctx context.Context, serving <-chan struct{}) error {
	member, err := join.IsMember(c.Node.DataDir)
	if err != nil {
		return err
	}
	if member && c.enrolled() {
		// With a new token in the configuration, a revoked node rejoins.
		if join.Again(c.Node.DataDir, c.Server.Join) == nil {
			c.Node.Join = c.Server.Join
			c.awaitOnlyServer(ctx, serving)
		}
		return ctx.Err()
	}
	for retried := false; ; retried = true {
		c.Node.Join, err = c.token(ctx)
		if err == nil || ctx.Err() != nil {
			return ctx.Err()
		}
		if retried {
			c.Logger.Info("node is waiting for its server", "cause", err)
		}
		if !wait.Sleep(ctx, retryInterval) {
			return ctx.Err()
		}
	}
}

// awaitOnlyServer waits for the local server if it is the only one, because only a server can report that the
// node was revoked. A single server is its own quorum, so the wait is short.
func (c *Config) awaitOnlyServer(ctx context.Context, serving <-chan struct{}) {
	if m, err := join.LoadMembership(c.Server.DataDir); err != nil || len(m.APIAddresses) > 1 {
		return
	}
	wait.For(ctx, serving, requestTimeout)
}

// enrolled reports whether the node's identity is complete, currently valid and from the server's cluster.
func (c *Config) enrolled() bool {
	m, err := join.LoadMembership(c.Node.DataDir)
	if err != nil || m.Moving || !join.SameCluster(c.Node.DataDir, c.Server.DataDir) {
		return false
	}
	pair, err := join.LoadPair(c.Node.DataDir, provision.NodePair)
	return err == nil && pair.CheckDates() == nil
}

// ownNode returns the name that the node may claim without its key: the name in its directory, or else the
// local server's, as after a restore on a new machine. checkNameAvailable rejected the name of another
// machine's node before the server joined.
func (c *Config) ownNode() []string {
	if n, err := join.LoadMembership(c.Node.DataDir); err == nil {
		return []string{n.Name}
	}
	name, _ := provision.HostName(c.Node.Name)
	if s, err := join.LoadMembership(c.Server.DataDir); err == nil && s.Name == name {
		return []string{name}
	}
	return nil
}

// token creates a join token, with administrator credentials issued from the server's directory.
func (c *Config) token(ctx context.Context) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	access, err := provision.AdminAccess(c.Server.DataDir, tokenTTL)
	if err != nil {
		return "", err
	}
	client, err := sdk.Dial(access.Client())
	if err != nil {
		return "", err
	}
	defer client.Close()
	made, err := clusterv1.NewClusterServiceClient(client.Conn()).CreateToken(ctx, &clusterv1.CreateTokenRequest{
		Roles: []clusterv1.CertificateRole{clusterv1.CertificateRole_CERTIFICATE_ROLE_NODE}, TtlSeconds: int64(tokenTTL / time.Second),
		Nodes: c.ownNode(),
	})
	if err != nil {
		return "", fmt.Errorf("create join token for the node: %w", err)
	}
	return made.GetToken(), nil
}
