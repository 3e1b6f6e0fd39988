package replica

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/process/wait"
	volumev1 "github.com/musterhq/muster/proto/muster/volume/v1"
)

// sweepInterval is how often a node looks for copies whose PersistentVolume was deleted.
const sweepInterval = 10 * time.Minute

// Retire implements ReplicaService.
func (n *Node) Retire(ctx context.Context, request *volumev1.RetireRequest) (*volumev1.RetireResponse, error) {
	v, err := n.read(ctx, request.GetVolume())
	if err != nil {
		return nil, err
	}
	response := &volumev1.RetireResponse{}
	err = n.cfg.Mounts.Locked(ctx, v.Handle, func(pods []string) error {
		if n.records.loadErr != nil {
			return n.records.loadErr
		}
		if n.records.get(v.Handle).UID != v.uid() {
			return nil
		}
		if len(pods) > 0 {
			return failedPrecondition("a pod on node %s still uses PersistentVolume %s", n.cfg.Host, v.pv.Name)
		}
		_, release, err := n.copies.acquire(ctx, true, v.Handle)
		if err != nil {
			return err
		}
		defer release()
		v, err = n.read(ctx, request.GetVolume())
		if err != nil {
			return err
		}
		response.KeptPath, err = n.retire(v, request.GetVolume().GetLineage())
		return err
	})
	return response, err
}

// retire keeps the data that the primary's lineage does not continue. After a restore of the cluster, such data
// can be newer than the primary's.
func (n *Node) retire(v localVolume, lineage string) (kept string, err error) {
	i := v.formerIndex(n.cfg.Host)
	if i < 0 || v.primary == n.cfg.Host {
		return "", failedPrecondition("node %s is not a former node of PersistentVolume %s", n.cfg.Host, v.pv.Name)
	}
	superseded := func(own string) bool { return !v.Former[i].Diverged && !v.awaitsData() && descends(lineage, own) }
	receives := slices.Contains(v.targets(), n.cfg.Host)
	// A directory that returns with a lost disk has the writes that the promotion left behind.
	liveSuperseded := superseded(n.records.get(v.Handle).Live.Lineage) && !slices.Contains(v.Lost, n.cfg.Host)
	kept, err = n.retireLive(v, liveSuperseded, receives)
	if err != nil || receives {
		return kept, err
	}
	copySuperseded := superseded(n.records.get(v.Handle).Copy.Lineage)
	keptCopy, err := n.discardCopy(v, !copySuperseded)
	if err != nil {
		return "", err
	}
	return cmp.Or(kept, keptCopy), n.forget(v)
}

// retireLive gives up the directory of a former primary.
func (n *Node) retireLive(v localVolume, superseded, receives bool) (kept string, err error) {
	r := n.records.get(v.Handle)
	if !r.hasLive() {
		return "", nil
	}
	if r.Live.Installing {
		if _, err := n.cfg.Disk.Move(v.Volume, Copy, Live); err != nil {
			return "", err
		}
	}
	has, err := n.cfg.Disk.Has(v.Volume, Live)
	if err != nil {
		return "", err
	}
	shared := slices.ContainsFunc(n.cfg.Volumes(), func(pv *corev1.PersistentVolume) bool {
		return pv.UID != v.pv.UID && decodeVolume(pv).Handle == v.Handle
	})
	switch {
	case !has || shared:
	case !superseded || r.Live.Epoch != v.Epoch-1: // A later promotion may have lost writes that are here.
		kept, err = n.setAside(v, Live)
	case receives && !r.complete():
		err = n.demote(v)
		// When the data was last current is unknown. The first generation from the new primary sets the time.
		r.Copy = CopyRecord{Lineage: r.Live.Lineage, Epoch: r.Live.Epoch, Since: time.Now().UnixNano(), Retain: retained(v)}
	default:
		_, err = n.cfg.Disk.Move(v.Volume, Live, Nowhere)
	}
	if err != nil {
		return "", err
	}
	n.leases.forget(v.Handle)
	err = n.records.edit(v, func(now *Record) {
		now.Live = LiveRecord{}
		now.Copy = r.Copy
		now.Fenced = false
	})
	return kept, err
}

// demote replaces an incomplete copy with the Live directory.
func (n *Node) demote(v localVolume) error {
	if _, err := n.cfg.Disk.Move(v.Volume, Copy, Nowhere); err != nil {
		return err
	}
	_, err := n.cfg.Disk.Move(v.Volume, Live, Copy)
	return err
}

func retained(v localVolume) bool {
	return v.pv.Spec.PersistentVolumeReclaimPolicy != corev1.PersistentVolumeReclaimDelete
}

