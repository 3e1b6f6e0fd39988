package agent

import (
	"context"
	"net"
	"path/filepath"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	registration "k8s.io/kubelet/pkg/apis/pluginregistration/v1"

	"github.com/musterhq/muster/agent/device"
	"github.com/musterhq/muster/agent/device/deviceplugin"
	"github.com/musterhq/muster/agent/device/dra"
	"github.com/musterhq/muster/agent/device/podresources"
	"github.com/musterhq/muster/agent/node"
	"github.com/musterhq/muster/agent/plugin"
	"github.com/musterhq/muster/agent/pod"
	"github.com/musterhq/muster/internal/process/wait"
)

// devices has the node's device providers. It is their device.Workers, once the pod manager is set.
type devices struct {
	*pod.Manager
	plugins *deviceplugin.Manager
	claims  *dra.Manager
	// changed signals a change of the Node or of the plugins' resources.
	changed chan struct{}
}

func (a *Agent) newDevices() (*devices, error) {
	d := &devices{changed: make(chan struct{}, 1)}
	dir, bootID, logger := filepath.Join(a.cfg.DataDir, "devices"), device.BootID(node.BootID(), "/run"), a.cfg.Logger.With("component", "devices")
	var err error
	d.plugins, err = deviceplugin.New(deviceplugin.Config{Dir: dir, BootID: bootID, Pods: a.pods.List, Workers: d, Changed: d.signal, Logger: logger})
	if err != nil {
		return nil, err
	}
	d.claims, err = dra.New(dra.Config{
		Dir: filepath.Join(dir, "claims"), BootID: bootID, NodeName: a.cfg.NodeName, Client: a.client, Workers: d, Logger: logger,
	})
	return d, err
}

func (d *devices) providers() []device.Provider { return []device.Provider{d.plugins, d.claims} }

func (d *devices) signal() { wait.Notify(d.changed) }

// startDevices adds the devices' goroutines to the group, and their plugin types to the handlers.
func (a *Agent) startDevices(ctx context.Context, group *errgroup.Group, d *devices, manager *pod.Manager, handlers plugin.Handlers) {
	d.Manager = manager
	logger := a.cfg.Logger.With("component", "devices")
	group.Go(func() error {
		defer a.nodes.OnChange(func(_, new *corev1.Node) {
			if new != nil && new.Name == a.cfg.NodeName {
				d.signal()
			}
		})()
		return node.ExtendedResources{Client: a.client, Node: a.localNode.cached, Plugins: d.plugins.Counts, Changed: d.changed, Logger: logger}.Run(ctx)
	})
	if a.cfg.KubeletDir == "" {
		return
	}
	handlers[registration.DRAPlugin] = d.claims
	group.Go(func() error { return d.claims.Run(ctx) })
	group.Go(func() error { return d.plugins.Run(ctx) })
	listen := func(dir string) (net.Listener, error) {
		return device.Listen(filepath.Join(a.cfg.KubeletDir, dir, "kubelet.sock"))
	}
	if listener, err := listen("device-plugins"); err != nil {
		logger.Warn("creating the device plugin socket failed; device plugins cannot register", "node", a.cfg.NodeName, "error", err)
	} else {
		handlers[registration.DevicePlugin] = d.plugins
		group.Go(func() error { return d.plugins.Serve(ctx, listener) })
	}
	if listener, err := listen("pod-resources"); err != nil {
		logger.Warn("creating the pod resources socket failed; monitoring agents will not find the pods' devices", "node", a.cfg.NodeName, "error", err)
	} else {
		server := podresources.Server{Pods: a.pods.List, Allocatable: d.plugins.Allocatable, Devices: d.plugins.Assigned, Claims: d.claims.Assigned, Logger: logger}
		group.Go(func() error { return server.Serve(ctx, listener) })
	}
}
