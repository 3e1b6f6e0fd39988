package ingress

import (
	"context"
	"fmt"
	"time"

	networkingv1 "k8s.io/api/networking/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/internal/model/ingressclass"
	"github.com/musterhq/muster/internal/model/ingressconfig"
	"github.com/musterhq/muster/internal/model/warning"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/controller"
	"github.com/musterhq/muster/services/controllermanager/features/ingress/annotations"
	"github.com/musterhq/muster/services/controllermanager/features/ingress/configstore"
	"github.com/musterhq/muster/services/controllermanager/features/ingress/translate"
	"github.com/musterhq/muster/services/controllermanager/features/ingress/warnings"
)

// addressGracePeriod is how long an Ingress may lack an address before it gets a warning.
const addressGracePeriod = time.Minute

// Status writes the frontend's addresses to the status of the Ingresses that Muster serves.
type Status struct {
	ingressCache
	frontends *configstore.Frontends
	findings  *warnings.Source
}

// newStatus must be called before the caches run.
func newStatus(cfg shared) *Status {
	c := newIngressCache(cfg)
	return &Status{ingressCache: c, frontends: configstore.NewFrontends(cfg.Caches), findings: cfg.Reporter.Source(warnings.In(c.ingresses))}
}

// Name implements controller.Controller.
func (c *Status) Name() string { return "ingressstatus" }

// Inputs implements controller.Controller.
func (c *Status) Inputs() []controller.Input {
	keys := func(ingresses []*networkingv1.Ingress) (out []controller.Request) {
		for _, ing := range ingresses {
			out = append(out, controller.Self(ing)...)
		}
		return out
	}
	return append(c.frontends.Inputs(func(frontend string) []controller.Request {
		if frontend != ingressconfig.IngressFrontend {
			return nil
		}
		return keys(c.ingresses.List())
	}),
		controller.For(controller.Self[*networkingv1.Ingress]),
		controller.For(func(class *networkingv1.IngressClass) []controller.Request { return keys(c.affectedByClass(class)) }),
	)
}

// Outputs implements controller.Controller.
func (c *Status) Outputs() []string { return []string{"ingresses/status"} }

// Reconcile implements controller.Controller.
func (c *Status) Reconcile(ctx context.Context, key controller.Request) (controller.Result, error) {
	ing, ok := c.ingresses.Get(key.Namespace, key.Name)
	if !ok {
		c.findings.Report(key, nil)
		return controller.Result{}, nil
	}
	_, known := c.classes.Get("", ingressclass.Of(ing))
	v := decideStatus(ing, len(c.ours(ing)) > 0, !known && !c.Disabled, c.frontends.Status(ingressconfig.IngressFrontend))
	var findings []translate.Finding
	wait := addressGracePeriod - time.Since(ing.CreationTimestamp.Time)
	if v.problem.Reason != "" && (wait <= 0 || !v.transient) {
		findings = append(findings, translate.Finding{Ingress: ing, Finding: v.problem})
	}
	c.findings.Report(key, toWarnings(findings))
	var result controller.Result
	if v.transient && wait > 0 {
		result.RequeueAfter = wait
	}
	return result, c.write(ctx, ing, v.addresses)
}

// desiredStatus is the status that an Ingress should have, and its problem, if any.
type desiredStatus struct {
	addresses []networkingv1.IngressLoadBalancerIngress
	problem   annotations.Finding
	// transient is set if the problem is normal for a new Ingress.
	transient bool
}

func decideStatus(ing *networkingv1.Ingress, ours, unknownClass bool, frontend configstore.Status) desiredStatus {
	v := desiredStatus{addresses: ing.Status.LoadBalancer.Ingress}
	class, others := ingressclass.Of(ing), ingressclass.AddressedByAnother(ing)
	switch {
	case others && ours && class == "":
		// Another controller also serves Ingresses without a class, and would overwrite the addresses again.
		v.problem = annotations.Finding{Reason: "ServedTwice", Message: "another ingress controller has written this Ingress's addresses: set ingressClassName to select one controller"}
	case ours && len(v.addresses) == 0 && len(frontend.Addresses) > 0 && !frontend.Ready:
		// Clients use an address as soon as it appears. Existing addresses are kept, because DNS records follow them.
		message := "no proxy is ready: see kubectl get pods -n " + ingressconfig.Namespace
		v.problem = frontendProblem(configstore.ReasonPending, message)
		v.transient = true
	case ours:
		v.addresses = nil
		for _, a := range frontend.Addresses {
			v.addresses = append(v.addresses, networkingv1.IngressLoadBalancerIngress{IP: a.IP, Hostname: a.Hostname})
		}
		v.problem = frontendProblem(frontend.Reason, frontend.Message)
		v.transient = frontend.Reason == configstore.ReasonPending
	case unknownClass && (class == "" || class == ingressclass.Nginx):
		message := "another ingress controller appears to serve this Ingress: to use Muster, set ingressClassName to " + ingressclass.Muster + ", or see docs/how-to/ingress.md"
		v.problem = annotations.Finding{Reason: "LeftToAnother", Message: message, Note: true}
	case unknownClass && !others:
		message := fmt.Sprintf("there is no IngressClass %q: install its controller, or set ingressClassName to %s", class, ingressclass.Muster)
		v.problem = annotations.Finding{Reason: "UnknownClass", Message: message, Cause: warning.RouteRejected(finding.MissingParent)}
	}
	if !ours && !others {
		v.addresses = nil
	}
	return v
}

// frontendProblem returns the warning for a reason in configstore.Status. The load balancer's reasons have no cause,
// because they are problems of the frontend's Service.
func frontendProblem(reason, message string) annotations.Finding {
	problem := annotations.Finding{Reason: reason, Message: message}
	switch reason {
	case configstore.ReasonPending:
		problem.Cause = warning.RoutePending()
	case configstore.ReasonRefused:
		problem.Cause = warning.RouteRejected("")
	}
	return problem
}

// write updates the status of the Ingress as it was read. A conflicting change triggers another reconcile.
func (c *Status) write(ctx context.Context, ing *networkingv1.Ingress, addresses []networkingv1.IngressLoadBalancerIngress) error {
	if equality.Semantic.DeepEqual(ing.Status.LoadBalancer.Ingress, addresses) {
		return nil
	}
	next := ing.DeepCopy()
	next.Status.LoadBalancer.Ingress = addresses
	_, err := sdk.UpdateStatus(ctx, c.Client, next, sdk.FieldManager(ingressclass.Manager))
	if err != nil && !apierrors.IsNotFound(err) && !apierrors.IsConflict(err) {
		return fmt.Errorf("update status of Ingress %s/%s: %w", ing.Namespace, ing.Name, err)
	}
	return nil
}
