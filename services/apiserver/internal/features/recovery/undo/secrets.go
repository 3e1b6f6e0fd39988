package undo

import (
	"context"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/services/apiserver/internal/features/recovery/plan"
)

// Secrets has the kept values of Secrets, as plan.Secrets describes. It is called from any goroutine, and authorizes the user
// in the context.
type Secrets interface {
	Deleted(ctx context.Context, secret metav1.Object) (*corev1.Secret, error)
	Replaced(ctx context.Context, secret metav1.Object, id uint64) (*corev1.Secret, error)
}

// Deleted implements plan.Secrets.
func (c *cluster) Deleted(secret *plan.Object) (*corev1.Secret, error) {
	return c.secrets.Deleted(c.ctx, secret)
}

// Replaced implements plan.Secrets. The undo may be one of several changes of its command.
func (c *cluster) Replaced(secret *plan.Object) (*corev1.Secret, error) {
	id, changed := c.valuesChanged[secret.GetUID()]
	if !changed {
		return nil, nil
	}
	return c.secrets.Replaced(c.ctx, secret, id)
}
