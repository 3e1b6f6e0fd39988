package replica

import (
	"context"
	"errors"
	"fmt"
	"strconv"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/volume/persistent"
	"github.com/musterhq/muster/internal/model/localvolume"
	volumev1 "github.com/musterhq/muster/proto/muster/volume/v1"
)

const errMissing = preconditionError("this node has neither the volume's directory nor a complete copy")

// Gate implements persistent.Gate. It admits a pod only to the data of the current epoch on the current
// primary, and only behind the volume's fence. pod is nil for an import or an export, which handle lost data themselves.
func (n *Node) Gate(ctx context.Context, pod *corev1.Pod, pv *corev1.PersistentVolume) error {
	v := decodeVolume(pv)
	if v.primary == "" {
		return nil
	}
	// A volume gets a record under its lock before it is first sent, so no move can have overtaken this mount.
	hasRecord := n.records.get(v.Handle) != Record{}
	if !hasRecord && pv.Annotations[localvolume.AnnotationPlacement] == "" {
		return nil
	}
	v, err := n.read(ctx, v.ref())
	if err != nil {
		return err
	}
	if v.Move != nil && v.Move.Stopping {
		return failedPrecondition("PersistentVolume %s is moving to node %s", pv.Name, v.Move.To)
	}
	if v.pv.Annotations[localvolume.AnnotationPromote] == strconv.FormatInt(v.Epoch, 10) {
		return failedPrecondition("the standby of PersistentVolume %s is being promoted", pv.Name)
	}
	if why := localvolume.DataLost(v.pv); why != "" && pod != nil {
		return lostError(v, why)
	}
	// If an administrator has given the directory a second PersistentVolume, the first one's record and fence apply.
	r := n.records.get(v.Handle)
	isSecondVolume := r.hasLive() && r.UID != v.uid() && v.Epoch <= 0
	if !isSecondVolume {
		err := n.activate(ctx, v, n.cfg.Mounts.Users(v.Handle))
		dataLost := errors.Is(err, errMissing) && provisioned(v) // The check below explains that to a pod.
		if err != nil && !dataLost {
			return err
		}
	}
	if pod == nil {
		return nil
	}
	if err := n.checkIntact(v); err != nil {
		return err
	}
	return n.leases.admit(ctx, v.Handle, string(pod.UID))
}

// provisioned reports whether the volume has ever had a directory that a pod could write to.
func provisioned(v localVolume) bool { return v.pv.Annotations[persistent.PathAnnotation] != "" }

// Activate implements ReplicaService.
func (n *Node) Activate(ctx context.Context, request *volumev1.ActivateRequest) (*volumev1.ActivateResponse, error) {
	if err := checkCount(request.GetVolumes()); err != nil {
		return nil, err
	}
	response := &volumev1.ActivateResponse{}
	for _, ref := range request.GetVolumes() {
		v, err := n.read(ctx, ref)
		if err != nil {
			return nil, err
		}
		if err := n.ensureActive(ctx, v); err != nil {
			return nil, err
		}
		// The former primary deletes its data after this response.
		if v.primary != n.cfg.Host {
			return nil, errMissing
		}
		lineages, err := n.verify([]localVolume{v})
		if err != nil {
			return nil, err
		}
		response.Lineages = append(response.Lineages, lineages...)
	}
	return response, nil
}

func (r Record) active(v localVolume) bool {
	return r.UID == v.uid() && r.hasLive() && r.Live.Epoch == v.Epoch && !r.Live.Installing
}

// promotable reports whether the copy is the data of a volume that has just got this node as its primary.
func (r Record) promotable(v localVolume) bool {
	liveIsNewer := r.hasLive() && r.Live.Epoch > r.Copy.Epoch
	return r.complete() && r.Copy.Epoch < v.Epoch && !liveIsNewer
}

// ensureActive activates a volume if necessary. v may be stale.
func (n *Node) ensureActive(ctx context.Context, v localVolume) error {
	if n.records.get(v.Handle).active(v) {
		return nil
	}
	return n.cfg.Mounts.Locked(ctx, v.Handle, func(pods []string) error {
		v, err := n.read(ctx, v.ref())
		if err != nil {
			return err
		}
		return n.activate(ctx, v, pods)
	})
}

