package persistentvolume

import (
	"context"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/internal/security/access"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/controller"
	"github.com/musterhq/muster/services/controllermanager/internal/podcontrol"
	"github.com/musterhq/muster/services/controllermanager/internal/volumes"
)

// retry is the requeue delay after a conflict.
const retry = 100 * time.Millisecond

// Controller applies the results of Decide.
type Controller struct {
	client *sdk.Client
	events podcontrol.Recorder
	cache  volumes.Cache
}

// New creates the controller. Call it before the caches run.
func New(client *sdk.Client, caches *controller.Caches, events podcontrol.Recorder) *Controller {
	return &Controller{client: client, events: events, cache: volumes.NewCache(caches)}
}

// Name implements controller.Controller.
func (c *Controller) Name() string { return "persistentvolume" }

// Inputs implements controller.Controller.
func (c *Controller) Inputs() []controller.Input {
	return []controller.Input{
		controller.For(controller.Self[*corev1.PersistentVolume]),
		controller.For(c.ofClaim),
		controller.For(c.ofNode),
	}
}

// Outputs implements controller.Controller.
func (c *Controller) Outputs() []string {
	return []string{controller.Shared("persistentvolumes"), controller.Shared("persistentvolumes/status")}
}

// ofClaim includes the volumes that the PVC does not name: a PVC can be deleted before it is bound to the volume
// that was provisioned for it.
func (c *Controller) ofClaim(claim *corev1.PersistentVolumeClaim) []controller.Request {
	var out []controller.Request
	for _, v := range c.cache.ReservedFor(claim) {
		out = append(out, controller.Request{Name: v.Name})
	}
	return out
}

// ofNode returns the terminating local volumes of a deleted node.
func (c *Controller) ofNode(node *corev1.Node) []controller.Request {
	host := access.HostLabel(node.Name)
	if c.cache.HasHost(host) {
		return nil
	}
	var out []controller.Request
	for _, v := range c.cache.On(host) {
		if v.DeletionTimestamp != nil {
			out = append(out, controller.Request{Name: v.Name})
		}
	}
	return out
}

// Reconcile implements controller.Controller.
func (c *Controller) Reconcile(ctx context.Context, req controller.Request) (controller.Result, error) {
	volume, ok := c.cache.Volumes.Get("", req.Name)
	if !ok {
		return controller.Result{}, nil
	}
	claim, err := c.claim(ctx, volume)
	if err != nil {
		return controller.Result{}, err
	}
	host := volumebinding.LocalHost(volume)
	plan := Decide(volume, claim, host != "" && !c.cache.HasHost(host))
	client := c.client
	if volume.DeletionTimestamp != nil {
		client = client.AsController("pv-protection-controller")
	}
	changed, err := volumes.Write(ctx, client, volumes.Change{Volume: volume, NewVolume: plan.Volume})
	if apierrors.IsConflict(err) {
		return controller.Result{RequeueAfter: retry}, nil
	}
	if err != nil {
		return controller.Result{}, err
	}
	if plan.Warning != nil && changed {
		c.events.Event(volume, corev1.EventTypeWarning, plan.Warning.Reason, "%s", plan.Warning.Message)
	}
	if !plan.Delete || changed {
		return controller.Result{}, nil // The watch event triggers the next reconcile.
	}
	// Use a precondition, because a user may just have changed the reclaim policy.
	err = sdk.Delete[*corev1.PersistentVolume](ctx, c.client, "", volume.Name, sdk.DeleteOptions{UID: volume.UID, ResourceVersion: volume.ResourceVersion})
	if apierrors.IsConflict(err) || apierrors.IsNotFound(err) {
		return controller.Result{RequeueAfter: retry}, nil
	}
	return controller.Result{}, err
}

// claim returns the PVC that the volume refers to, or nil. PVCs arrive through a separate watch, so the API
// server must confirm that the PVC is gone, or has another volume, before data is deleted.
func (c *Controller) claim(ctx context.Context, volume *corev1.PersistentVolume) (*corev1.PersistentVolumeClaim, error) {
	ref := volume.Spec.ClaimRef
	if ref == nil || ref.UID == "" {
		return nil, nil
	}
	cached, ok := c.cache.Claims.Get(ref.Namespace, ref.Name)
	if ok && cached.UID == ref.UID && (cached.Spec.VolumeName == "" || cached.Spec.VolumeName == volume.Name) {
		return cached, nil
	}
	claim, err := sdk.Get[*corev1.PersistentVolumeClaim](ctx, c.client, ref.Namespace, ref.Name)
	switch {
	case apierrors.IsNotFound(err):
		return nil, nil
	case err != nil:
		return nil, fmt.Errorf("get the PersistentVolumeClaim of volume %s: %w", volume.Name, err)
	case claim.UID != ref.UID:
		return nil, nil
	}
	return claim, nil
}
