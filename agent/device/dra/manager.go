// Package dra implements kubelet's side of dynamic resource allocation. The scheduler has already chosen the
// devices of a ResourceClaim. Their drivers prepare them on the node, and return CDI names for the containers.
package dra

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/connectivity"
	healthv1 "k8s.io/kubelet/pkg/apis/dra-health/v1"
	healthv1alpha1 "k8s.io/kubelet/pkg/apis/dra-health/v1alpha1"
	drav1 "k8s.io/kubelet/pkg/apis/dra/v1"
	drav1beta1 "k8s.io/kubelet/pkg/apis/dra/v1beta1"

	"github.com/musterhq/muster/agent/device"
	"github.com/musterhq/muster/agent/plugin"
	"github.com/musterhq/muster/internal/process/keylock"
	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/sdk"
)

// defaultGrace is kubelet's.
const defaultGrace = 30 * time.Second

// Config configures a Manager.
type Config struct {
	// Dir holds a record of each claim that may be prepared.
	Dir      string
	BootID   string
	NodeName string
	Client   *sdk.Client
	Workers  device.Workers
	// Grace is how long a driver can be gone before its ResourceSlices are deleted. 0 means 30 seconds.
	Grace  time.Duration
	Logger *slog.Logger
}

// Manager is the device.Provider for ResourceClaims, and the plugin.Handler for DRA drivers.
type Manager struct {
	cfg    Config
	claims *device.Records[Claim] // by NAMESPACE/NAME
	// changing has a lock for each key of claims, which is held while a driver is called.
	changing   keylock.Locks
	registered chan *instance
	// goneChanged wakes cleanSlices.
	goneChanged chan struct{}

	mu        sync.Mutex
	instances []*instance // newest first
	// gone has the drivers without a connection, and when their ResourceSlices are deleted.
	gone map[string]time.Time
}

// instance is a connection to a driver. During a rolling update a driver has two instances.
type instance struct {
	drav1.DRAPluginClient
	plugin.Info
	conn *grpc.ClientConn
	// healthClient is nil if the driver does not report the health of its devices.
	healthClient healthv1.DRAResourceHealthClient

	// Manager.mu guards what follows.
	connected bool
	health    map[deviceKey]health
}

// New reads the state of the previous agent.
func New(cfg Config) (*Manager, error) {
	cfg.Grace = cmp.Or(cfg.Grace, defaultGrace)
	claims, err := device.OpenRecords[Claim](cfg.Dir)
	if err != nil {
		return nil, err
	}
	return &Manager{cfg: cfg, claims: claims, registered: make(chan *instance), goneChanged: make(chan struct{}, 1), gone: map[string]time.Time{}}, nil
}

// Run follows the registered drivers until ctx ends.
func (m *Manager) Run(ctx context.Context) error {
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { m.cleanSlices(ctx) })
	for {
		select {
		case <-ctx.Done():
			return nil
		case i := <-m.registered:
			wg.Go(func() { m.stayConnected(ctx, i) })
			if i.healthClient != nil {
				wg.Go(func() { m.watchHealth(ctx, i) })
			}
		}
	}
}

// Register implements plugin.Handler.
func (m *Manager) Register(ctx context.Context, p plugin.Info) error {
	supports := func(service string) bool { return slices.Contains(p.Versions, service) }
	if !supports(drav1.DRAPluginService) && !supports(drav1beta1.DRAPluginService) {
		return fmt.Errorf("the DRA driver supports the services %q, and the node only %s and %s", p.Versions, drav1.DRAPluginService, drav1beta1.DRAPluginService)
	}
	conn, err := plugin.Dial(p.Endpoint, grpc.WithIdleTimeout(0))
	if err != nil {
		return err
	}
	i := &instance{DRAPluginClient: drav1.NewDRAPluginClient(conn), Info: p, conn: conn}
	if !supports(drav1.DRAPluginService) {
		i.DRAPluginClient = drav1beta1.V1Beta1ClientWrapper{DRAPluginClient: drav1beta1.NewDRAPluginClient(conn)}
	}
	if supports(healthv1.DRAResourceHealthService) {
		i.healthClient = healthv1.NewDRAResourceHealthClient(conn)
	} else if supports(healthv1alpha1.DRAResourceHealthService) {
		i.healthClient = healthv1.V1Alpha1ClientWrapper{Client: healthv1alpha1.NewDRAResourceHealthClient(conn)}
	}
	m.update(p.Name, func() { m.instances = slices.Insert(m.instances, 0, i) })
	select {
	case m.registered <- i:
		return nil
	case <-ctx.Done():
		m.Deregister(ctx, p)
		return ctx.Err()
	}
}

// Deregister implements plugin.Handler. Closing the connection ends the instance's goroutines.
func (m *Manager) Deregister(_ context.Context, p plugin.Info) {
	m.update(p.Name, func() {
		if at := slices.IndexFunc(m.instances, func(i *instance) bool { return i.Socket == p.Socket }); at >= 0 {
			m.instances[at].conn.Close()
			m.instances = slices.Delete(m.instances, at, at+1)
		}
	})
}

// stayConnected detects a driver that crashed and left its sockets, and the return of such a driver.
func (m *Manager) stayConnected(ctx context.Context, i *instance) {
	defer i.conn.Close()
	for state := i.conn.GetState(); state != connectivity.Shutdown; state = i.conn.GetState() {
		m.update(i.Name, func() { i.connected = state == connectivity.Ready })
		switch state {
		case connectivity.Idle:
			i.conn.Connect()
		case connectivity.Ready:
			m.cfg.Workers.ResyncStatuses()
		}
		if !i.conn.WaitForStateChange(ctx, state) {
			return
		}
	}
}

// update applies a change to a driver's instances, and starts or stops the driver's grace period.
func (m *Manager) update(driver string, change func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	change()
	if slices.ContainsFunc(m.instances, func(i *instance) bool { return i.Name == driver && i.connected }) {
		delete(m.gone, driver)
	} else if _, ok := m.gone[driver]; !ok {
		m.gone[driver] = time.Now().Add(m.cfg.Grace)
		wait.Notify(m.goneChanged)
	}
}

// driver returns the newest connected instance of a driver, or else its newest instance.
func (m *Manager) driver(name string) (*instance, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	var best *instance
	for _, i := range m.instances {
		if i.Name == name && (best == nil || (i.connected && !best.connected)) {
			best = i
		}
	}
	if best == nil {
		return nil, fmt.Errorf("DRA driver %s is not registered", name)
	}
	return best, nil
}
