package endpoints

import (
	"context"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/controller"
	"github.com/musterhq/muster/sdk/informer"
	"github.com/musterhq/muster/services/controllermanager/internal/backend"
)

// Controller applies the results of Decide.
type Controller struct {
	client    *sdk.Client
	source    *backend.Source
	services  *informer.Informer[*corev1.Service]
	endpoints *informer.Informer[*corev1.Endpoints]

	// orphaned holds the names of deleted Services. Standby instances record them too, in case the leader
	// fails before it deletes their Endpoints.
	orphaned *lru.Cache[controller.Request, struct{}]
	begun    time.Time
}

// maxOrphans limits the size of orphaned.
const maxOrphans = 4096

// New creates the controller. Call it before the caches run.
func New(client *sdk.Client, caches *controller.Caches) *Controller {
	orphaned, err := lru.New[controller.Request, struct{}](maxOrphans)
	if err != nil {
		panic(err) // only fails for a size below 1
	}
	c := &Controller{
		client: client, source: backend.NewSource(caches),
		services: controller.Cache[*corev1.Service](caches), endpoints: controller.Cache[*corev1.Endpoints](caches),
		orphaned: orphaned, begun: time.Now(),
	}
	c.services.OnChange(func(old, svc *corev1.Service) {
		if svc == nil {
			c.orphaned.Add(controller.Request{Namespace: old.Namespace, Name: old.Name}, struct{}{})
		}
	})
	return c
}

// Name implements controller.Controller.
func (c *Controller) Name() string { return "endpoints" }

// Inputs implements controller.Controller.
func (c *Controller) Inputs() []controller.Input {
	return append(c.source.Inputs(), controller.For(controller.Self[*corev1.Endpoints]))
}

// Outputs implements controller.Controller.
func (c *Controller) Outputs() []string { return []string{"endpoints"} }

// Reconcile implements controller.Controller.
func (c *Controller) Reconcile(ctx context.Context, req controller.Request) (controller.Result, error) {
	present, exists := c.endpoints.Get(req.Namespace, req.Name)
	svc, ok := c.source.Service(req)
	if !ok {
		if c.manuallyManaged(req) {
			c.orphaned.Remove(req)
			return controller.Result{}, c.release(ctx, present, exists)
		}
		return controller.Result{}, c.remove(ctx, req, present, exists)
	}
	if !exists {
		present = nil
	}
	want := Decide(svc, c.source.Backends(svc), present)
	var err error
	switch {
	case !exists:
		_, err = sdk.Create(ctx, c.client, want)
	case !equality.Semantic.DeepEqual(present, want):
		_, err = sdk.Update(ctx, c.client, want)
	}
	return controller.Result{}, err
}

// manuallyManaged reports whether the Service exists and another client manages its Endpoints.
func (c *Controller) manuallyManaged(req controller.Request) bool {
	svc, ok := c.services.Get(req.Namespace, req.Name)
	return ok && svc.DeletionTimestamp == nil && svc.Spec.Type != corev1.ServiceTypeExternalName
}

// release stops managing the Endpoints of a Service that lost its selector, and keeps their addresses.
func (c *Controller) release(ctx context.Context, present *corev1.Endpoints, exists bool) error {
	if !exists || present.Labels[managedByLabel] != managedBy {
		return nil
	}
	released := present.DeepCopy()
	delete(released.Labels, managedByLabel)
	_, err := sdk.Update(ctx, c.client, released)
	return err
}

// remove deletes any Endpoints of a deleted Service, and managed Endpoints that a Service no longer needs.
func (c *Controller) remove(ctx context.Context, req controller.Request, present *corev1.Endpoints, exists bool) error {
	if !exists {
		c.orphaned.Remove(req)
		return nil
	}
	if present.Labels[managedByLabel] != managedBy {
		if orphan, err := c.orphan(ctx, req, present); !orphan || err != nil {
			return err
		}
	}
	err := sdk.Delete[*corev1.Endpoints](ctx, c.client, present.Namespace, present.Name,
		sdk.DeleteOptions{UID: present.UID, ResourceVersion: present.ResourceVersion})
	if err != nil && !apierrors.IsNotFound(err) {
		return err
	}
	c.orphaned.Remove(req)
	return nil
}

// orphan reports whether manually managed Endpoints have lost their Service. Endpoints that never had one
// stay, because the Service may be next in the manifest. As in Kubernetes, leftovers from before this process
// started are deleted, except for leader election locks.
func (c *Controller) orphan(ctx context.Context, req controller.Request, ep *corev1.Endpoints) (bool, error) {
	if _, elects := ep.Annotations[leaderAnnotation]; elects || (!c.orphaned.Contains(req) && !ep.CreationTimestamp.Time.Before(c.begun)) {
		return false, nil
	}
	// The cache may not have a new service of that name yet.
	_, err := sdk.Get[*corev1.Service](ctx, c.client, ep.Namespace, ep.Name)
	if apierrors.IsNotFound(err) {
		return true, nil
	}
	if err == nil {
		c.orphaned.Remove(req)
	}
	return false, err
}

// leaderAnnotation is on Endpoints that serve as a lock and belong to no service.
const leaderAnnotation = "control-plane.alpha.kubernetes.io/leader"
