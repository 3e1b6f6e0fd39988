package replica

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/localvolume"
)

// offerSurplus tells the controller, through the PVCs, which optional copies this node would rather not keep. The copies
// stay complete and current. The controller removes a standby only after its primary has confirmed that it has the data.
// offerSurplus returns the handles that it could not offer, for example because their PersistentVolumes were deleted.
func (p *copyReporter) offerSurplus(ctx context.Context) (unoffered []string) {
	copies := maps.Clone(p.records.all())
	maps.DeleteFunc(copies, func(_ string, r Record) bool { return !r.complete() || !r.Copy.Optional })
	if len(copies) == 0 {
		return nil
	}
	var named []string
	for handle, r := range copies {
		if p.states.get(r.UID).yields {
			named = append(named, handle)
		}
	}
	more, isShort := p.disk.Surplus(ctx, named)
	for handle, r := range copies {
		state := p.states.get(r.UID)
		isSurplus := isShort && (state.yields || slices.Contains(more, handle))
		// Without space for its journal, the copy would stay at its present state forever.
		yields := isSurplus || errors.Is(state.transferError, ErrFull)
		if yields != state.yields && state.noCopyReason == "" {
			p.setYields(ctx, r, yields)
		}
		if isSurplus && !p.states.get(r.UID).yields {
			unoffered = append(unoffered, handle)
		}
	}
	return unoffered
}

// setYields changes the reason of a copy's condition. After a failure, the next inspection tries again.
func (p *copyReporter) setYields(ctx context.Context, r Record, yields bool) {
	ctx, cancel := context.WithTimeout(ctx, inspectTimeout)
	defer cancel()
	pv, err := p.api.Volume(ctx, r.Name)
	if err != nil || string(pv.UID) != r.UID {
		return
	}
	v := decodeVolume(pv)
	if v.Epoch != r.Copy.Epoch {
		p.setOutdatedYields(ctx, v, yields)
		return
	}
	at := time.Unix(0, r.Copy.Time)
	p.states.update(r.UID, func(state *volumeState) {
		state.yields = yields
		if state.current.After(at) {
			at = state.current
		}
	})
	if !p.publish(ctx, v, at) {
		p.states.update(r.UID, func(state *volumeState) { state.yields = !yields })
	}
}

// setOutdatedYields is setYields for a copy of another epoch, which cannot be promoted. A volume that is moved off a full
// node leaves such a copy there.
func (p *copyReporter) setOutdatedYields(ctx context.Context, v localVolume, yields bool) {
	condition := corev1.PersistentVolumeClaimCondition{
		Status:  corev1.ConditionFalse,
		Reason:  localvolume.ReasonNoCopy,
		Message: "Node " + p.host + " has no complete copy of the volume",
	}
	if yields {
		condition.Reason = localvolume.ReasonYielding
	}
	if p.setCondition(ctx, v, condition) {
		p.states.update(v.uid(), func(state *volumeState) { state.yields = yields })
	}
}
