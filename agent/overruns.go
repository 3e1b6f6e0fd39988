package agent

import (
	"context"
	"slices"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/pod"
	"github.com/musterhq/muster/agent/volume/persistent"
	"github.com/musterhq/muster/agent/volume/space"
	"github.com/musterhq/muster/internal/model/poddata"
)

// overrunGrace is the grace period of a pod whose volume fills the disk.
const overrunGrace = time.Second

// stopOverruns evicts the pods of a local volume or a host path that fills the disk, until ctx ends.
func (a *Agent) stopOverruns(ctx context.Context, manager *pod.Manager, volumes *persistent.Volumes) error {
	hostPaths := func() (paths []string) {
		for _, p := range manager.Evictable() {
			paths = append(paths, poddata.HostDataOf(p)...)
		}
		slices.Sort(paths)
		return slices.Compact(paths)
	}
	writes := func(p *corev1.Pod, overrun space.Overrun) bool {
		if overrun.Handle == "" {
			return slices.Contains(poddata.HostDataOf(p), overrun.Dir)
		}
		return slices.Contains(volumes.Users(overrun.Handle), string(p.UID))
	}
	return a.snapshots.Space().StopOverruns(ctx, hostPaths, func(ctx context.Context, overrun space.Overrun) {
		var evicting sync.WaitGroup
		defer evicting.Wait()
		for _, p := range manager.Evictable() {
			if !writes(p, overrun) {
				continue
			}
			name := p.Namespace + "/" + p.Name
			a.cfg.Logger.Warn("evicting a pod whose volume fills the disk", "pod", name, "reason", overrun.String())
			evicting.Go(func() {
				_ = manager.Evict(ctx, string(p.UID), pod.Eviction{Message: overrun.String(), Grace: overrunGrace}) // It fails only if ctx ends.
			})
			a.localNode.recordEvent(corev1.EventTypeWarning, "VolumeFillsDisk", "Pod "+name+" is evicted. "+overrun.String())
		}
	})
}
