package lifecycle

import (
	"context"
	"fmt"

	appsv1 "k8s.io/api/apps/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/hostnames"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/txn"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/unit"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/verdict"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/watched"
	"github.com/musterhq/muster/internal/model/numbering"
	"github.com/musterhq/muster/sdk"
)

// KeepAllHostnames calls keepHostnames for each unit.
func (c *Controller) KeepAllHostnames(ctx context.Context, v *watched.View, units []*unit.Unit, remembered hostnames.Kept) error {
	for _, u := range units {
		if err := c.keepHostnames(ctx, v, u, remembered); err != nil {
			return fmt.Errorf("service %s: %w", u.Name(), err)
		}
	}
	return nil
}

// keepHostnames gives the workload of an earlier release its numbering.Scheme, so that new pods get the hostnames of its
// present pods. It restarts nothing. remembered may be nil.
func (c *Controller) keepHostnames(ctx context.Context, v *watched.View, u *unit.Unit, remembered hostnames.Kept) error {
	if numbering.Of(u.Workload, nil) != nil || u.Workload.GetDeletionTimestamp() != nil {
		return nil
	}
	scheme := remembered.With(v.Now(), c.Project, []*unit.Unit{u}).SchemeOf(c.Project, u)
	if scheme == nil {
		return nil
	}
	values := map[string]any{}
	for key, value := range scheme.Annotations() {
		values[key] = value
	}
	_, err := c.API.Transact(ctx, txn.PatchOp(u.Workload, txn.MetadataPatch("annotations", values)))
	if txn.Ignore(err, apierrors.IsNotFound) != nil {
		return txn.Reason(err)
	}
	// The caller's next step needs the annotations, and a status that belongs to them.
	_, err = v.On(watched.KeyOf(u.Workload)).Within(ctx, verdict.TransientTimeout, func(s watched.Snapshot) bool {
		w := s.Get(watched.KeyOf(u.Workload))
		if w == nil || numbering.Of(w, nil) == nil {
			return w == nil
		}
		u.Workload = w
		return isObserved(w)
	})
	return err
}

func isObserved(w sdk.Object) bool {
	d, isDeployment := w.(*appsv1.Deployment)
	return !isDeployment || d.Status.ObservedGeneration >= d.Generation
}
