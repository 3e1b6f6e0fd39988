// Package uplink decides whether a node is reachable or needs tunnels to the servers, runs either gossip or the
// tunnels, and publishes the result on the Node.
package uplink

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net/netip"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/linux/durable"
	"github.com/musterhq/muster/internal/model/nodelink"
	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/internal/transport/tunnel"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/informer"
)

const (
	// The node's status is read as often as the node controller would probe it.
	readyInterval, notReadyInterval = 5 * time.Second, 250 * time.Millisecond
	statusTimeout                   = 2 * time.Second
	// patchTimeout is short, because the connection to the server may have the node's previous address.
	patchTimeout, patchRetry = 3 * time.Second, 500 * time.Millisecond
)

// Config configures an Uplink.
type Config struct {
	// Node is the node's name, and Mode one of nodelink's tunnel modes; auto when empty.
	Node, Mode string
	// File exists while the node is tunnelled, so that it starts that way after a restart.
	File   string
	Client *sdk.Client
	Nodes  *informer.Informer[*corev1.Node]
	// Gossip runs while the node is not tunnelled.
	Gossip func(context.Context) error
	// TLS, Dial and Agent are as in tunnel.Client.
	TLS     *tls.Config
	Dial    tunnel.DialFunc
	Agent   string
	Servers func() []string
	// Status reports whether the node can run pods.
	Status func(context.Context) tunnel.Status
	Logger *slog.Logger
}

// Uplink is a node's connection to the servers' failure detection.
type Uplink struct {
	cfg       Config
	tunnelled atomic.Bool
	status    atomic.Pointer[tunnel.Status]
	changed   chan struct{} // capacity 1

	mu       sync.Mutex
	servers  map[string]tunnel.Observation // the latest of each
	observed tunnel.Observation            // the one to publish
}

// New returns an Uplink; Run starts it.
func New(cfg Config) *Uplink {
	return &Uplink{cfg: cfg, changed: make(chan struct{}, 1), servers: map[string]tunnel.Observation{}}
}

// Tunnelled reports whether the node uses tunnels.
func (u *Uplink) Tunnelled() bool { return u.tunnelled.Load() }

// Connected returns the number of servers with a tunnel, and an error about another server if there is one.
func (u *Uplink) Connected() (n int, err error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	for _, server := range u.cfg.Servers() {
		switch o, known := u.servers[server]; {
		case !known:
			err = fmt.Errorf("still connecting to server %s", server)
		case o.Err != nil:
			err = fmt.Errorf("%w; this node must be able to connect to every server", o.Err)
		default:
			n++
		}
	}
	return n, err
}

// Run blocks until ctx ends or gossip fails.
func (u *Uplink) Run(ctx context.Context) error {
	_, err := os.Stat(u.cfg.File)
	tunnelled := u.decide(err == nil)
	for ctx.Err() == nil {
		u.tunnelled.Store(tunnelled)
		u.remember(tunnelled)
		if err := u.runAs(ctx, tunnelled); err != nil {
			return err
		}
		tunnelled = !tunnelled
	}
	return nil
}

// decide returns whether the node needs tunnels. One server that sees a translated address suffices, and only
// all servers together can show the opposite.
func (u *Uplink) decide(current bool) bool {
	if u.cfg.Mode == nodelink.TunnelAlways || u.cfg.Mode == nodelink.TunnelNever {
		return u.cfg.Mode == nodelink.TunnelAlways
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	complete := true
	for _, server := range u.cfg.Servers() {
		o := u.servers[server]
		if o.Translated {
			return true
		}
		complete = complete && o.Address.IsValid()
	}
	return current && !complete
}

func (u *Uplink) remember(tunnelled bool) {
	var err error
	if tunnelled {
		u.cfg.Logger.Info("servers reach this node through tunnels", "mode", u.cfg.Mode)
		err = durable.ReplaceFile(u.cfg.File, nil, 0o600)
	} else if err = os.Remove(u.cfg.File); errors.Is(err, fs.ErrNotExist) {
		err = nil
	}
	if err != nil {
		u.cfg.Logger.Warn("saving the tunnel mode failed; the agent detects it again after a restart", "path", u.cfg.File, "error", err)
	}
}

// runAs runs tunnels or gossip until ctx ends or the decision changes.
func (u *Uplink) runAs(ctx context.Context, tunnelled bool) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	group, ctx := errgroup.WithContext(ctx)
	first := make(chan struct{})
	attempted := sync.OnceFunc(func() { close(first) })
	client := &tunnel.Client{
		TLS: u.cfg.TLS, Dial: u.cfg.Dial, Agent: u.cfg.Agent, Servers: func(context.Context) []string { return u.cfg.Servers() },
		Status: func() tunnel.Status { return *u.status.Load() },
		Observed: func(o tunnel.Observation) {
			u.observe(o)
			if u.decide(tunnelled) != tunnelled {
				cancel()
			}
			attempted()
		},
	}
	switch {
	case tunnelled:
		u.readStatus(ctx)
		group.Go(func() error { u.followStatus(ctx); return nil })
		group.Go(func() error { client.Run(ctx); return nil })
	case u.cfg.Mode == nodelink.TunnelNever:
		attempted()
	default:
		group.Go(func() error { client.Observe(ctx); return nil })
	}
	// A node behind NAT must not spread its private address through gossip.
	wait.For(ctx, first, wait.Forever)
	if !tunnelled && ctx.Err() == nil {
		group.Go(func() error { return u.cfg.Gossip(ctx) })
	}
	u.publish(ctx, tunnelled)
	return group.Wait()
}

