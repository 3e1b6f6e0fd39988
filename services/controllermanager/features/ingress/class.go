package ingress

import (
	"context"
	"fmt"

	networkingv1 "k8s.io/api/networking/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/internal/model/ingressclass"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/controller"
	"github.com/musterhq/muster/services/controllermanager/features/ingress/configstore"
	"github.com/musterhq/muster/services/controllermanager/features/ingress/warnings"
)

// Class creates the IngressClass from which users and Helm charts learn that Ingresses are served. It never
// modifies an existing class, so an administrator may mark the class as the default.
type Class struct {
	ingressCache
	findings *warnings.Source
}

// newClass must be called before the caches run.
func newClass(cfg shared) *Class {
	c := newIngressCache(cfg)
	return &Class{c, cfg.Reporter.Source(warnings.In(c.classes))}
}

// Name implements controller.Controller.
func (c *Class) Name() string { return "ingressclass" }

// Inputs implements controller.Controller.
func (c *Class) Inputs() []controller.Input {
	return []controller.Input{
		controller.For(controller.Self[*networkingv1.IngressClass]),
		controller.News("start", func(add func(controller.Request)) func() {
			add(controller.Request{Name: ingressclass.Muster})
			return func() {}
		}),
	}
}

// Outputs implements controller.Controller.
func (c *Class) Outputs() []string { return []string{"ingressclasses"} }

// Reconcile implements controller.Controller.
func (c *Class) Reconcile(ctx context.Context, key controller.Request) (controller.Result, error) {
	var err error
	var findings []warnings.Finding
	switch class, there := c.classes.Get("", key.Name); {
	case !there && key.Name == ingressclass.Muster && !c.Disabled:
		_, err = sdk.Create(ctx, c.Client, &networkingv1.IngressClass{
			Name: key.Name, Labels: map[string]string{configstore.ManagedBy: configstore.Manager},
			Spec: networkingv1.IngressClassSpec{Controller: ingressclass.Controller},
		})
	case !there || class.Spec.Controller != ingressclass.Controller:
	case c.Disabled && key.Name == ingressclass.Muster && class.Labels[configstore.ManagedBy] == configstore.Manager:
		err = sdk.Delete[*networkingv1.IngressClass](ctx, c.Client, "", key.Name, sdk.DeleteOptions{UID: class.UID})
	case class.Spec.Parameters != nil:
		findings = []warnings.Finding{{Object: class, Reason: "UnusedParameters", Message: "spec.parameters has no effect: configure each Ingress with annotations"}}
	}
	c.findings.Report(key, findings)
	if err != nil && !apierrors.IsAlreadyExists(err) && !apierrors.IsNotFound(err) {
		return controller.Result{}, fmt.Errorf("reconcile IngressClass %s: %w", key.Name, err)
	}
	return controller.Result{}, nil
}
