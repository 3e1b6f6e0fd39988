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
)

// overrunGrace is the grace period of a pod whose volume fills the disk.
const overrunGrace = time.Second

// stopOverruns evicts the pods of a local volume that fills the disk beyond its size, until ctx ends.
func (a *Agent) stopOverruns(ctx context.Context, manager *pod.Manager, volumes *persistent.Volumes) error {
	return a.snapshots.Space().StopOverruns(ctx, func(ctx context.Context, overrun space.Overrun) {
		users := volumes.Users(overrun.Handle)
		var evicting sync.WaitGroup
		defer evicting.Wait()
		for _, p := range manager.Evictable() {
			if !slices.Contains(users, string(p.UID)) {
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
