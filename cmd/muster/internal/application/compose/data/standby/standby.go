// Package standby requests the standbys that a project's volumes declare with x-muster.standby.
package standby

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/translate"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/update"
	"github.com/musterhq/muster/cmd/muster/internal/client/volume/volumeclient"
	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/sdk"
)

// Planner checks and applies the standby settings of one update.
type Planner struct {
	*update.Update
	// Changed has the PVCs whose settings change. Check sets it.
	Changed []string
}

// standbyVolumes returns the selected volumes for which the file has x-muster.standby.
func (p *Planner) standbyVolumes() []translate.Volume {
	return slices.DeleteFunc(p.Volumes(), func(v translate.Volume) bool { return p.Plan.Mounts.Standbys[v.Claim] == nil })
}

// mayAnnotateVolumes tests the permission on a PersistentVolume that need not exist.
func (p *Planner) mayAnnotateVolumes(ctx context.Context) bool {
	_, err := sdk.MergePatch[*corev1.PersistentVolume](ctx, p.API, "", "permission-check", "", map[string]any{}, sdk.DryRun())
	return !apierrors.IsForbidden(err)
}

func hasPolicy(pv *corev1.PersistentVolume, policy map[string]string) bool {
	return maps.Equal(labels.Merge(pv.Annotations, policy), pv.Annotations)
}

// Check rejects a request that the user may not make. A standby takes capacity outside the namespace's quota, so
// only an administrator can request one, or offer a StorageClass that does.
func (p *Planner) Check(ctx context.Context) error {
	volumes := p.standbyVolumes()
	if len(volumes) == 0 {
		return nil
	}
	permitted := p.mayAnnotateVolumes(ctx)
	var errs []error
	for _, v := range volumes {
		policy := p.Plan.Mounts.Standbys[v.Claim]
		claim := update.ClaimIn(p.Before, v.Claim)
		hasStandby := claim != nil && !localvolume.StandbyTime(claim).IsZero()
		switch {
		case permitted:
			pv, err := volumeclient.Operator{Client: p.API}.Find(ctx, p.Namespace, v.Claim)
			if err != nil || !hasPolicy(pv, policy) {
				p.Changed = append(p.Changed, v.Claim)
			}
		case hasStandby && localvolume.PolicyOf(policy).NoStandby:
			p.Report.Warnf("volume %s keeps its standby, because you may not patch PersistentVolumes", v.Claim)
		case hasStandby != localvolume.PolicyOf(policy).Standby:
			errs = append(errs, fmt.Errorf("volume %s: x-muster.standby needs permission to get and patch PersistentVolumes: "+
				"have an administrator run up once, or replace the key with an x-muster.storage_class that has standbys", v.Claim))
		case len(policy) > 1:
			p.Report.Warnf("volume %s keeps its present failover and standby_interval, because you may not patch PersistentVolumes", v.Claim)
		}
	}
	return errors.Join(errs...)
}

// Apply annotates the volumes that are bound.
func (p *Planner) Apply(ctx context.Context) error {
	volumes := p.standbyVolumes()
	if len(volumes) == 0 {
		return nil
	}
	permitted := p.mayAnnotateVolumes(ctx)
	var errs []error
	for _, v := range volumes {
		wanted := localvolume.PolicyOf(p.Plan.Mounts.Standbys[v.Claim]).Standby
		claim, err := sdk.Get[*corev1.PersistentVolumeClaim](ctx, p.API, p.Namespace, v.Claim)
		switch {
		case err != nil:
		case permitted && claim.Spec.VolumeName != "":
			err = p.applyStandby(ctx, v)
		case wanted && localvolume.StandbyTime(claim).IsZero():
			p.Report.Warnf("volume %s has no standby yet: once a pod has used the volume, run up again as an administrator", v.Claim)
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("set the standby of volume %s: %w", v.Claim, err))
		}
	}
	return errors.Join(errs...)
}

func (p *Planner) applyStandby(ctx context.Context, v translate.Volume) error {
	policy := p.Plan.Mounts.Standbys[v.Claim]
	wanted := localvolume.PolicyOf(policy).Standby
	pv, err := volumeclient.Operator{Client: p.API}.Find(ctx, p.Namespace, v.Claim)
	if errors.Is(err, volumeclient.ErrNotLocal) && !wanted {
		return nil
	}
	if errors.Is(err, volumeclient.ErrNotLocal) {
		return fmt.Errorf("%w: set its x-muster.standby to false", err)
	}
	if err != nil {
		return err
	}
	if wanted && v.Node != "" {
		p.Report.Warnf("volume %s gets no standby while its services are tied to node %s: replace their host paths with volumes", v.Claim, v.Node)
	} else if wanted && len(p.Nodes) == 1 {
		p.Report.Warnf("volume %s gets no standby until the cluster has a second node", v.Claim)
	}
	if hasPolicy(pv, policy) {
		return nil
	}
	patch := map[string]any{"metadata": map[string]any{"annotations": policy}}
	if _, err := sdk.MergePatch[*corev1.PersistentVolume](ctx, p.API, "", pv.Name, "", patch); err != nil {
		return err
	}
	if wanted {
		p.Report.Progress("volume "+v.Claim, "requested a standby, which `muster volume list` shows")
	} else if localvolume.PolicyOf(pv.Annotations).Standby || localvolume.PlacementOf(pv).Standby != "" {
		p.Report.Progress("volume "+v.Claim, "no longer requests a standby")
	}
	return nil
}
