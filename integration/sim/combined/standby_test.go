package combined_test

import (
	"errors"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/sdk"
)

func (w *world) claims() ([]*corev1.PersistentVolumeClaim, error) {
	list, err := sdk.List[*corev1.PersistentVolumeClaim](w.ctx, w.client, sdk.ListOptions{Namespace: w.namespace})
	if err != nil {
		return nil, err
	}
	return list.Items, nil
}

// standby requests or declines the standbys of the existing volumes, or makes them optional again.
func (w *world) standby(value string) error {
	claims, err := w.claims()
	change := fields{"metadata": fields{"annotations": fields{localvolume.AnnotationStandby: when[any](value == "optional", nil, value)}}}
	for _, claim := range claims {
		if claim.Spec.VolumeName != "" {
			_, patchErr := sdk.MergePatch[*corev1.PersistentVolume](w.ctx, w.client, "", claim.Spec.VolumeName, "", change)
			err = errors.Join(err, patchErr)
		}
	}
	return err
}

// hasStandbys: the volume of each pod has the standby that its annotation asks for, with a complete copy. No script
// requests a promotion, so no volume may have changed its node.
func (w *world) hasStandbys() bool {
	for _, p := range w.now.pods {
		claim, err := sdk.Get[*corev1.PersistentVolumeClaim](w.ctx, w.client, w.namespace, "data-"+p.name)
		if err != nil {
			return false
		}
		pv, err := sdk.Get[*corev1.PersistentVolume](w.ctx, w.client, "", claim.Spec.VolumeName)
		if err != nil {
			return false
		}
		policy := localvolume.PolicyOf(pv.Annotations)
		placement := localvolume.PlacementOf(pv)
		if placement.Epoch > 0 {
			w.violate("standbys", "the volume of %s has left its node", p.name)
		}
		hasCopy := placement.Standby != "" && !localvolume.StandbyTime(claim).IsZero()
		isDefault := !policy.Standby && !policy.NoStandby
		if hasCopy == policy.NoStandby || placement.Optional != isDefault {
			return false
		}
	}
	return true
}
