package volumeclient

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/nodestate"
	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/internal/security/access"
	recoveryv1 "github.com/musterhq/muster/proto/muster/recovery/v1"
	"github.com/musterhq/muster/sdk"
)

// Promote makes a volume's standby the primary. If the primary's node is Ready and has the data, that is a move.
// Otherwise Promote prints what is lost, and continues only if confirm succeeds. With dryRun it only prints.
func (o Operator) Promote(ctx context.Context, pv *corev1.PersistentVolume, dryRun bool, confirm func() error) error {
	if err := checkStandby(pv); err != nil {
		return err
	}
	p, err := o.planPromotion(ctx, pv)
	if err != nil {
		return err
	}
	o.describe(ctx, p)
	if dryRun {
		return nil
	}
	return o.execute(ctx, p, confirm)
}

func checkStandby(pv *corev1.PersistentVolume) error {
	if localvolume.PlacementOf(pv).Standby == "" {
		return fmt.Errorf("%s has no standby: if node %s has the data, use `muster volume move`; otherwise repair the node or restore a backup",
			title(pv), volumebinding.LocalHost(pv))
	}
	return nil
}

// promotion is the state of a volume's group as it is shown to the user.
type promotion struct {
	pv    *corev1.PersistentVolume
	group []*corev1.PersistentVolume
	// ready is true if the primary's node is Ready.
	ready bool
}

func (p promotion) losesWrites() bool { return !p.ready || lossOf(p.group) != "" }

func (o Operator) planPromotion(ctx context.Context, pv *corev1.PersistentVolume) (promotion, error) {
	ready, err := o.ready(ctx, volumebinding.LocalHost(pv))
	if err != nil {
		return promotion{}, err
	}
	group, err := o.group(ctx, pv)
	return promotion{pv: pv, group: group, ready: ready}, err
}

func (o Operator) describe(ctx context.Context, p promotion) {
	if p.losesWrites() {
		o.describeLoss(ctx, p.pv, p.group, p.ready)
		return
	}
	o.say("Node %s is Ready, so %s moves to its standby on node %s. Its pods restart, and no write is lost.",
		volumebinding.LocalHost(p.pv), title(p.pv), localvolume.PlacementOf(p.pv).Standby)
	for _, other := range p.group {
		if other.Name != p.pv.Name {
			o.say("  %s moves too", title(other))
		}
	}
}

// execute calls confirm before it gives up any write.
func (o Operator) execute(ctx context.Context, p promotion, confirm func() error) error {
	pv := p.pv
	if p.losesWrites() {
		return o.promote(ctx, pv, p.ready, confirm)
	}
	from := volumebinding.LocalHost(pv)
	err := o.move(ctx, pv, localvolume.PlacementOf(pv).Standby, func(pv *corev1.PersistentVolume) (string, error) {
		if ready, err := o.ready(ctx, from); err == nil && !ready { // The condition lags behind a failure.
			return "", fmt.Errorf("node %s is no longer Ready, so run the command again to promote the standby", from)
		}
		return moveProgress(pv)
	})
	if err != nil {
		// The move may be what has made the node notice the loss.
		if now := o.lostSince(ctx, pv); now != nil {
			o.say("%s: the volume cannot move", title(pv))
			return o.Promote(ctx, now, false, confirm)
		}
	}
	return err
}

// lostSince returns the current volume if it is still in the epoch of pv and its group has lost data, or nil.
func (o Operator) lostSince(ctx context.Context, pv *corev1.PersistentVolume) *corev1.PersistentVolume {
	now, err := o.get(ctx, pv.Name)
	if err != nil || localvolume.PlacementOf(now).Epoch != localvolume.PlacementOf(pv).Epoch {
		return nil
	}
	if group, err := o.group(ctx, now); err != nil || lossOf(group) == "" {
		return nil
	}
	return now
}

// lossOf describes the first volume of a group whose data is lost, or returns "".
func lossOf(group []*corev1.PersistentVolume) string {
	for _, pv := range group {
		if why := localvolume.DataLost(pv); why != "" {
			return title(pv) + ": " + why
		}
	}
	return ""
}