// activate makes the Live directory the data of the volume's epoch. v was read under the volume's lock.
func (n *Node) activate(ctx context.Context, v localVolume, pods []string) error {
	if v.primary != n.cfg.Host {
		return failedPrecondition("PersistentVolume %s is on node %s", v.pv.Name, v.primary)
	}
	if n.records.get(v.Handle).active(v) {
		return nil
	}
	_, release, err := n.copies.acquire(ctx, true, v.Handle)
	if err != nil {
		return err
	}
	defer release()
	if err := n.claimRecord(ctx, v); err != nil {
		return err
	}
	defer n.Changed()
	defer n.resweep.notify()
	r := n.records.get(v.Handle)
	switch {
	case r.promotable(v):
		if len(pods) > 0 {
			return failedPrecondition("a pod from an earlier epoch still uses PersistentVolume %s on this node", v.pv.Name)
		}
		return n.promote(ctx, v)
	case r.hasLive() && r.Live.Epoch < v.Epoch:
		return failedPrecondition("this node has PersistentVolume %s as of epoch %d, but no complete copy for epoch %d", v.pv.Name, r.Live.Epoch, v.Epoch)
	case r.Live.Installing:
		return n.install(ctx, v)
	}
	return n.startLineage(ctx, v)
}

// promote replaces the Live directory with the copy.
func (n *Node) promote(ctx context.Context, v localVolume) error {
	if err := n.finishCommit(v); err != nil {
		return err
	}
	if !n.records.get(v.Handle).complete() {
		return failedPrecondition("the copy of PersistentVolume %s has disappeared from this node", v.pv.Name)
	}
	if _, err := n.setAside(v, Live); err != nil {
		return err
	}
	n.leases.forget(v.Handle)
	err := n.records.edit(v, func(r *Record) {
		r.Live = LiveRecord{Lineage: extendLineage(r.Copy.Lineage), Epoch: v.Epoch, Installing: true}
		r.Copy = CopyRecord{}
		r.Fenced = false
	})
	if err != nil {
		return err
	}
	return n.install(ctx, v)
}

func (n *Node) install(ctx context.Context, v localVolume) error {
	if _, err := n.cfg.Disk.Move(v.Volume, Copy, Live); err != nil {
		return err
	}
	err := n.records.edit(v, func(r *Record) {
		r.Live.Epoch = v.Epoch
		r.Live.Installing = false
	})
	if err != nil {
		return err
	}
	n.cfg.Logger.Info("volume activated", "volume", v.pv.Name, "epoch", v.Epoch)
	if n.cfg.Describe != nil {
		// The annotations are informative, and the first mount adds them if they are missing.
		_ = n.cfg.API.Annotate(ctx, v.pv, n.cfg.Describe(v.Handle))
	}
	return nil
}

// startLineage starts a lineage with the Live directory. That happens before a volume is first sent, and after a restore
// has replaced the data or lowered the epoch.
func (n *Node) startLineage(ctx context.Context, v localVolume) error {
	has, err := n.cfg.Disk.Has(v.Volume, Live)
	switch {
	case err != nil:
		return err
	case v.awaitsData():
		return failedPrecondition("PersistentVolume %s is waiting for its data", v.pv.Name)
	case !has && (provisioned(v) || v.Epoch > 0):
		return fmt.Errorf("PersistentVolume %s: %w", v.pv.Name, errMissing)
	case !has:
		if _, err := n.cfg.Disk.Move(v.Volume, Nowhere, Live); err != nil {
			return err
		}
	}
	why, err := n.loss(v)
	if why != "" || err != nil {
		return errors.Join(fmt.Errorf("PersistentVolume %s: %w", v.pv.Name, errMissing), err)
	}
	if err := n.disarmUnknownTerm(ctx, v); err != nil {
		return err
	}
	if _, err := n.discardCopy(v, true); err != nil {
		return err
	}
	return n.records.edit(v, func(r *Record) { r.Live = LiveRecord{Lineage: newLineage(), Epoch: v.Epoch} })
}

// finishCommit finishes an interrupted commit, and forgets a copy whose data is gone. The copy is locked.
func (n *Node) finishCommit(v localVolume) error {
	r := n.records.get(v.Handle)
	if !r.complete() {
		return nil
	}
	has, err := hasCopy(n.cfg.Disk, v.Handle, r)
	switch {
	case err != nil:
		return err
	case !has:
		return n.records.edit(v, func(r *Record) { r.Copy = CopyRecord{} })
	case r.Copy.Journaled:
		if err := n.cfg.Disk.Apply(v.Volume); err != nil {
			return fmt.Errorf("apply the journal of %s: %w", v.pv.Name, err)
		}
	}
	dir, err := n.cfg.Disk.Inspect(v.Volume, Copy)
	if err != nil {
		return err
	}
	// This also repeats a failed save, which may have committed a journal that is about to be replaced.
	return n.records.edit(v, func(r *Record) {
		r.Copy.Journaled = false
		r.Copy.Filled = !dir.Empty
		r.Copy.Directory = dir.ID
	})
}
