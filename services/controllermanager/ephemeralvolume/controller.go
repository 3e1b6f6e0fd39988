// Package ephemeralvolume creates the PersistentVolumeClaims (PVCs) of generic ephemeral volumes. A pod owns
// its PVCs, so they are deleted with it.
package ephemeralvolume

import (
	"context"
	"errors"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/component-helpers/storage/ephemeral"

	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/controller"
	"github.com/musterhq/muster/sdk/informer"
	"github.com/musterhq/muster/services/controllermanager/internal/podcontrol"
)

// Controller creates the PVCs of pods' ephemeral volumes.
type Controller struct {
	client *sdk.Client
	events podcontrol.Recorder
	pods   *informer.Informer[*corev1.Pod]
	claims *informer.Informer[*corev1.PersistentVolumeClaim]
}

// New creates the controller. Call it before the caches run.
func New(client *sdk.Client, caches *controller.Caches, events podcontrol.Recorder) *Controller {
	return &Controller{client: client, events: events,
		pods: controller.Cache[*corev1.Pod](caches), claims: controller.Cache[*corev1.PersistentVolumeClaim](caches)}
}

// Name implements controller.Controller.
func (c *Controller) Name() string { return "ephemeralvolume" }

// Inputs implements controller.Controller.
func (c *Controller) Inputs() []controller.Input {
	return []controller.Input{
		controller.For(func(pod *corev1.Pod) []controller.Request {
			if !slices.ContainsFunc(pod.Spec.Volumes, isEphemeral) {
				return nil
			}
			return controller.Self(pod)
		}),
		controller.For(controller.ControlledBy[*corev1.PersistentVolumeClaim](corev1.SchemeGroupVersion.WithKind("Pod").GroupKind())),
	}
}

func isEphemeral(v corev1.Volume) bool { return v.Ephemeral != nil }

// Outputs implements controller.Controller.
func (c *Controller) Outputs() []string { return []string{controller.Shared("persistentvolumeclaims")} }

// Reconcile implements controller.Controller.
func (c *Controller) Reconcile(ctx context.Context, req controller.Request) (controller.Result, error) {
	pod, ok := c.pods.Get(req.Namespace, req.Name)
	if !ok || !podstate.Active(pod) {
		return controller.Result{}, nil
	}
	var errs []error
	for i := range pod.Spec.Volumes {
		if v := &pod.Spec.Volumes[i]; isEphemeral(*v) {
			if err := c.ensure(ctx, pod, v); err != nil {
				c.events.Event(pod, corev1.EventTypeWarning, "FailedBinding", "ephemeral volume %s: %v", v.Name, err)
				errs = append(errs, err)
			}
		}
	}
	return controller.Result{}, errors.Join(errs...)
}

// ensure creates a volume's PVC. An existing PVC that the pod does not own holds other data, and is an error.
func (c *Controller) ensure(ctx context.Context, pod *corev1.Pod, v *corev1.Volume) error {
	claim, ok := c.claims.Get(pod.Namespace, ephemeral.VolumeClaimName(pod, v))
	if ok {
		return ephemeral.VolumeIsForPod(pod, claim)
	}
	claim = ClaimOf(pod, v)
	_, err := sdk.Create(ctx, c.client, claim)
	if apierrors.IsAlreadyExists(err) {
		if claim, err = sdk.Get[*corev1.PersistentVolumeClaim](ctx, c.client, claim.Namespace, claim.Name); err == nil {
			return ephemeral.VolumeIsForPod(pod, claim)
		}
	}
	if err != nil {
		return fmt.Errorf("create PVC %s: %w", ephemeral.VolumeClaimName(pod, v), err)
	}
	return nil
}

// ClaimOf returns the PVC for an ephemeral volume of the pod.
func ClaimOf(pod *corev1.Pod, v *corev1.Volume) *corev1.PersistentVolumeClaim {
	template := v.Ephemeral.VolumeClaimTemplate.DeepCopy()
	return &corev1.PersistentVolumeClaim{
		Namespace: pod.Namespace, Name: ephemeral.VolumeClaimName(pod, v), Labels: template.Labels, Annotations: template.Annotations,
		OwnerReferences: []metav1.OwnerReference{*metav1.NewControllerRef(pod, corev1.SchemeGroupVersion.WithKind("Pod"))},
		Spec:            template.Spec,
	}
}
