package agent

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	registration "k8s.io/kubelet/pkg/apis/pluginregistration/v1"

	"github.com/musterhq/muster/agent/plugin"
	"github.com/musterhq/muster/agent/pressure"
	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/agent/volume/csi"
	"github.com/musterhq/muster/agent/volume/directory"
	"github.com/musterhq/muster/agent/volume/kubeletdir"
	"github.com/musterhq/muster/agent/volume/persistent"
	"github.com/musterhq/muster/agent/volume/provisioner"
	"github.com/musterhq/muster/agent/volume/replica/disk"
	"github.com/musterhq/muster/agent/volume/snapshot"
	"github.com/musterhq/muster/agent/volume/trash"
	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/internal/security/access"
	"github.com/musterhq/muster/sdk/informer"
)

// volumesRetry is the delay before a rejected watch is retried.
const volumesRetry = 30 * time.Second

// localVolumes are the volumes that are directories below the data directory.
func localVolumes(dataDir string) directory.Driver {
	return directory.New(filepath.Join(dataDir, "volumes"))
}

// VolumesDir returns the directory of the local persistent volumes of the node with this DataDir.
func VolumesDir(dataDir string) string { return localVolumes(dataDir).Dir }

// VolumesWithData lists the local persistent volumes of the node with this DataDir that are not empty, and the
// snapshots, copies and deleted volumes there.
func VolumesWithData(dataDir string) ([]string, error) {
	local := localVolumes(dataDir)
	all, err := local.WithData()
	for _, kind := range []string{snapshot.Dir, disk.CopiesDir, disk.AsideDir} {
		kept, keptErr := directory.Driver{Dir: local.Path(kind)}.WithData()
		for _, name := range kept {
			all = append(all, filepath.Join(kind, name))
		}
		err = errors.Join(err, keptErr)
	}
	deleted, _ := filepath.Glob(filepath.Join(local.Path(trash.Dir), "*", trash.DataDir)) // The pattern is valid.
	for _, data := range deleted {
		all = append(all, filepath.Join(trash.Dir, filepath.Base(filepath.Dir(data))))
	}
	return all, err
}

// DiscardCaptures resumes the pods that the stopped agent with this DataDir has left paused, and deletes its
// temporary copies of volumes.
func DiscardCaptures(dataDir string) error {
	local := localVolumes(dataDir)
	return errors.Join(snapshot.Recover(local), local.Clean(), local.RemoveInterrupted(), local.FinishDeletions())
}

func kubeletPods(dataDir, kubeletDir string) kubeletdir.Pods {
	if kubeletDir == "" {
		return kubeletdir.Pods{}
	}
	return kubeletdir.Pods{Dir: filepath.Join(kubeletDir, "pods"), Owner: dataDir}
}

// UnexposeVolumes removes what the agent with this DataDir and its CSI drivers have mounted and created in
// its KubeletDir. The data of the volumes stays.
func UnexposeVolumes(dataDir, kubeletDir string) error {
	if err := csi.UnmountAll(csiDir(dataDir), kubeletDir); err != nil {
		return err
	}
	return kubeletPods(dataDir, kubeletDir).RemoveAll()
}

func csiDir(dataDir string) string { return filepath.Join(dataDir, "csi") }

// evictionReserve returns how much of a disk must stay free so that no pod is evicted.
func (a *Agent) evictionReserve(ctx context.Context, disk runtime.Disk) int64 {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second) // containerd may hang.
	defer cancel()
	var reserve int64
	if node, err := runtime.DiskOf(a.cfg.DataDir); err != nil || node.ID == disk.ID {
		reserve = a.monitor.Reserve(pressure.NodeDisk, disk.Capacity)
	}
	if images, err := a.cfg.Runtime.ImageDisk(ctx); err != nil || images.ID == disk.ID {
		reserve = max(reserve, a.monitor.Reserve(pressure.ImageDisk, disk.Capacity))
	}
	return reserve
}

func (a *Agent) newVolumes(plugins plugin.Handlers) (*persistent.Volumes, error) {
	local := localVolumes(a.cfg.DataDir)
	external, err := csi.New(csi.Config{
		NodeName: a.cfg.NodeName, Dir: csiDir(a.cfg.DataDir), Pods: kubeletPods(a.cfg.DataDir, a.cfg.KubeletDir),
		Client: a.client, Nodes: a.nodes, Events: a.recorder, Logger: a.cfg.Logger.With("component", "csi"),
		Wake: func(podUID string) { a.manager.Load().Resync(podUID) },
	})
	if err != nil {
		return nil, fmt.Errorf("load CSI volumes: %w", err)
	}
	plugins[registration.CSIPlugin] = external
	return persistent.New(persistent.Config{
		Dir: filepath.Join(a.cfg.DataDir, "mounts"), Local: local, Images: a.cfg.Runtime,
		CSI: external, Node: a.localNode.labels, BackedUp: a.localNode.backedUp(), Gate: a.transfers.Gate,
		API: persistent.NewAPI(a.client), Events: a.recorder, Logger: a.cfg.Logger.With("component", "volume"),
	})
}

// runVolumes mounts and provisions persistent volumes. It watches only this node's PersistentVolumes.
func (a *Agent) runVolumes(ctx context.Context, volumes *persistent.Volumes) error {
	own := informer.New[*corev1.PersistentVolume](a.client, informer.Options{
		FieldSelector: volumebinding.HostField + "=" + access.HostLabel(a.cfg.NodeName), Logger: a.cfg.Logger,
	})
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { return volumes.Run(ctx) })
	defer own.OnChange(a.wakeVolumeUsers)()
	group.Go(func() error { return a.watchVolumes(ctx, own) })
	group.Go(func() error {
		if err := own.WaitSynced(ctx); err != nil {
			return err
		}
		a.ownVolumes.Store(own)
		if a.cfg.PodsKeepRunning != nil {
			defer a.replicas.Disarm(context.WithoutCancel(ctx), a.cfg.PodsKeepRunning)
		}
		return a.runReplicas(ctx, own)
	})
	group.Go(func() error {
		return provisioner.New(provisioner.Config{
			Client: a.client, Local: localVolumes(a.cfg.DataDir), Volumes: own, InUse: volumes.InUse,
			Reserve: a.snapshots.Space().Withheld, Fill: a.fillVolume, Delete: a.trash.Delete,
			Node: a.localNode.cached, Events: a.recorder, Logger: a.cfg.Logger.With("component", "volume"),
		}).Run(ctx)
	})
	return group.Wait()
}

// watchVolumes repeats a watch that a server has rejected.
func (a *Agent) watchVolumes(ctx context.Context, own *informer.Informer[*corev1.PersistentVolume]) error {
	for {
		err := own.Run(ctx)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		a.cfg.Logger.Warn("watching PersistentVolumes failed; local volumes are not managed", "error", err)
		if !wait.Sleep(ctx, volumesRetry) {
			return ctx.Err()
		}
	}
}
