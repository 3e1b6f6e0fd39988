package compose

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/unit"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/verdict"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/watched"
	"github.com/musterhq/muster/cmd/muster/internal/client/volume/volumeclient"
)

// FailoverOptions are the flags of `muster compose failover`.
type FailoverOptions struct {
	// From is the node to leave, or "" for all nodes that have failed.
	From   string
	DryRun bool
	// Confirm is called before writes are given up. Its error ends Failover.
	Confirm func() error
	// Out receives the plan and the progress.
	Out io.Writer
}

// Failover promotes the standbys of a project's volumes, and waits until their services have started.
func (c *Client) Failover(ctx context.Context, o FailoverOptions) error {
	kinds := slices.Concat(watched.RunningKinds, []watched.Kind{watched.Follow[*corev1.PersistentVolumeClaim]})
	return c.Watch(ctx, kinds, func(ctx context.Context, v *watched.View) error {
		before := v.Now()
		volumes, err := c.localVolumes(ctx, before)
		if err != nil {
			return err
		}
		err = volumeclient.Operator{Client: c.API, Out: o.Out}.Failover(ctx, volumes, o.From, o.DryRun, o.Confirm)
		if err != nil || o.DryRun {
			return err
		}
		if err := c.awaitDeployments(ctx, v); err != nil {
			return fmt.Errorf("the volumes have failed over, but not all services have started:\n%w", err)
		}
		return nil
	})
}

// awaitDeployments also waits for the services without volumes, which a host path can tie to the failed node.
func (c *Client) awaitDeployments(ctx context.Context, v *watched.View) error {
	var errs []error
	for _, u := range c.Deployed(v.Now()) {
		if w, ok := u.Workload.(*appsv1.Deployment); ok && ptr.Deref(w.Spec.Replicas, 1) > 0 {
			errs = append(errs, c.control().AwaitAll(ctx, v, u, verdict.Started, false))
		}
	}
	return errors.Join(errs...)
}

// localVolumes returns the local volumes that a project owns or mounts.
func (c *Client) localVolumes(ctx context.Context, s watched.Snapshot) (volumes []*corev1.PersistentVolume, _ error) {
	for _, claim := range watched.All[*corev1.PersistentVolumeClaim](s) {
		mounted, _ := unit.UsersOf(s, claim.Name, c.Deployed(s))
		if claim.Spec.VolumeName == "" || (!mounted && !c.Owns(claim)) {
			continue
		}
		pv, err := volumeclient.Operator{Client: c.API}.Find(ctx, c.Namespace, claim.Name)
		if errors.Is(err, volumeclient.ErrNotLocal) {
			continue
		}
		if err != nil {
			return nil, err
		}
		volumes = append(volumes, pv)
	}
	if len(volumes) == 0 {
		return nil, fmt.Errorf("project %s has no local volumes in namespace %s: services without them leave a failed node automatically, "+
			"unless they mount its paths", c.Project, c.Namespace)
	}
	return volumes, nil
}
