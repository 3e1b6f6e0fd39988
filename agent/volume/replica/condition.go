package replica

import (
	"context"
	"errors"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/localvolume"
)

// reportTimeout bounds the updates of a group's PVCs.
const reportTimeout = 10 * time.Second

// hasCopy reports whether the disk still has the complete copy that a record describes.
func (n *Node) hasCopy(handle string, r Record) (bool, error) {
	if !r.complete() {
		return false, nil
	}
	dir, err := n.cfg.Disk.Inspect(Volume{Handle: handle}, Copy)
	return err == nil && dir.Exists && !(dir.Empty && r.Copy.Filled), err
}

// inspectCopy withdraws the report of a copy that the disk has lost.
func (n *Node) inspectCopy(ctx context.Context, handle string, r Record) {
	has, err := n.hasCopy(handle, r)
	if has || err != nil && !errors.Is(err, ErrDiskFailed) || n.noted(r.UID).withdrawn {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, inspectTimeout)
	defer cancel()
	// A generation that was committed meanwhile may have emptied the copy.
	if pv, err := n.cfg.API.Volume(ctx, r.Name); err == nil && string(pv.UID) == r.UID && n.records.get(handle).Copy == r.Copy {
		n.withdraw(ctx, placedOf(pv))
	}
}

// withdraw publishes that this node has no complete copy.
func (n *Node) withdraw(ctx context.Context, v placed) {
	if n.noted(v.uid()).withdrawn {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()
	done := n.setCondition(ctx, v, corev1.PersistentVolumeClaimCondition{
		Status: corev1.ConditionFalse, Reason: "NoCopy", Message: fmt.Sprintf("Node %s has no complete copy of the volume", n.cfg.Host),
	})
	n.note(v.uid(), func(seen *note) { seen.withdrawn = done })
}

// report publishes that the copies equalled the volumes at a time.
func (n *Node) report(ctx context.Context, group []placed, at time.Time) {
	ctx, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()
	for _, v := range group {
		n.note(v.uid(), func(seen *note) { seen.current, seen.failure, seen.withdrawn = at, "", false })
		n.setCondition(ctx, v, corev1.PersistentVolumeClaimCondition{
			Status: corev1.ConditionTrue, Reason: "Replicated",
			Message:       fmt.Sprintf("Node %s has a copy of the volume as of the last probe time", n.cfg.Host),
			LastProbeTime: metav1.NewTime(at), LastTransitionTime: metav1.NewTime(time.Unix(0, n.records.get(v.Handle).Copy.Since)),
		})
	}
}

// setCondition writes the PVC's ConditionStandby if this node is the standby, and reports whether nothing is left to do.
func (n *Node) setCondition(ctx context.Context, v placed, condition corev1.PersistentVolumeClaimCondition) bool {
	if v.Standby != n.cfg.Host || v.pv.Spec.ClaimRef == nil || v.pv.Status.Phase == corev1.VolumeReleased {
		return true
	}
	condition.Type = localvolume.ConditionStandby
	err := n.cfg.API.SetCondition(ctx, v.pv.Spec.ClaimRef, condition)
	if err != nil && !errors.Is(ctx.Err(), context.Canceled) {
		n.cfg.Logger.Warn("updating the standby condition of a PVC failed", "volume", v.pv.Name, "error", err)
	}
	return err == nil
}