func (n *Node) setAside(v localVolume, from Place) (string, error) {
	path, err := n.cfg.Disk.Move(v.Volume, from, Aside)
	if path != "" {
		n.cfg.Logger.Info("volume data set aside", "volume", v.pv.Name, "path", path)
		n.warn(v, "VolumeDataSetAside", "Node %s keeps data that the volume may lack in %s. Delete the directory when you no longer need it",
			n.cfg.Host, path)
	}
	return path, err
}

// discardCopy deletes the locked copy. With keep, a complete copy is set aside instead.
func (n *Node) discardCopy(v localVolume, keep bool) (kept string, err error) {
	if n.records.get(v.Handle).complete() {
		if keep {
			if err := n.finishCommit(v); err != nil {
				return "", err
			}
			kept, err = n.setAside(v, Copy)
			if err != nil {
				return "", err
			}
		}
		if err := n.records.edit(v, func(r *Record) { r.Copy = CopyRecord{} }); err != nil {
			return "", err
		}
	}
	_, err = n.cfg.Disk.Move(v.Volume, Copy, Nowhere)
	return kept, err
}

func (n *Node) forget(v localVolume) error {
	n.leases.forget(v.Handle)
	n.states.forget(v.uid())
	return n.records.update(func(all map[string]Record) error {
		delete(all, v.Handle)
		return nil
	})
}

// claimRecord fails if the volume's handle has the record of another PersistentVolume that still exists.
func (n *Node) claimRecord(ctx context.Context, v localVolume) error {
	r := n.records.get(v.Handle)
	if r.UID == "" || r.UID == v.uid() {
		return n.records.loadErr
	}
	if !n.isDeleted(ctx, v.Handle, r) {
		return failedPrecondition("PersistentVolumes %s and %s have the same volume handle; only one can be replicated", r.Name, v.pv.Name)
	}
	return n.remove(v.Handle, r, n.keepsCopy(r)) // A volume that returns from the trash has its former handle.
}

// isDeleted reports whether a record's PersistentVolume is known to be deleted, and no fenced pod uses its data.
func (n *Node) isDeleted(ctx context.Context, handle string, r Record) bool {
	if r.Fenced && len(n.cfg.Mounts.Users(handle)) > 0 {
		return false
	}
	pv, err := n.cfg.API.Volume(ctx, r.Name)
	if err != nil {
		return apierrors.IsNotFound(err)
	}
	return string(pv.UID) != r.UID
}

// remove discards the locked copy and the record of a deleted PersistentVolume. The Live directory is the
// provisioner's.
func (n *Node) remove(handle string, r Record, keep bool) error {
	pv := &corev1.PersistentVolume{Name: r.Name, UID: types.UID(r.UID)}
	v := localVolume{Handle: handle, pv: pv}
	if r.Live.Installing {
		if _, err := n.setAside(v, Copy); err != nil {
			return err
		}
	}
	if _, err := n.discardCopy(v, keep); err != nil {
		return err
	}
	return n.forget(v)
}

func (n *Node) runSweeps(ctx context.Context) error {
	for {
		if len(n.records.all()) == 0 {
			if err := n.resweep.wait(ctx, 0); err != nil {
				return err
			}
		}
		if !wait.Sleep(ctx, sweepInterval) {
			return ctx.Err()
		}
		own := map[string]bool{}
		for _, pv := range n.cfg.Volumes() {
			own[string(pv.UID)] = true
		}
		for handle, r := range n.records.all() {
			if own[r.UID] || time.Since(n.states.get(r.UID).current) < sweepInterval {
				continue
			}
			err := n.sweep(ctx, handle)
			if err != nil && !errors.Is(err, context.Canceled) {
				n.cfg.Logger.Warn("removing the copy of a deleted volume failed", "volume", r.Name, "error", err)
			}
		}
	}
}

func (n *Node) sweep(ctx context.Context, handle string) error {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	ctx, release, err := n.copies.acquire(ctx, false, handle)
	if err != nil {
		return nil //nolint:nilerr // A transfer is in progress.
	}
	defer release()
	r := n.records.get(handle)
	if r.UID == "" || !n.isDeleted(ctx, handle, r) {
		return nil
	}
	return n.remove(handle, r, n.keepsCopy(r))
}

// keepsCopy reports whether the copy of a deleted PersistentVolume is set aside.
func (n *Node) keepsCopy(r Record) bool { return r.Copy.Retain || n.mayPredateRestore(r) }

// mayPredateRestore reports whether a restore of the cluster may be why a copy's PersistentVolume is missing. The
// copy is then the only data of a volume whose primary was lost.
func (n *Node) mayPredateRestore(r Record) bool {
	if n.cfg.Node == nil {
		return false
	}
	node := n.cfg.Node()
	if node == nil {
		return true
	}
	since := localvolume.KnownSince(node)
	return time.Unix(0, r.Copy.Time).Before(since) && n.states.get(r.UID).current.Before(since)
}
