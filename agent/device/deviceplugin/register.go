package deviceplugin

import (
	"context"
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"time"

	"google.golang.org/grpc"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	pluginapi "k8s.io/kubelet/pkg/apis/deviceplugin/v1beta1"

	"github.com/musterhq/muster/agent/node"
	"github.com/musterhq/muster/agent/plugin"
	"github.com/musterhq/muster/internal/transport/serve"
)

const (
	// connectTimeout bounds the wait for a registering plugin to serve its API.
	connectTimeout = 10 * time.Second
	// maxMessageBytes is larger than gRPC's default, because some plugins list a device for each MiB of GPU memory.
	maxMessageBytes = 64 << 20
)

// endpoint is a connection to a plugin.
type endpoint struct {
	pluginapi.DevicePluginClient
	conn     *grpc.ClientConn
	resource corev1.ResourceName
	socket   string
	options  *pluginapi.DevicePluginOptions

	// Manager.mu guards what follows. devices is nil until the plugin has listed them.
	cancel  context.CancelFunc
	devices map[string]Device
	healthy sets.Set[string]
}

// Serve accepts registrations on kubelet.sock until ctx ends.
func (m *Manager) Serve(ctx context.Context, listener net.Listener) error {
	server := grpc.NewServer()
	pluginapi.RegisterRegistrationServer(server, registration{m: m, dir: filepath.Dir(listener.Addr().String())})
	return serve.GRPC(ctx, m.cfg.Logger, listener, server)
}

type registration struct {
	pluginapi.UnimplementedRegistrationServer
	m   *Manager
	dir string
}

// Register implements pluginapi.RegistrationServer.
func (r registration) Register(ctx context.Context, request *pluginapi.RegisterRequest) (*pluginapi.Empty, error) {
	name, socket := request.GetResourceName(), filepath.Join(r.dir, request.GetEndpoint())
	err := fmt.Errorf("the endpoint %q is not a socket in %s", request.GetEndpoint(), r.dir)
	if filepath.IsLocal(filepath.Join(".", request.GetEndpoint())) {
		err = r.m.Register(ctx, plugin.Info{Name: name, Endpoint: socket, Versions: []string{request.GetVersion()}})
	}
	if err != nil {
		r.m.cfg.Logger.Warn("device plugin registration failed", "resource", name, "error", err)
		return nil, err
	}
	r.m.cfg.Logger.Info("device plugin registered", "resource", name)
	return &pluginapi.Empty{}, nil
}

// Register implements plugin.Handler.
func (m *Manager) Register(ctx context.Context, p plugin.Info) error {
	if !slices.Contains(p.Versions, pluginapi.Version) {
		return fmt.Errorf("the plugin supports the API versions %q, and the node only %s", p.Versions, pluginapi.Version)
	}
	if !node.Extended(corev1.ResourceName(p.Name)) {
		return fmt.Errorf("the resource name %q is invalid: use a name such as example.com/gpu, outside kubernetes.io", p.Name)
	}
	conn, err := plugin.Dial(p.Endpoint, grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(maxMessageBytes)))
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	e := &endpoint{DevicePluginClient: pluginapi.NewDevicePluginClient(conn), conn: conn, resource: corev1.ResourceName(p.Name), socket: p.Endpoint}
	if e.options, err = e.GetDevicePluginOptions(ctx, &pluginapi.Empty{}, grpc.WaitForReady(true)); err == nil {
		select {
		case m.registered <- e:
			return nil
		case <-ctx.Done():
			err = ctx.Err()
		}
	}
	conn.Close()
	return fmt.Errorf("get the device plugin's options from %s: %w", p.Endpoint, err)
}

// Deregister implements plugin.Handler.
func (m *Manager) Deregister(_ context.Context, p plugin.Info) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.disconnect(corev1.ResourceName(p.Name), p.Endpoint)
}

// disconnect ends the watches of a socket. The lock is held.
func (m *Manager) disconnect(name corev1.ResourceName, socket string) {
	for _, e := range m.endpoints {
		if e.resource == name && e.socket == socket {
			e.cancel()
		}
	}
}

// add replaces the endpoint with the same socket, and returns the context of the new endpoint's watch.
func (m *Manager) add(ctx context.Context, e *endpoint) context.Context {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.disconnect(e.resource, e.socket)
	ctx, e.cancel = context.WithCancel(ctx)
	m.endpoints = append(m.endpoints, e)
	return ctx
}

func (m *Manager) remove(e *endpoint) {
	m.update(e.resource, func() {
		e.cancel()
		m.endpoints = slices.DeleteFunc(m.endpoints, func(other *endpoint) bool { return other == e })
	})
}

// watch follows a plugin's devices until the stream ends. The plugin then has to register again.
func (m *Manager) watch(ctx context.Context, e *endpoint) {
	defer e.conn.Close()
	stream, err := e.ListAndWatch(ctx, &pluginapi.Empty{})
	for err == nil {
		var list *pluginapi.ListAndWatchResponse
		if list, err = stream.Recv(); err == nil {
			devices, healthy := parseDevices(list.GetDevices())
			m.update(e.resource, func() { e.devices, e.healthy = devices, healthy })
		}
	}
	if ctx.Err() == nil {
		m.cfg.Logger.Warn("watching a device plugin failed; the plugin must register again", "resource", e.resource, "error", err)
	}
}

func parseDevices(list []*pluginapi.Device) (devices map[string]Device, healthy sets.Set[string]) {
	devices, healthy = make(map[string]Device, len(list)), sets.New[string]()
	for _, listed := range list {
		d := Device{ID: listed.GetID()}
		for _, numa := range listed.GetTopology().GetNodes() {
			d.NUMANodes = append(d.NUMANodes, numa.GetID())
		}
		devices[d.ID] = d
		if listed.GetHealth() == pluginapi.Healthy {
			healthy.Insert(d.ID)
		}
	}
	return devices, healthy
}
