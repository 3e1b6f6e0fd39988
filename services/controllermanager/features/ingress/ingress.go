// Package ingress runs the controllers that configure the built-in ingress proxy. New creates all of them.
//
// This package holds the controllers for Ingress objects. Routes stores a shard for each hostname, Status
// publishes the proxies' addresses, and Class creates the IngressClass. They are separate so that thousands
// of status updates cannot delay a route. DESIGN.md describes the subpackages.
package ingress

import (
	"slices"

	networkingv1 "k8s.io/api/networking/v1"

	"github.com/musterhq/muster/internal/model/ingressclass"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/controller"
	"github.com/musterhq/muster/sdk/informer"
	"github.com/musterhq/muster/services/controllermanager/features/ingress/boundary"
	"github.com/musterhq/muster/services/controllermanager/features/ingress/configstore"
	"github.com/musterhq/muster/services/controllermanager/features/ingress/translate"
	"github.com/musterhq/muster/services/controllermanager/features/ingress/warnings"
)

// shared holds the dependencies of the Ingress controllers.
type shared struct {
	Client     *sdk.Client
	Caches     *controller.Caches
	Reporter   *warnings.Reporter
	Secrets    *configstore.Secrets
	ConfigMaps *configstore.ConfigMaps
	Boundary   *boundary.Cluster
	// Disabled stops serving all Ingresses, and removes what was created for them.
	Disabled bool
}

// ingressCache gives access to the cached Ingresses and IngressClasses.
type ingressCache struct {
	shared
	ingresses *informer.Informer[*networkingv1.Ingress]
	classes   *informer.Informer[*networkingv1.IngressClass]
}

func newIngressCache(cfg shared) ingressCache {
	return ingressCache{cfg, controller.Cache[*networkingv1.Ingress](cfg.Caches), controller.Cache[*networkingv1.IngressClass](cfg.Caches)}
}

// toWarnings converts findings for the warning reporter.
func toWarnings(findings []translate.Finding) (out []warnings.Finding) {
	for _, f := range findings {
		out = append(out, warnings.Finding{Object: f.Ingress, Reason: f.Reason, Message: f.Message, Cause: f.Cause, Note: f.Note})
	}
	return out
}

// ours filters the list down to the Ingresses that Muster serves.
func (c *ingressCache) ours(ingresses ...*networkingv1.Ingress) []*networkingv1.Ingress {
	classes := c.classes.List()
	return slices.DeleteFunc(ingresses, func(ing *networkingv1.Ingress) bool { return c.Disabled || !ingressclass.Ours(ing, classes) })
}

// Ours reports whether Muster serves an Ingress.
func (c *ingressCache) Ours(ing *networkingv1.Ingress) bool { return len(c.ours(ing)) > 0 }

// affectedByClass returns the Ingresses whose controller may depend on a class.
func (c *ingressCache) affectedByClass(class *networkingv1.IngressClass) []*networkingv1.Ingress {
	return slices.DeleteFunc(c.ingresses.List(), func(ing *networkingv1.Ingress) bool {
		name := ingressclass.Of(ing)
		return name != "" && name != ingressclass.Nginx && name != class.Name
	})
}
