package compose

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
	"github.com/musterhq/muster/cmd/muster/internal/client/volume/volumeclient"
	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/sdk"
)

// standbyVolumes returns the selected volumes for which the file has x-muster.standby.
func (d *deployment) standbyVolumes() []translate.Volume {
	return slices.DeleteFunc(d.volumes(), func(v translate.Volume) bool { return d.plan.Mounts.Standbys[v.Claim] == nil })
}

// mayAnnotateVolumes tests the permission on a PersistentVolume that need not exist.
func (c *Client) mayAnnotateVolumes(ctx context.Context) bool {
	_, err := sdk.MergePatch[*corev1.PersistentVolume](ctx, c.API, "", "permission-check", "", map[string]any{}, sdk.DryRun())
	return !apierrors.IsForbidden(err)
}

func hasPolicy(pv *corev1.PersistentVolume, policy map[string]string) bool {
	return maps.Equal(labels.Merge(pv.Annotations, policy), pv.Annotations)
}

// checkStandbys rejects a request that the user may not make. A standby takes capacity outside the namespace's quota, so
// only an administrator can request one, or offer a StorageClass that does.
func (d *deployment) checkStandbys(ctx context.Context) error {
	volumes := d.standbyVolumes()
	if len(volumes) == 0 {
		return nil
	}
	permitted := d.mayAnnotateVolumes(ctx)
	var errs []error
	for _, v := range volumes {
		policy := d.plan.Mounts.Standbys[v.Claim]
		claim := claimIn(d.before, v.Claim)
		hasStandby := claim != nil && !localvolume.StandbyTime(claim).IsZero()
		switch {
		case permitted:
			pv, err := volumeclient.Operator{Client: d.API}.Find(ctx, d.Namespace, v.Claim)
			if err != nil || !hasPolicy(pv, policy) {
				d.mounts.standbys = append(d.mounts.standbys, v.Claim)
			}
		case hasStandby != localvolume.PolicyOf(policy).Standby:
			errs = append(errs, fmt.Errorf("volume %s: x-muster.standby needs permission to get and patch PersistentVolumes: "+
				"have an administrator run up once, or replace the key with an x-muster.storage_class that has standbys", v.Claim))
		case len(policy) > 1:
			d.Report.Warnf("volume %s keeps its present failover and standby_interval, because you may not patch PersistentVolumes", v.Claim)
		}
	}
	return errors.Join(errs...)
}

func (d *deployment) applyStandbys(ctx context.Context) error {
	volumes := d.standbyVolumes()
	if len(volumes) == 0 {
		return nil
	}
	permitted := d.mayAnnotateVolumes(ctx)
	var errs []error
	for _, v := range volumes {
		wanted := localvolume.PolicyOf(d.plan.Mounts.Standbys[v.Claim]).Standby
		claim, err := sdk.Get[*corev1.PersistentVolumeClaim](ctx, d.API, d.Namespace, v.Claim)
		switch {
		case err != nil:
		case permitted && claim.Spec.VolumeName != "":
			err = d.applyStandby(ctx, v)
		case wanted && localvolume.StandbyTime(claim).IsZero():
			d.Report.Warnf("volume %s has no standby yet: once a pod has used the volume, run up again as an administrator", v.Claim)
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("set the standby of volume %s: %w", v.Claim, err))
		}
	}
	return errors.Join(errs...)
}

func (d *deployment) applyStandby(ctx context.Context, v translate.Volume) error {
	policy := d.plan.Mounts.Standbys[v.Claim]
	wanted := localvolume.PolicyOf(policy).Standby
	pv, err := volumeclient.Operator{Client: d.API}.Find(ctx, d.Namespace, v.Claim)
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
		d.Report.Warnf("volume %s gets no standby while its services are tied to node %s: replace their host paths with volumes", v.Claim, v.Node)
	} else if wanted && len(d.nodes) == 1 {
		d.Report.Warnf("volume %s gets no standby until the cluster has a second node", v.Claim)
	}
	if hasPolicy(pv, policy) {
		return nil
	}
	patch := map[string]any{"metadata": map[string]any{"annotations": policy}}
	if _, err := sdk.MergePatch[*corev1.PersistentVolume](ctx, d.API, "", pv.Name, "", patch); err != nil {
		return err
	}
	if wanted {
		d.Report.Progress("volume "+v.Claim, "requested a standby, which `muster volume list` shows")
	} else if localvolume.PolicyOf(pv.Annotations).Standby {
		d.Report.Progress("volume "+v.Claim, "no longer requests a standby")
	}
	return nil
}
