package replica

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/localvolume"
)

// reportTimeout bounds the updates of a group's PVCs.
const reportTimeout = 10 * time.Second

// idleReportInterval is how often the PVC of an optional standby gets a new time while nothing changes. Each report is a
// synced write on every server. The interval leaves time for a missed report before the copy counts as stale.
const idleReportInterval = 3 * time.Minute

// hasCopy reports whether the disk still has the complete copy that a record describes. Another directory, as on a
// disk that was mounted again, is of an unknown age, and may be incomplete.
func hasCopy(disk Disk, handle string, r Record) (bool, error) {
	if !r.complete() {
		return false, nil
	}
	dir, err := disk.Inspect(Volume{Handle: handle}, Copy)
	if err != nil {
		return false, err
	}
	emptied := dir.Empty && r.Copy.Filled
	return dir.Exists && !emptied && !dir.replaces(r.Copy.Directory), nil
}

// copyReporter publishes the state of this node's copies in the standby condition of their PVCs.
type copyReporter struct {
	host    string
	api     API
	disk    Disk
	records *records
	states  *volumeStates
	logger  *slog.Logger
}

// inspectCopy corrects the report of a copy that the disk has lost, or has replaced with an older one.
func (p *copyReporter) inspectCopy(ctx context.Context, handle string, r Record) {
	has, err := hasCopy(p.disk, handle, r)
	state := p.states.get(r.UID)
	switch {
	case err != nil && !errors.Is(err, ErrDiskFailed):
		return
	case has && (state.conditionChecked || !state.current.IsZero()):
		return
	case !has && state.noCopyReason == noCopyReason(err, true):
		return
	}
	ctx, cancel := context.WithTimeout(ctx, inspectTimeout)
	defer cancel()
	pv, readErr := p.api.Volume(ctx, r.Name)
	if readErr != nil || string(pv.UID) != r.UID {
		return
	}
	if p.records.get(handle).Copy != r.Copy {
		return // A generation that was committed meanwhile may have emptied the copy.
	}
	if has {
		p.compareReport(ctx, decodeVolume(pv), r.Copy)
	} else {
		p.reportNoCopy(ctx, decodeVolume(pv), noCopyReason(err, true))
	}
}

// compareReport is for a copy that this process has not reported yet. If the agent was started with another disk,
// the PVC may have the time of a copy that is no longer there.
func (p *copyReporter) compareReport(ctx context.Context, v localVolume, own CopyRecord) {
	if p.isReporter(v) && own.Epoch == v.Epoch {
		claim, err := p.api.Claim(ctx, v.pv.Spec.ClaimRef)
		if err != nil {
			return
		}
		c := localvolume.StandbyCondition(claim)
		ofOtherCopy := c.Status == corev1.ConditionTrue && c.LastTransitionTime.Unix() != time.Unix(0, own.Since).Unix()
		if ofOtherCopy && p.states.get(v.uid()).current.IsZero() {
			published := p.publish(ctx, v, time.Unix(0, own.Time))
			if !published {
				return
			}
		}
	}
	p.states.update(v.uid(), func(state *volumeState) { state.conditionChecked = true })
}

// noCopyReason returns the reason for a missing copy. err is the result of inspecting its directory.
func noCopyReason(err error, hadCopy bool) string {
	switch {
	case errors.Is(err, ErrDiskFailed):
		return localvolume.ReasonDiskFailed
	case hadCopy:
		return localvolume.ReasonCopyLost
	}
	return localvolume.ReasonNoCopy
}

// reportIfNoCopy reports whether this node has a complete copy, and publishes why if it has none.
func (p *copyReporter) reportIfNoCopy(ctx context.Context, v localVolume, hadCopy bool) bool {
	if has, _ := hasCopy(p.disk, v.Handle, p.records.get(v.Handle)); has {
		return true
	}
	_, err := p.disk.Inspect(v.Volume, Copy)
	repaired := p.states.get(v.uid()).noCopyReason == localvolume.ReasonDiskFailed
	p.reportNoCopy(ctx, v, noCopyReason(err, hadCopy || repaired || p.records.loadErr != nil))
	return false
}

// reportNoCopy publishes that this node has no complete copy. Another attempt does not hide the failure of the last one.
func (p *copyReporter) reportNoCopy(ctx context.Context, v localVolume, reason string) {
	was := p.states.get(v.uid()).noCopyReason
	hidesFailure := was != "" && reason == localvolume.ReasonNoCopy
	if was == reason || hidesFailure {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()
	text := "has no complete copy of the volume"
	switch reason {
	case localvolume.ReasonCopyLost:
		text = "no longer has a complete copy of the volume"
	case localvolume.ReasonDiskFull:
		text = "has " + localvolume.CopyDiskFull
	case localvolume.ReasonDiskFailed:
		text = "has a failed disk"
	}
	published := p.setCondition(ctx, v, corev1.PersistentVolumeClaimCondition{
		Status:  corev1.ConditionFalse,
		Reason:  reason,
		Message: fmt.Sprintf("Node %s %s", p.host, text),
	})
	if published {
		p.states.update(v.uid(), func(state *volumeState) { state.noCopyReason = reason })
	}
}

// report publishes that the copies equalled the volumes at a time. isIdle is true if they have not changed since the last report.
func (p *copyReporter) report(ctx context.Context, group []localVolume, at time.Time, isIdle bool) {
	ctx, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()
	for _, v := range group {
		var isRecent bool
		p.states.update(v.uid(), func(state *volumeState) {
			// All volumes report in the same minute, and so share a Raft log entry.
			isRecent = state.noCopyReason == "" && state.published.Truncate(idleReportInterval).Equal(at.Truncate(idleReportInterval))
			state.current = at
			state.transferError = nil
			state.noCopyReason = ""
		})
		if isIdle && isRecent && v.Optional {
			continue
		}
		if p.publish(ctx, v, at) {
			p.states.update(v.uid(), func(state *volumeState) { state.published = at })
		}
	}
}

// publish writes the time of a copy. The time of the transition identifies the copy.
func (p *copyReporter) publish(ctx context.Context, v localVolume, at time.Time) bool {
	since := time.Unix(0, p.records.get(v.Handle).Copy.Since)
	reason := "Replicated"
	if p.states.get(v.uid()).yields {
		reason = localvolume.ReasonYielding
	}
	return p.setCondition(ctx, v, corev1.PersistentVolumeClaimCondition{
		Status:             corev1.ConditionTrue,
		Reason:             reason,
		Message:            fmt.Sprintf("Node %s has a copy of the volume as of the last probe time", p.host),
		LastProbeTime:      metav1.NewTime(at),
		LastTransitionTime: metav1.NewTime(since),
	})
}

// isReporter reports whether this node writes the ConditionStandby of a volume's PVC.
func (p *copyReporter) isReporter(v localVolume) bool {
	return v.Standby == p.host && v.pv.Spec.ClaimRef != nil && v.pv.Status.Phase != corev1.VolumeReleased
}

// setCondition writes the PVC's ConditionStandby if this node is the standby, and reports whether nothing is left to do.
func (p *copyReporter) setCondition(ctx context.Context, v localVolume, condition corev1.PersistentVolumeClaimCondition) bool {
	if !p.isReporter(v) {
		return true
	}
	condition.Type = localvolume.ConditionStandby
	err := p.api.SetCondition(ctx, v.pv.Spec.ClaimRef, condition)
	if err != nil && !errors.Is(ctx.Err(), context.Canceled) {
		p.logger.Warn("updating the standby condition of a PVC failed", "volume", v.pv.Name, "error", err)
	}
	return err == nil
}