// observe records the result of a connection attempt. A server in the node's own network does not see the
// address that other networks need, so a translated and public address takes precedence.
func (u *Uplink) observe(o tunnel.Observation) {
	u.mu.Lock()
	defer u.mu.Unlock()
	previous := u.servers[o.Server]
	if o.Err != nil {
		if previous.Err == nil && u.Tunnelled() {
			u.cfg.Logger.Warn("tunnel connection failed; retrying", "server", o.Server, "error", o.Err)
		}
		previous.Err = o.Err
		u.servers[o.Server] = previous
		return
	}
	u.servers[o.Server] = o
	if o.Server == u.observed.Server || reach(o) >= reach(u.observed) {
		u.observed = o
		u.signal()
	}
}

// reach ranks an address by how far from the node it was seen.
func reach(o tunnel.Observation) int {
	switch {
	case !o.Translated:
		return 0
	case o.Address.IsPrivate():
		return 1
	}
	return 2
}

func (u *Uplink) signal() { wait.Notify(u.changed) }

func (u *Uplink) readStatus(ctx context.Context) {
	limited, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	status := u.cfg.Status(limited)
	u.status.Store(&status)
}

func (u *Uplink) followStatus(ctx context.Context) {
	for {
		delay := notReadyInterval
		if u.status.Load().Ready {
			delay = readyInterval
		}
		if !wait.Sleep(ctx, delay) {
			return
		}
		u.readStatus(ctx)
	}
}

// publish keeps the Node's annotations up to date until ctx ends.
func (u *Uplink) publish(ctx context.Context, tunnelled bool) {
	defer u.cfg.Nodes.OnChange(func(_, now *corev1.Node) {
		if now != nil && now.Name == u.cfg.Node {
			u.signal()
		}
	})()
	for failed := false; ctx.Err() == nil; {
		retry := wait.Forever
		err := u.annotate(ctx, tunnelled)
		if err != nil && ctx.Err() == nil {
			retry = patchRetry
			if !failed {
				u.cfg.Logger.Warn("updating the node's tunnel annotations failed; retrying", "node", u.cfg.Node, "error", err)
			}
		}
		failed = err != nil
		wait.For(ctx, u.changed, retry)
	}
}

func (u *Uplink) annotate(ctx context.Context, tunnelled bool) error {
	n, registered := u.cfg.Nodes.Get("", u.cfg.Node)
	if !registered {
		return nil
	}
	u.mu.Lock()
	observed := u.observed.Address
	u.mu.Unlock()
	patch := annotationPatch(n.Annotations, tunnelled, observed)
	if len(patch) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, patchTimeout)
	defer cancel()
	_, err := sdk.MergePatch[*corev1.Node](ctx, u.cfg.Client, "", u.cfg.Node, "", map[string]any{"metadata": map[string]any{"annotations": patch}})
	return err
}

// annotationPatch keeps the published address while no server has reported one.
func annotationPatch(have map[string]string, tunnelled bool, observed netip.Addr) map[string]any {
	patch := map[string]any{}
	for key, value := range map[string]string{nodelink.TunnelAnnotation: "true", nodelink.ObservedIPAnnotation: observed.String()} {
		switch current, exists := have[key]; {
		case !tunnelled && exists:
			patch[key] = nil
		case tunnelled && current != value && (key == nodelink.TunnelAnnotation || observed.IsValid()):
			patch[key] = value
		}
	}
	return patch
}