func (o Operator) promote(ctx context.Context, pv *corev1.PersistentVolume, ready bool, confirm func() error) error {
	placement := localvolume.PlacementOf(pv)
	value := strconv.FormatInt(placement.Epoch, 10)
	if ready {
		value = localvolume.PromoteLost + value
	}
	if err := confirm(); err != nil {
		return err
	}
	promoted, err := o.run(ctx, pv, request{noun: "promotion", annotation: localvolume.AnnotationPromote, value: value,
		progress: func(pv *corev1.PersistentVolume) (string, error) {
			now := localvolume.PlacementOf(pv)
			if now.Reason == localvolume.ProblemPromotionWaiting {
				return now.Problem, nil
			}
			if now.Move != nil && now.Move.Stopping {
				return "stopping the pods on node " + volumebinding.LocalHost(pv), nil
			}
			return "checking the copy on node " + placement.Standby, nil
		}})
	if err == nil {
		o.say("%s: node %s is now the primary, and the volume's pods can start there", title(pv), volumebinding.LocalHost(promoted))
	}
	if errors.Is(err, errRequested) {
		return nil
	}
	return err
}

// ready reports whether the node that a host refers to is Ready.
func (o Operator) ready(ctx context.Context, host string) (bool, error) {
	nodes, err := list[*corev1.Node](ctx, o.Client, sdk.ListOptions{})
	if err != nil {
		return false, fmt.Errorf("check node %s: %w", host, err)
	}
	node := access.HostOwner(host, nodes)
	return node != nil && nodestate.Ready(node), nil
}

func (o Operator) describeLoss(ctx context.Context, pv *corev1.PersistentVolume, group []*corev1.PersistentVolume, ready bool) {
	from, state := volumebinding.LocalHost(pv), "is not Ready"
	if ready {
		state = "has lost the data of " + lossOf(group)
	}
	o.say("Node %s %s. The standby on node %s becomes the primary of:", from, state, localvolume.PlacementOf(pv).Standby)
	for _, v := range group {
		o.say("  %s: %s", title(v), o.lostWrites(ctx, v))
	}
	if ready {
		o.say("The pods on node %s are stopped first. If the data returns, the node sets it aside and never mounts it.", from)
		return
	}
	o.say("The pods on node %s are force deleted. If the node returns, it sets its data aside and never mounts it.", from)
	o.say("By continuing, you confirm that node %s is powered off. If it still runs, two pods may write at the same time.", from)
}

// lostWrites says which writes a volume's standby lacks, and whether a backup has some of them.
func (o Operator) lostWrites(ctx context.Context, pv *corev1.PersistentVolume) string {
	const (
		unknown = "the time of its copy is unknown, so any write may be lost; without a complete copy, the promotion waits"
		format  = time.DateTime + " MST"
	)
	ref := pv.Spec.ClaimRef
	if ref == nil {
		return unknown
	}
	claim, err := sdk.Get[*corev1.PersistentVolumeClaim](ctx, o.Client, ref.Namespace, ref.Name)
	if err != nil || claim.Spec.VolumeName != pv.Name {
		return unknown
	}
	copied := localvolume.StandbyTime(claim)
	if copied.IsZero() {
		return unknown
	}
	loss := fmt.Sprintf("writes after %s (%s ago) are lost", copied.UTC().Format(format), age(copied))
	// An unreachable destination must not delay a promotion.
	ctx, cancel := context.WithTimeout(ctx, backupLookupTimeout)
	defer cancel()
	listed, _ := ListPoints(ctx, o.Client, &recoveryv1.ListPointsRequest{Namespace: ref.Namespace, Claim: ref.Name})
	backup := NewestBackup(listed)
	if !HasLaterData(backup, pv, copied) {
		return loss
	}
	return fmt.Sprintf("%s. The backup of %s is newer: after the promotion, run `muster restore pvc/%s -n %s --at %s`",
		loss, backup.GetTime().AsTime().UTC().Format(format), ref.Name, ref.Namespace, backup.GetId())
}
