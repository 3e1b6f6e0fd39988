// Package lostvolume recovers the local volumes of a lost disk from their standbys and backups. The servers perform each
// promotion and restore; this package chooses the source.
package lostvolume

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/cmd/muster/internal/client/volume/volumeclient"
	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/nodestate"
	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/internal/security/access"
	"github.com/musterhq/muster/internal/text/printable"
	backupv1 "github.com/musterhq/muster/proto/muster/backup/v1"
	recoveryv1 "github.com/musterhq/muster/proto/muster/recovery/v1"
	"github.com/musterhq/muster/sdk"
)

// AcceptFlag is the flag with which the user gives up data.
const AcceptFlag = "accept-data-loss"

// volume is a lost volume and the source of its data. It has at most one source.
type volume struct {
	pv *corev1.PersistentVolume
	// claim is nil for a retained volume.
	claim *corev1.PersistentVolumeClaim
	// standby is the time of the standby's copy. It is zero if the standby is not the source.
	standby time.Time
	backup  *recoveryv1.Point
}

func (v volume) hasSource() bool { return !v.standby.IsZero() || v.backup != nil }

func (v volume) String() string {
	if v.claim == nil {
		return "pv/" + v.pv.Name
	}
	return v.claim.Namespace + "/" + v.claim.Name
}

// Plan says where each lost volume gets its data.
type Plan []volume

// On returns the local volumes whose primary is a node, which need not exist. It omits volumes that are being deleted.
func On(ctx context.Context, client *sdk.Client, node string) (volumes []*corev1.PersistentVolume, err error) {
	nodes, err := sdk.List[*corev1.Node](ctx, client, sdk.ListOptions{})
	if err != nil {
		return nil, fmt.Errorf("list nodes: %w", err)
	}
	host := access.HostLabel(node)
	if owner := access.HostOwner(host, nodes.Items); owner != nil && owner.Name != node {
		return nil, nil
	}
	for pv, err := range sdk.All[*corev1.PersistentVolume](ctx, client, sdk.ListOptions{}) {
		if err != nil {
			return nil, fmt.Errorf("list PersistentVolumes: %w", err)
		}
		if volumebinding.LocalHost(pv) == host && !volumeclient.IsDeleting(pv) {
			volumes = append(volumes, pv)
		}
	}
	return volumes, nil
}

// BackupServers returns the healthy servers that read the destination with the newest backup of volumes. It returns nil
// if all servers have the same destination, or if there is no such backup.
func BackupServers(places []*backupv1.Place, isHealthy func(server string) bool) (servers []string) {
	if len(places) < 2 {
		return nil
	}
	var newest time.Time
	for _, place := range places {
		healthy := slices.DeleteFunc(slices.Clone(place.GetServers()), func(server string) bool { return !isHealthy(server) })
		for _, file := range place.GetFiles() {
			taken := file.GetTaken().AsTime()
			if len(healthy) > 0 && file.GetVolumes() > 0 && taken.After(newest) {
				servers, newest = healthy, taken
			}
		}
	}
	return servers
}

// Choose finds the newest source of each volume, and changes nothing.
func Choose(ctx context.Context, client *sdk.Client, volumes []*corev1.PersistentVolume) (plan Plan, err error) {
	nodes, err := sdk.List[*corev1.Node](ctx, client, sdk.ListOptions{})
	if err != nil {
		return nil, fmt.Errorf("list nodes: %w", err)
	}
	for _, pv := range volumes {
		v, err := findSources(ctx, client, pv, nodes.Items)
		if err != nil {
			return nil, fmt.Errorf("find the copies of %s: %w", v, err)
		}
		plan = append(plan, v)
	}
	plan.keepOneSource()
	for _, v := range plan {
		if v.backup == nil {
			continue
		}
		// The servers check an in-place restore only after the Node is deleted.
		request := v.restoreRequest()
		request.InPlace, request.DryRun = false, true
		if _, err := volumeclient.Restore(ctx, client, request); err != nil {
			return nil, err
		}
	}
	return plan, nil
}

