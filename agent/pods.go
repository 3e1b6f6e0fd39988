package agent

import (
	"context"
	"errors"
	"net/netip"
	"path/filepath"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/image"
	"github.com/musterhq/muster/agent/node"
	"github.com/musterhq/muster/agent/plugin"
	"github.com/musterhq/muster/agent/pod"
	"github.com/musterhq/muster/agent/pressure"
	"github.com/musterhq/muster/agent/probe"
	"github.com/musterhq/muster/agent/runtime/cgroupstats"
	"github.com/musterhq/muster/agent/sleep"
	"github.com/musterhq/muster/sdk"
)

// seccompDir is kubelet's: operators and manifests put their profiles there.
const seccompDir = "/var/lib/kubelet/seccomp"

// runPods runs the pod manager, the volume provisioner, plugins, image garbage collection and eviction.
func (a *Agent) runPods(ctx context.Context, net pod.Network, registrar *node.Registrar) error {
	if limit := registrar.PodMemory(); limit > 0 {
		a.monitor.LimitPods(limit, func() (int64, error) {
			used, err := cgroupstats.Usage(a.cfg.CgroupParent)
			return used.WorkingSet, err
		})
	}
	// Containers need the Services for their environment variables.
	if err := a.services.WaitSynced(ctx); err != nil {
		return err
	}
	plugins := plugin.Handlers{}
	volumes, err := a.newVolumes(plugins)
	if err != nil {
		return err
	}
	a.volumes.Store(volumes) // The gate and the fences need the volumes' users before any pod starts.
	config, err := a.newPodConfig(net, registrar)
	if err != nil {
		return err
	}
	devices, err := a.newDevices()
	if err != nil {
		return err
	}
	config.Volumes, config.Devices = volumes, devices.providers()
	a.podConfig.Store(&config)
	manager := pod.New(config)
	a.manager.Store(manager)
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { return manager.Run(ctx) })
	group.Go(func() error { return a.runVolumes(ctx, volumes) })
	a.startDevices(ctx, group, devices, manager, plugins)
	group.Go(func() error { return a.watchPlugins(ctx, plugins) })
	images := image.NewCollector(a.cfg.Runtime, volumes.Images, config.Pulled, a.localNode.recordEvent, a.cfg.Logger.With("component", "images"))
	images.Archives = config.Archives
	images.Threshold = a.evictionReserve
	group.Go(func() error { return images.Run(ctx) })
	group.Go(func() error { return config.Archives.Run(ctx) })
	group.Go(func() error { return a.runEvictor(ctx, manager, images, registrar) })
	group.Go(func() error { return a.stopOverruns(ctx, manager, volumes) })
	group.Go(func() error { return a.watchPods(ctx, manager) })
	return group.Wait()
}

