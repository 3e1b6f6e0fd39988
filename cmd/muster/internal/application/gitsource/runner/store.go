package runner

import (
	"context"
	"errors"
	"fmt"
	"maps"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/gitstatus"
	"github.com/musterhq/muster/sdk"
)

var errOverwritten = errors.New("another client has changed the status")

func (r *runner) getStatus(ctx context.Context) (*corev1.ConfigMap, error) {
	return sdk.Get[*corev1.ConfigMap](ctx, r.Client, r.Namespace, gitstatus.StatusName(r.Name))
}

// load reads the status ConfigMap, and creates it if the source exists.
func (r *runner) load(ctx context.Context) error {
	stored, err := r.getStatus(ctx)
	if apierrors.IsNotFound(err) {
		stored, err = r.createStatus(ctx)
	}
	if err != nil {
		return fmt.Errorf("load the status: %w", err)
	}
	r.stored = stored
	return nil
}

func (r *runner) createStatus(ctx context.Context) (*corev1.ConfigMap, error) {
	owner, err := sdk.Get[*corev1.ConfigMap](ctx, r.Client, r.Namespace, gitstatus.Name(r.Name))
	if err != nil {
		return nil, err
	}
	return sdk.Create(ctx, r.Client, &corev1.ConfigMap{
		Namespace:       r.Namespace,
		Name:            gitstatus.StatusName(r.Name),
		Labels:          map[string]string{gitstatus.Label: r.Name},
		OwnerReferences: []metav1.OwnerReference{{APIVersion: "v1", Kind: "ConfigMap", Name: owner.Name, UID: owner.UID}}})
}

// store writes the status with a compare-and-swap, which keeps a replaced runner from starting a deployment.
func (r *runner) store(ctx context.Context, status gitstatus.Status) error {
	data, err := status.Data()
	if err != nil {
		return err
	}
	next := r.stored.DeepCopy()
	next.Data = data
	written, err := sdk.Update(ctx, r.Client, next)
	if apierrors.IsConflict(err) || apierrors.IsNotFound(err) {
		// An earlier attempt may have succeeded, or only the metadata has changed.
		if err := r.refresh(ctx, data); err != nil {
			return err
		}
	}
	if err != nil {
		return fmt.Errorf("write the status: %w", err)
	}
	r.stored = written
	return nil
}

// refresh reads the ConfigMap again. It returns errOverwritten unless the data is the stored or the attempted data.
func (r *runner) refresh(ctx context.Context, attempted map[string]string) error {
	current, err := r.getStatus(ctx)
	switch {
	case apierrors.IsNotFound(err):
		return errOverwritten
	case err != nil:
		return fmt.Errorf("read the status: %w", err)
	case !maps.Equal(current.Data, r.stored.Data) && !maps.Equal(current.Data, attempted):
		return errOverwritten
	}
	r.stored = current
	return nil
}

// verify returns errOverwritten if the watch has seen another client's write.
func (r *runner) verify(ctx context.Context) error {
	seen, ok := r.statusCache.Get(r.Namespace, r.stored.Name)
	if ok && seen.ResourceVersion == r.stored.ResourceVersion {
		return nil
	}
	return r.refresh(ctx, r.stored.Data)
}