func findSources(ctx context.Context, client *sdk.Client, pv *corev1.PersistentVolume, nodes []*corev1.Node) (v volume, err error) {
	v.pv = pv
	v.claim, err = claimOf(ctx, client, pv)
	if err != nil || v.claim == nil {
		return v, err
	}
	if standby := access.HostOwner(localvolume.PlacementOf(pv).Standby, nodes); standby != nil && nodestate.Ready(standby) {
		v.standby = localvolume.StandbyTime(v.claim)
	}
	if v.claim.DeletionTimestamp != nil {
		return v, nil // A deleted PVC cannot be restored in place.
	}
	listed, err := volumeclient.ListPoints(ctx, client, &recoveryv1.ListPointsRequest{Namespace: v.claim.Namespace, Claim: v.claim.Name})
	if err != nil {
		return v, err
	}
	v.backup = volumeclient.NewestBackup(listed)
	if v.backup != nil {
		return v, nil
	}
	for _, gap := range listed.GetGaps() {
		mayHideBackup := gap.GetSource() == recoveryv1.Source_SOURCE_BACKUP && gap.GetCause() != recoveryv1.Cause_CAUSE_NOT_INSTALLED
		if mayHideBackup && v.standby.IsZero() {
			return v, fmt.Errorf("%s\nRepair the backup destination. To give up the volume instead, delete its PVC", printable.Escape(gap.GetMessage()))
		}
	}
	return v, nil
}

// claimOf returns the PVC that is bound to a volume, or nil.
func claimOf(ctx context.Context, client *sdk.Client, pv *corev1.PersistentVolume) (*corev1.PersistentVolumeClaim, error) {
	ref := pv.Spec.ClaimRef
	if ref == nil {
		return nil, nil //nolint:nilnil // A volume need not have a PVC.
	}
	claim, err := sdk.Get[*corev1.PersistentVolumeClaim](ctx, client, ref.Namespace, ref.Name)
	if apierrors.IsNotFound(err) || (err == nil && claim.Spec.VolumeName != pv.Name) {
		return nil, nil //nolint:nilnil // The volume was retained.
	}
	return claim, err
}

// keepOneSource prefers a standby unless the backup has later data. The volumes of a group are promoted together, so all
// need a standby.
func (p Plan) keepOneSource() {
	for i, v := range p {
		if volumeclient.HasLaterData(v.backup, v.pv, v.standby) {
			p[i].standby = time.Time{}
		}
	}
	for i, v := range p {
		group := localvolume.PlacementOf(v.pv).Group
		lacksStandby := func(other volume) bool {
			return other.standby.IsZero() && localvolume.PlacementOf(other.pv).Group == group
		}
		if group != "" && slices.ContainsFunc(p, lacksStandby) {
			p[i].standby = time.Time{}
		}
		if !p[i].standby.IsZero() {
			p[i].backup = nil
		}
	}
}

// NeedsNode reports whether a volume is restored, which needs a node that accepts pods.
func (p Plan) NeedsNode() bool {
	return slices.ContainsFunc(p, func(v volume) bool { return v.backup != nil })
}

// Check returns an error that names the volumes without a source.
func (p Plan) Check() error {
	var lost []string
	for _, v := range p {
		if !v.hasSource() {
			lost = append(lost, v.String())
		}
	}
	if len(lost) == 0 {
		return nil
	}
	return fmt.Errorf("these volumes have no usable standby or backup, so their data would be lost: %s. "+
		"Repair the machine or attach its disk if you can. To continue with empty volumes, add --%s", strings.Join(lost, ", "), AcceptFlag)
}

// Describe returns a sentence for each volume.
func (p Plan) Describe() (lines []string) {
	const format = "2006-01-02 15:04:05 MST"
	for _, v := range p {
		switch {
		case !v.standby.IsZero():
			lines = append(lines, fmt.Sprintf("Volume %s continues from its standby on node %s. Writes after %s are lost.",
				v, localvolume.PlacementOf(v.pv).Standby, v.standby.Local().Format(format)))
		case v.backup != nil:
			lines = append(lines, fmt.Sprintf("Volume %s is restored from its newest backup. Writes after %s are lost.",
				v, v.backup.GetTime().AsTime().Local().Format(format)))
		case v.claim == nil:
			lines = append(lines, fmt.Sprintf("The retained volume %s is deleted. Its backups stay until they expire.", v))
		default:
			lines = append(lines, fmt.Sprintf("Volume %s has no usable standby or backup. Its data is lost, and its pods get an empty volume.", v))
		}
	}
	return lines
}

func (v volume) restoreRequest() *recoveryv1.RestoreRequest {
	return &recoveryv1.RestoreRequest{Namespace: v.claim.Namespace, Claim: v.claim.Name, Point: v.backup.GetId(), InPlace: true}
}
