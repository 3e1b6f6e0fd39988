package points

import (
	"context"

	"google.golang.org/protobuf/types/known/timestamppb"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/metakey"
	"github.com/musterhq/muster/internal/model/volumebinding"
	recoveryv1 "github.com/musterhq/muster/proto/muster/recovery/v1"
	"github.com/musterhq/muster/services/apiserver/internal/features/recovery/stored"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// annotationCopyOf lists a PVC among the restore points of the PVC that it names, so that data that has moved from the
// trash into a copy can still be restored in place. It grants nothing.
const annotationCopyOf = metakey.RestoreCopyOf

func (l *listing) addCopies(ctx context.Context) {
	for c := range stored.List[claim](l.view, claims, l.request.GetNamespace()) {
		original := c.Annotations[annotationCopyOf]
		if original == "" || !canClone(l.view, c) {
			continue
		}
		p := point{occasion: otherOccasion, Point: &recoveryv1.Point{
			Id: "pvc/" + c.Name, Source: fromCopy, Description: "The present data of PVC " + c.Name + ", which a restore has created",
			Namespace: c.Namespace, Claim: original, Time: timestamppb.New(c.CreationTimestamp.Time),
		}}
		if moment := localvolume.MomentOf(stored.BoundVolume(l.view, c)); moment != nil && len(users(l.view, c)) == 0 {
			p.occasion = replacementOccasion
			p.moment = moment
		}
		l.add(ctx, p)
	}
}

// canClone reports whether a PVC has data that no restore is about to exchange.
func canClone(view state.View, c *claim) bool {
	pv := stored.BoundVolume(view, c)
	return pv != nil && c.DeletionTimestamp == nil && !awaitsData(c, pv) && activePart(view, c) == nil
}

// resolveCopy accepts any PVC of the namespace, like a PVC's dataSource.
func (j *job) resolveCopy(name string) (creation, error) {
	from := claimOf(j.view, j.request.GetNamespace(), name)
	if from == nil || name == j.request.GetClaim() || !canClone(j.view, from) {
		return creation{}, j.unknownPoint()
	}
	c := &claim{
		Namespace: from.Namespace, Name: j.response.GetTarget(),
		Spec: corev1.PersistentVolumeClaimSpec{
			DataSource:       &corev1.TypedLocalObjectReference{Kind: "PersistentVolumeClaim", Name: name},
			AccessModes:      from.Spec.AccessModes,
			VolumeMode:       from.Spec.VolumeMode,
			StorageClassName: new(volumebinding.ClaimClass(from)),
			Resources:        corev1.VolumeResourceRequirements{Requests: from.Status.Capacity},
		},
	}
	j.effect("PVC %q is created as a clone of PVC %q, which stays.", c.Name, name)
	return creation{c, func(ctx context.Context) error { return j.create(ctx, claims, c) }}, nil
}
