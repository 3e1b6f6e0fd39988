package volumeclient

import (
	"context"

	corev1 "k8s.io/api/core/v1"
)

// Title returns NAMESPACE/NAME of a volume's PVC, or pv/NAME.
func Title(pv *corev1.PersistentVolume) string { return title(pv) }

// IsDeleting reports whether a volume's data is no longer needed.
func IsDeleting(pv *corev1.PersistentVolume) bool { return deleting(pv) }

// PromoteConfirmed is Promote for a caller that has shown the loss, and has the user's confirmation.
func (o Operator) PromoteConfirmed(ctx context.Context, pv *corev1.PersistentVolume) error {
	if err := checkStandby(pv); err != nil {
		return err
	}
	p, err := o.planPromotion(ctx, pv)
	if err != nil {
		return err
	}
	return o.execute(ctx, p, func() error { return nil })
}
