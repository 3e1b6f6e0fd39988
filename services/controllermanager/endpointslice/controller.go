package endpointslice

import (
	"context"
	"slices"

	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/process/batch"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/controller"
	"github.com/musterhq/muster/sdk/informer"
	"github.com/musterhq/muster/services/controllermanager/internal/backend"
)

const serviceIndex = "service"

// Controller applies the plans of Decide, in one transaction per reconcile.
type Controller struct {
	client *sdk.Client
	source *backend.Source
	slices *informer.Informer[*discoveryv1.EndpointSlice]
}

// New creates the controller. Call it before the caches run.
func New(client *sdk.Client, caches *controller.Caches) *Controller {
	c := &Controller{client: client, source: backend.NewSource(caches), slices: controller.Cache[*discoveryv1.EndpointSlice](caches)}
	c.slices.AddIndex(serviceIndex, func(s *discoveryv1.EndpointSlice) []string {
		if name := serviceOf(s); name != "" {
			return []string{s.Namespace + "/" + name}
		}
		return nil
	})
	return c
}

// serviceOf returns the Service name of a slice that this controller manages, or "".
func serviceOf(s *discoveryv1.EndpointSlice) string {
	if s.Labels[discoveryv1.LabelManagedBy] != ManagedBy {
		return ""
	}
	return s.Labels[discoveryv1.LabelServiceName]
}

// Name implements controller.Controller.
func (c *Controller) Name() string { return "endpointslice" }

// Inputs implements controller.Controller.
func (c *Controller) Inputs() []controller.Input {
	return append(c.source.Inputs(), controller.For(func(s *discoveryv1.EndpointSlice) []controller.Request {
		if name := serviceOf(s); name != "" {
			return []controller.Request{{Namespace: s.Namespace, Name: name}}
		}
		return nil
	}))
}

// Outputs implements controller.Controller.
func (c *Controller) Outputs() []string { return []string{controller.Shared("endpointslices")} }

// Reconcile implements controller.Controller.
func (c *Controller) Reconcile(ctx context.Context, req controller.Request) (controller.Result, error) {
	existing := c.slices.ByIndex(serviceIndex, req.Namespace+"/"+req.Name)
	var plan Plan
	if svc, ok := c.source.Service(req); ok {
		var release func()
		ctx, release = batch.Admit(ctx, svc.Size())
		defer release()
		plan = Decide(svc, c.source.Backends(svc), existing, c.source.Zone)
	} else {
		plan.Delete = slices.DeleteFunc(slices.Clone(existing), copied)
	}
	return controller.Result{}, plan.Apply(ctx, c.client)
}

// copied reports whether a client copied the slice, including its managed-by label. Managed slices have an owner.
func copied(s *discoveryv1.EndpointSlice) bool { return metav1.GetControllerOf(s) == nil }

// transactionBytes is the encoded size from which a plan is split. It is enough for 10,000 ordinary endpoints.
const transactionBytes = 4 * batch.MaxBytes

// Apply applies the plan in one transaction. Only a plan of very many or very large slices takes several, in order.
func (p Plan) Apply(ctx context.Context, client *sdk.Client) error {
	var ops []sdk.Operation
	bytes := 0
	all := slices.Concat(p.Create, p.Update, p.Delete)
	for i, s := range all {
		switch {
		case i < len(p.Create):
			ops = append(ops, sdk.CreateOp(s))
		case i < len(p.Create)+len(p.Update):
			ops = append(ops, sdk.UpdateOp(s))
		default:
			ops = append(ops, sdk.DeleteOp[*discoveryv1.EndpointSlice](s.Namespace, s.Name,
				sdk.DeleteOptions{UID: s.UID, ResourceVersion: s.ResourceVersion}))
		}
		bytes += s.Size()
		if i+1 < len(all) && bytes < transactionBytes && len(ops) < sdk.MaxOperations {
			continue
		}
		if _, err := client.Transact(ctx, ops...); err != nil {
			return err
		}
		ops, bytes = nil, 0
	}
	return nil
}
