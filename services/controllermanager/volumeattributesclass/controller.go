// Package volumeattributesclass protects a VolumeAttributesClass from deletion while a PersistentVolume or a
// PersistentVolumeClaim (PVC) refers to it.
package volumeattributesclass

import (
	"context"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/controller"
	"github.com/musterhq/muster/sdk/informer"
)

const (
	classIndex = "volume attributes class"
	// cacheLag is the delay before a class is checked again if the caches lacked one of its users.
	cacheLag = time.Second
)

// Controller maintains the protection finalizer.
type Controller struct {
	client  *sdk.Client
	classes *informer.Informer[*storagev1.VolumeAttributesClass]
	claims  *informer.Informer[*corev1.PersistentVolumeClaim]
	volumes *informer.Informer[*corev1.PersistentVolume]
}

// New creates the controller. Call it before the caches run.
func New(client *sdk.Client, caches *controller.Caches) *Controller {
	c := &Controller{client: client, classes: controller.Cache[*storagev1.VolumeAttributesClass](caches),
		claims: controller.Cache[*corev1.PersistentVolumeClaim](caches), volumes: controller.Cache[*corev1.PersistentVolume](caches)}
	c.claims.AddIndex(classIndex, ofClaim)
	c.volumes.AddIndex(classIndex, ofVolume)
	return c
}

func ofClaim(claim *corev1.PersistentVolumeClaim) []string {
	target := ptr.Deref(claim.Status.ModifyVolumeStatus, corev1.ModifyVolumeStatus{}).TargetVolumeAttributesClassName
	return nonEmpty(claim.Spec.VolumeAttributesClassName, claim.Status.CurrentVolumeAttributesClassName, &target)
}

func ofVolume(volume *corev1.PersistentVolume) []string {
	return nonEmpty(volume.Spec.VolumeAttributesClassName)
}

func nonEmpty(names ...*string) []string {
	var out []string
	for _, name := range names {
		if ptr.Deref(name, "") != "" {
			out = append(out, *name)
		}
	}
	return out
}

// Name implements controller.Controller.
func (c *Controller) Name() string { return "volumeattributesclass" }

// Inputs implements controller.Controller.
func (c *Controller) Inputs() []controller.Input {
	return []controller.Input{controller.For(controller.Self[*storagev1.VolumeAttributesClass]), referrer(ofClaim), referrer(ofVolume)}
}

func referrer[T sdk.Object](classes func(T) []string) controller.Input {
	return controller.For(func(obj T) (requests []controller.Request) {
		for _, name := range classes(obj) {
			requests = append(requests, controller.Request{Name: name})
		}
		return requests
	})
}

// Outputs implements controller.Controller.
func (c *Controller) Outputs() []string { return []string{"volumeattributesclasses"} }

// Reconcile implements controller.Controller.
func (c *Controller) Reconcile(ctx context.Context, req controller.Request) (controller.Result, error) {
	class, ok := c.classes.Get("", req.Name)
	if !ok {
		return controller.Result{}, nil
	}
	class = class.DeepCopy()
	switch i := slices.Index(class.Finalizers, volumebinding.AttributesProtection); {
	case i < 0 && class.DeletionTimestamp == nil:
		class.Finalizers = append(class.Finalizers, volumebinding.AttributesProtection)
	case i >= 0 && class.DeletionTimestamp != nil && len(c.claims.ByIndex(classIndex, req.Name))+len(c.volumes.ByIndex(classIndex, req.Name)) == 0:
		// The caches may lack a PVC or a volume that was created just before the deletion.
		if used, err := c.inUse(ctx, req.Name); used || err != nil {
			return controller.Result{RequeueAfter: cacheLag}, err
		}
		class.Finalizers = slices.Delete(class.Finalizers, i, i+1)
	default:
		return controller.Result{}, nil
	}
	// After a conflict, the watch event triggers the next reconcile.
	if _, err := sdk.Update(ctx, c.client, class); err != nil && !apierrors.IsConflict(err) && !apierrors.IsNotFound(err) {
		return controller.Result{}, fmt.Errorf("update the finalizers of VolumeAttributesClass %s: %w", req.Name, err)
	}
	return controller.Result{}, nil
}

// inUse asks the API server whether a PVC or a PersistentVolume refers to a class.
func (c *Controller) inUse(ctx context.Context, class string) (bool, error) {
	if used, err := anyRefers(ctx, c.client, ofClaim, class); used || err != nil {
		return used, err
	}
	return anyRefers(ctx, c.client, ofVolume, class)
}

func anyRefers[T sdk.Object](ctx context.Context, client *sdk.Client, classes func(T) []string, class string) (bool, error) {
	for obj, err := range sdk.All[T](ctx, client, sdk.ListOptions{}) {
		if err != nil {
			return false, fmt.Errorf("list the users of VolumeAttributesClass %s: %w", class, err)
		}
		if slices.Contains(classes(obj), class) {
			return true, nil
		}
	}
	return false, nil
}