// newPodConfig prepares the pods' directories, and returns the pod manager's configuration without volumes and devices.
func (a *Agent) newPodConfig(net pod.Network, registrar *node.Registrar) (pod.Config, error) {
	pulled, err := image.OpenRecords(filepath.Join(a.cfg.DataDir, "pulled-images"))
	if err != nil {
		return pod.Config{}, err
	}
	if err := a.logs().Adopt(); err != nil {
		a.cfg.Logger.Warn("migrating the pod logs of an older version failed; log collectors will not find them", "error", err)
	}
	exposed := kubeletPods(a.cfg.DataDir, a.cfg.KubeletDir)
	if err := exposed.Create(); err != nil {
		a.cfg.Logger.Warn("preparing kubelet's directory failed; CSI drivers, device plugins and backup tools will not work", "path", a.cfg.KubeletDir, "error", err)
	}
	return pod.Config{
		NodeName: a.cfg.NodeName, NodeIPs: a.network.NodeIPs,
		Dir: filepath.Join(a.cfg.DataDir, "pods"), Logs: a.logs(), BindDir: filepath.Join(a.cfg.DataDir, "binds"), CgroupParent: a.cfg.CgroupParent,
		ClusterDomain: a.cfg.ClusterDomain, ClusterDNS: []netip.Addr{a.cfg.ClusterDNS},
		Allocatable: registrar.Allocatable(), Capacity: registrar.Capacity(), Node: a.localNode.get, BackedUp: a.localNode.backedUp(),
		SELinux: node.SELinux(), AppArmor: node.AppArmor(), UnsafeSysctls: a.cfg.UnsafeSysctls, SeccompDir: seccompDir, NodeReady: a.localNode.ready,
		AssignedPods: a.pods.List, RejectReason: a.monitor.RejectReason,
		RuntimeName: a.cfg.RuntimeName, Runtime: a.cfg.Runtime, Pulled: pulled, Network: net, Call: a.cfg.Call, NewTrap: a.traps(),
		AwaitResume: a.snapshots.AwaitResume, KubeletPods: exposed, Images: &image.Builtin{Importer: a.cfg.Runtime, Archive: a.cfg.OwnImage},
		API: pod.NewAPI(a.client), Services: a.services, Events: a.recorder, Probes: probe.NewMetrics(a.probes), Metrics: pod.NewMetrics(a.cfg.Metrics),
		Logger: a.cfg.Logger.With("component", "pod"), Credentials: a.credentialProviders(), Archives: a.imageDirectory(pulled),
		Listens: sleep.Listens, Trash: a.imageVolumeTrash(), NoSeccompDefault: a.cfg.NoSeccompDefault,
	}, nil
}

func (a *Agent) runEvictor(ctx context.Context, manager *pod.Manager, images *image.Collector, registrar *node.Registrar) error {
	evictor := pressure.Evictor{Monitor: a.monitor, Pods: manager, Images: images, Notify: a.localNode.recordEvent, Logger: a.cfg.Logger.With("component", "eviction")}
	evictor.CheckWrites, evictor.EmptyTrash = registrar.CheckWrites, a.trash.GiveWay
	evictor.Histories = append(evictor.Histories, a.snapshots, a.archive) // Copies of volumes can be recreated, and logs are larger than metrics.
	if a.history != nil {
		evictor.Histories = append(evictor.Histories, a.history)
	}
	return evictor.Run(ctx)
}

// watchPods passes the node's pods to the manager until ctx ends.
func (a *Agent) watchPods(ctx context.Context, manager *pod.Manager) error {
	if err := a.pods.WaitSynced(ctx); err != nil {
		return err
	}
	defer a.pods.OnChange(func(old, new *corev1.Pod) {
		if new == nil {
			manager.Remove(string(old.UID))
			return
		}
		manager.Set(new)
	})()
	manager.Synced()
	defer a.nodes.OnChange(func(old, new *corev1.Node) {
		if new != nil && new.Name == a.cfg.NodeName && node.IsReady(new) && (old == nil || !node.IsReady(old)) {
			manager.ResyncStatuses()
		}
	})()
	<-ctx.Done()
	return nil
}

// Halt stops the pods for a graceful node shutdown, lowest priority first. Call it after Run has returned.
func (a *Agent) Halt(ctx context.Context, periods []pod.ShutdownPeriod) error {
	config := a.podConfig.Load()
	if config == nil {
		return nil // No pod has run.
	}
	err := pod.Halt(ctx, *config, a.pods.List(), periods)
	if volumes := a.volumes.Load(); volumes != nil {
		// Run has closed the agent's client.
		volumes.ReportHalted(ctx, func() (*sdk.Client, error) { return sdk.Dial(a.cfg.clientConfig()) })
	}
	return err
}

// RenewTokens replaces the pods' service account tokens with tokens signed by keyID. It returns an error
// until every pod has one.
func (a *Agent) RenewTokens(keyID string) error {
	manager := a.manager.Load()
	if manager == nil {
		return errors.New("the agent has not started its pods yet")
	}
	return manager.RenewTokens(keyID)
}
