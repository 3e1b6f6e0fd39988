package replica

import (
	"cmp"
	"context"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
)

// examineStrays sets aside the directories that have returned with their disk after the volume got another primary.
// It takes and returns the handles that need no further look, because each look is an API call.
func (n *Node) examineStrays(ctx context.Context, own, examined map[string]bool) map[string]bool {
	handles, _ := n.cfg.Disk.List() // The inspection of each volume reports a disk that fails.
	next := map[string]bool{}
	for _, handle := range handles {
		if own[handle] {
			continue
		}
		done := examined[handle]
		if !done {
			done = n.examineStray(ctx, handle)
		}
		next[handle] = done
	}
	return next
}

func (n *Node) examineStray(ctx context.Context, handle string) (done bool) {
	ctx, cancel := context.WithTimeout(ctx, inspectTimeout)
	defer cancel()
	err := n.cfg.Mounts.Locked(ctx, handle, func(pods []string) error {
		r := n.records.get(handle)
		pv, err := n.cfg.API.Volume(ctx, cmp.Or(r.Name, handle))
		if err != nil {
			done = apierrors.IsNotFound(err) || apierrors.IsForbidden(err) // The provisioner reports an orphan.
			return err
		}
		v := decodeVolume(pv)
		if len(pods) > 0 || v.Handle != handle || !n.outdated(v, r) {
			return nil
		}
		err = n.setStrayAside(v)
		done = err == nil
		return err
	})
	if err != nil && !done {
		n.cfg.Logger.Debug("examining a directory without a volume failed", "volume", handle, "error", err)
	}
	return done
}

// outdated reports whether this node's Live directory is from before a promotion, although the node was retired.
func (n *Node) outdated(v localVolume, r Record) bool {
	if v.primary == n.cfg.Host || v.formerIndex(n.cfg.Host) >= 0 || v.awaitsData() {
		return false
	}
	lost := slices.Contains(v.Lost, n.cfg.Host)
	if !r.hasLive() {
		return lost
	}
	// After a restore of the cluster, the directory can be ahead of the PersistentVolume.
	earlier := r.UID == v.uid() && r.Live.Epoch < v.Epoch && !r.Live.Installing
	return earlier && (lost || v.Standby == n.cfg.Host)
}

func (n *Node) setStrayAside(v localVolume) error {
	if _, err := n.setAside(v, Live); err != nil {
		return err
	}
	if !n.records.get(v.Handle).hasLive() {
		return nil
	}
	n.leases.forget(v.Handle)
	hasCopy := n.records.get(v.Handle).complete()
	if !hasCopy && !slices.Contains(v.targets(), n.cfg.Host) {
		return n.forget(v)
	}
	return n.records.edit(v, func(r *Record) {
		r.Live = LiveRecord{}
		r.Fenced = false
	})
}
