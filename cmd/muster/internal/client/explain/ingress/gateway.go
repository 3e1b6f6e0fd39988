package ingress

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	networkingv1 "k8s.io/api/networking/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/utils/ptr"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/services/controllermanager/features/ingress/gateway/translate"
)

// Gateway explains a Gateway.
func Gateway(ctx context.Context, client *sdk.Client, namespace, name string) (Explanation, error) {
	g := &gatewayv1.Gateway{}
	u, err := key{"Gateway", namespace, name}.into(ctx, client, g)
	if err != nil {
		return Explanation{}, err
	}
	q := begin(client, "Gateway", namespace, name)
	if !q.missingParent(ctx, u) {
		q.conditions(g, g.Status.Conditions, "Accepted", "Programmed", "ResolvedRefs")
	}
	q.gateway(ctx, g)
	for _, l := range g.Spec.Listeners {
		q.listener(ctx, g, l)
	}
	return q.end(ctx, g)
}

// HTTPRoute explains an HTTPRoute.
func HTTPRoute(ctx context.Context, client *sdk.Client, namespace, name string) (Explanation, error) {
	r := &gatewayv1.HTTPRoute{}
	u, err := key{"HTTPRoute", namespace, name}.into(ctx, client, r)
	if err != nil {
		return Explanation{}, err
	}
	q := begin(client, "HTTPRoute", namespace, name)
	if len(r.Spec.ParentRefs) == 0 {
		q.problemf("the route has no parent: name a Gateway in spec.parentRefs")
	}
	missingParent := q.missingParent(ctx, u)
	for _, ref := range r.Spec.ParentRefs {
		k, known := parentOf(namespace, ref)
		q.Parents = appendNew(q.Parents, k.String())
		if known {
			q.parent(ctx, k, r, ref)
			q.parentConditions(r, ref, missingParent)
		} else if why := Mistyped(ref); why != "" {
			q.problemf("%s", why)
		} else {
			q.foreign = true // for example the Service of a service mesh
		}
	}
	for i, rule := range r.Spec.Rules {
		q.rule(ctx, i, rule)
	}
	q.conflictingRoutes(ctx, r)
	return q.end(ctx, r)
}

// missingParent reports a missing GatewayClass or parent.
func (q *explainer) missingParent(ctx context.Context, u *unstructured.Unstructured) bool {
	why := Missing(ctx, q.client, u)
	if why != "" {
		q.problemf("%s: create it, or correct the reference", why)
	}
	return why != ""
}

// conditions reports the first of the named conditions that shows a problem. The first name must be present.
func (q *explainer) conditions(of metav1.Object, all []metav1.Condition, names ...string) {
	for i, name := range names {
		switch c := meta.FindStatusCondition(all, name); {
		case c == nil && i > 0:
			continue
		case c == nil || c.ObservedGeneration < of.GetGeneration():
			q.problemf("no controller has processed the current generation: check that the controller of the GatewayClass is running")
		case (c.Status == metav1.ConditionTrue) == (name == "PartiallyInvalid") || c.Reason == string(gatewayv1.GatewayReasonListenersNotValid):
			q.found(q.route.Rejected(cmp.Or(c.Message, c.Reason)), "")
		default:
			continue
		}
		return
	}
}

// gateway adds a Gateway's class and addresses, and the proxies if Muster serves the Gateway.
func (q *explainer) gateway(ctx context.Context, g *gatewayv1.Gateway) {
	for _, a := range g.Status.Addresses {
		q.Addresses = appendNew(q.Addresses, a.Value)
	}
	class, words := &gatewayv1.GatewayClass{}, string(g.Spec.GatewayClassName)
	switch _, err := (key{kind: "GatewayClass", name: words}).into(ctx, q.client, class); {
	case !q.read("GatewayClasses", err):
	case class.Spec.ControllerName != translate.ControllerName:
		words, q.foreign = words+", served by "+string(class.Spec.ControllerName), true
	case meta.IsStatusConditionTrue(g.Status.Conditions, "Accepted"):
		q.proxies(ctx)
		fallthrough
	default:
		words += ", served by Muster"
	}
	if q.Kind == "Gateway" {
		q.Class = words
	}
}

// parentConditions reports the problems in a route's status for one parent. If explained is set, a missing
// status is not reported.
func (q *explainer) parentConditions(r *gatewayv1.HTTPRoute, ref gatewayv1.ParentReference, explained bool) {
	k, _ := parentOf(r.Namespace, ref)
	var status gatewayv1.RouteParentStatus
	for _, p := range r.Status.Parents {
		if o, _ := parentOf(r.Namespace, p.ParentRef); o == k && ptr.Equal(p.ParentRef.SectionName, ref.SectionName) && ptr.Equal(p.ParentRef.Port, ref.Port) {
			status = p
		}
	}
	if status.Conditions != nil || !explained {
		q.conditions(r, status.Conditions, "Accepted", "ResolvedRefs", "PartiallyInvalid")
	}
	if message := translate.Shadowed(status); message != "" {
		q.problemf("%s accepts the route, %s: attach the route there, or change its hostnames", k, message)
	}
	refs := meta.FindStatusCondition(status.Conditions, "ResolvedRefs")
	if status.ControllerName == translate.ControllerName && refs != nil && refs.Reason == string(gatewayv1.RouteReasonBackendNotFound) {
		q.backendNotFound = q.route.Rejected(refs.Message)
	}
}

func (q *explainer) rule(ctx context.Context, index int, rule gatewayv1.HTTPRouteRule) {
	name, weights := fmt.Sprint(index), int32(0)
	for _, m := range rule.Matches {
		if m.Path != nil {
			name += " " + ptr.Deref(m.Path.Value, "/")
		}
	}
	for _, ref := range rule.BackendRefs {
		weight := ptr.Deref(ref.Weight, 1)
		weights += weight
		if weight == 0 || ptr.Deref(ref.Group, "") != "" || ptr.Deref(ref.Kind, "Service") != "Service" {
			q.Backends = append(q.Backends, Backend{Rule: name, Service: string(ref.Name), Ready: []string{}, Note: "gets no requests"})
			continue
		}
		namespace := ptr.Deref(ref.Namespace, gatewayv1.Namespace(q.Namespace))
		q.backend(ctx, name, target{string(namespace), string(ref.Name), networkingv1.ServiceBackendPort{Number: ptr.Deref(ref.Port, 0)}})
	}
	if weights == 0 && !slices.ContainsFunc(rule.Filters, func(f gatewayv1.HTTPRouteFilter) bool { return f.RequestRedirect != nil }) {
		q.problemf("spec.rules[%d] returns 500: add a backend with a nonzero weight", index)
	}
}
