// Package relay forwards WireGuard packets between nodes that cannot reach each other. It cannot decrypt them.
// See DESIGN.md.
package relay

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"net"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/musterhq/muster/internal/model/nodelink"
	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/internal/transport/wgwire"
)

const (
	// expiryInterval is how often old entries are removed.
	expiryInterval = 5 * time.Second
	// listenRetry is the delay after the port could not be opened.
	listenRetry = 10 * time.Second
)

// Config configures a Relay.
type Config struct {
	// Name is the server's name. The relay's key is derived from Name and Secret, so it survives restarts.
	Name   string
	Secret []byte
	// Listen opens a port. The default listens for UDP on all addresses.
	Listen func(port int) (Socket, error)
	// Metrics may be nil.
	Metrics prometheus.Registerer
	Logger  *slog.Logger
}

// Relay is one server's relay.
type Relay struct {
	cfg      Config
	identity wgwire.Identity
	changed  chan struct{}

	keysLock sync.Mutex
	keys     map[string]wgwire.Key

	packets              [outcomes]prometheus.Counter
	bytes, sendErrors    prometheus.Counter
	registered, sessions prometheus.Gauge
}

// New returns a Relay without nodes.
func New(cfg Config) *Relay {
	if cfg.Listen == nil {
		cfg.Listen = listenUDP
	}
	metrics := promauto.With(cfg.Metrics)
	r := &Relay{
		cfg: cfg, identity: wgwire.DeriveIdentity("muster relay "+cfg.Name, cfg.Secret),
		changed: make(chan struct{}, 1), keys: map[string]wgwire.Key{},
		bytes:      metrics.NewCounter(prometheus.CounterOpts{Name: "muster_relay_forwarded_bytes_total", Help: "UDP payload that the relay forwarded between nodes."}),
		sendErrors: metrics.NewCounter(prometheus.CounterOpts{Name: "muster_relay_send_errors_total", Help: "Packets that the relay could not send."}),
		registered: metrics.NewGauge(prometheus.GaugeOpts{Name: "muster_relay_nodes", Help: "Nodes that are registered at the relay."}),
		sessions:   metrics.NewGauge(prometheus.GaugeOpts{Name: "muster_relay_sessions", Help: "WireGuard sessions between nodes that the relay forwards."}),
	}
	packets := metrics.NewCounterVec(prometheus.CounterOpts{Name: "muster_relay_packets_total", Help: "Packets that the relay received, by outcome."}, []string{"outcome"})
	for o, name := range outcomeNames {
		r.packets[o] = packets.WithLabelValues(name)
	}
	return r
}

// SetKey sets a node's public key, in base64. An empty or invalid key removes the node. SetKey does not block.
func (r *Relay) SetKey(node, key string) {
	r.keysLock.Lock()
	defer r.keysLock.Unlock()
	old, known := r.keys[node]
	switch parsed, err := wgwire.ParseKey(key); {
	case err == nil && (!known || parsed != old):
		r.keys[node] = parsed
	case err != nil && known:
		delete(r.keys, node)
	default:
		return
	}
	wait.Notify(r.changed)
}

func (r *Relay) currentKeys() map[string]wgwire.Key {
	r.keysLock.Lock()
	defer r.keysLock.Unlock()
	return maps.Clone(r.keys)
}

// Run listens while any node has a key, until ctx ends.
func (r *Relay) Run(ctx context.Context) error {
	retry := wait.Forever
	for wait.For(ctx, r.changed, retry) {
		err := r.serve(ctx)
		if err == nil {
			retry = wait.Forever
			continue
		}
		if retry == wait.Forever { // Only the first of consecutive failures is logged.
			r.cfg.Logger.Error("relay cannot listen, so nodes behind NAT may not reach each other; will retry", "port", nodelink.RelayPort, "error", err)
		}
		retry = listenRetry
	}
	return nil
}

// forwarder is a relay while it listens.
type forwarder struct {
	*Relay
	lock  sync.Mutex
	table *table
}

// serve returns when ctx ends or no node has a key.
func (r *Relay) serve(ctx context.Context) error {
	keys := r.currentKeys()
	if len(keys) == 0 {
		return nil
	}
	socket, err := r.cfg.Listen(nodelink.RelayPort)
	if err != nil {
		return err
	}
	r.cfg.Logger.Info("relay is listening", "port", nodelink.RelayPort)
	f := &forwarder{Relay: r, table: newTable(r.identity, time.Now())}
	f.table.setKeys(keys)
	var running sync.WaitGroup
	running.Go(func() { f.forward(socket) })
	f.maintain(ctx)
	err = socket.Close()
	running.Wait()
	r.registered.Set(0)
	r.sessions.Set(0)
	return err
}

func (f *forwarder) maintain(ctx context.Context) {
	ticker := time.NewTicker(expiryInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-f.changed:
			keys := f.currentKeys()
			if len(keys) == 0 {
				return
			}
			f.lock.Lock()
			f.table.setKeys(keys)
			f.lock.Unlock()
		case <-ticker.C:
			f.expire()
		}
	}
}

func (f *forwarder) expire() {
	f.lock.Lock()
	defer f.lock.Unlock()
	f.table.expire(time.Now())
	sessions := 0
	for _, n := range f.table.byKey {
		sessions += n.initiated
	}
	f.registered.Set(float64(len(f.table.byAddress)))
	f.sessions.Set(float64(sessions))
}

// forward handles packets until the socket is closed.
func (f *forwarder) forward(socket Socket) {
	buffer := make([]byte, 1<<16)
	for {
		n, from, err := socket.Read(buffer)
		if errors.Is(err, net.ErrClosed) {
			return
		}
		// After any other error the packet is empty, and counts as invalid.
		f.lock.Lock()
		packet, to, result := f.table.handle(buffer[:n], from, time.Now())
		f.lock.Unlock()
		f.packets[result].Inc()
		if packet != nil && socket.Write(packet, to) != nil {
			f.sendErrors.Inc()
		} else if result == forwarded {
			f.bytes.Add(float64(n))
		}
	}
}
