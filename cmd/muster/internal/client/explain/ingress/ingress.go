package ingress

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/internal/model/ingressclass"
	"github.com/musterhq/muster/internal/model/ingressconfig"
	"github.com/musterhq/muster/internal/model/lbpool"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/services/controllermanager/features/ingress/acme/request"
)

// Class reports whether Muster serves an Ingress.
type Class struct {
	// Unserved says why Muster does not serve the Ingress, and is otherwise empty.
	Unserved string
	// Off is set if Muster would serve the Ingress, but its IngressClass is missing, so ingress must be disabled.
	Off bool
}

// ClassOf evaluates an Ingress against all IngressClasses.
func ClassOf(ing *networkingv1.Ingress, classes []*networkingv1.IngressClass) Class {
	find := func(name string) int {
		return slices.IndexFunc(classes, func(c *networkingv1.IngressClass) bool { return c.Name == name })
	}
	name := ingressclass.Of(ing)
	switch ours := ingressclass.Ours(ing, classes); {
	case ours && find(ingressclass.Muster) < 0:
		return Class{Off: true, Unserved: "Muster's ingress is disabled (there is no IngressClass " + ingressclass.Muster +
			"): remove ingress from the servers' disable setting, or install another ingress controller"}
	case ours:
		return Class{}
	case find(name) >= 0:
		return Class{Unserved: fmt.Sprintf("its class %s belongs to the controller %s", name, classes[find(name)].Spec.Controller)}
	case name == "" || name == ingressclass.Nginx:
		return Class{Unserved: "it is left to another ingress controller: to use Muster, set ingressClassName to " + ingressclass.Muster}
	}
	return Class{Unserved: fmt.Sprintf("there is no IngressClass %s: install its controller, or set ingressClassName to %s", name, ingressclass.Muster)}
}

// Ingress explains an Ingress.
func Ingress(ctx context.Context, client *sdk.Client, namespace, name string) (Explanation, error) {
	ing, err := sdk.Get[*networkingv1.Ingress](ctx, client, namespace, name)
	if err != nil {
		return Explanation{}, err
	}
	q := begin(client, "Ingress", namespace, name)
	for _, a := range ing.Status.LoadBalancer.Ingress {
		q.Addresses = append(q.Addresses, cmp.Or(a.IP, a.Hostname))
	}
	q.route.Ingress = ing
	q.foreign = seemsForeign(ing)
	q.ingressClass(ctx, ing)
	if len(q.Addresses) == 0 && len(q.Problems) == 0 {
		q.problemf("the Ingress has no address yet: if this persists, check its class, or as an administrator run `muster explain service -n %s %s`", ingressconfig.Namespace, ingressconfig.IngressFrontend)
	}
	q.annotations(ctx, ing)
	if !q.settings.Passthrough {
		q.ingressTLS(ctx, ing)
	}
	for _, rule := range ing.Spec.Rules {
		if rule.HTTP == nil && ing.Spec.DefaultBackend == nil {
			q.hintf("the rule for %s has no paths: put http at the same level as host, without a dash before it", cmp.Or(rule.Host, "*"))
		}
	}
	for at, backend := range backendsOf(ing) {
		q.ingressBackend(ctx, at, backend)
	}
	return q.end(ctx, ing)
}

// Faults returns why an Ingress that Muster serves returns 503 although it has an address. It finds only the
// causes that are visible as soon as the Ingress and its Services are stored.
func Faults(ctx context.Context, client *sdk.Client, ing *networkingv1.Ingress) []string {
	if seemsForeign(ing) {
		return nil
	}
	q := begin(client, "Ingress", ing.Namespace, ing.Name)
	q.route.Ingress = ing
	q.annotations(ctx, ing)
	seen := map[networkingv1.IngressServiceBackend]bool{}
	for at, b := range backendsOf(ing) {
		if b.Service != nil && q.unused(at) == "" && !seen[*b.Service] {
			seen[*b.Service] = true
			q.locate(ctx, target{ing.Namespace, b.Service.Name, b.Service.Port})
		}
	}
	return q.Problems
}

// seemsForeign reports whether another controller serves an Ingress, without reading the IngressClasses.
func seemsForeign(ing *networkingv1.Ingress) bool {
	return ingressclass.Of(ing) != ingressclass.Muster && ingressclass.AddressedByAnother(ing)
}

// place is the host and path of a backend. It is empty for the default backend.
type place struct{ host, path string }

func (p place) String() string {
	if p.path == "" {
		return "(default)"
	}
	return cmp.Or(p.host, "*") + p.path
}

// unused says why any backend at this place gets no requests, or returns "".
func (q *explainer) unused(at place) string {
	switch {
	case at.path != "" && q.excess[at.host]:
		return "gets no requests: the host exceeds the host limit"
	// rewrite-target does not apply to a default backend.
	case q.settings.Route.Filters.Redirect != nil || (q.settings.Location != nil && at.path != ""):
		return "gets no requests: they are redirected"
	}
	return ""
}

// backendsOf yields the backends of an Ingress.
func backendsOf(ing *networkingv1.Ingress) iter.Seq2[place, *networkingv1.IngressBackend] {
	return func(yield func(place, *networkingv1.IngressBackend) bool) {
		for _, rule := range ing.Spec.Rules {
			for _, path := range ptr.Deref(rule.HTTP, networkingv1.HTTPIngressRuleValue{}).Paths {
				if !yield(place{rule.Host, cmp.Or(path.Path, "/")}, &path.Backend) {
					return
				}
			}
		}
		if ing.Spec.DefaultBackend != nil {
			yield(place{}, ing.Spec.DefaultBackend)
		}
	}
}

func (q *explainer) ingressTLS(ctx context.Context, ing *networkingv1.Ingress) {
	var served []string
	for _, rule := range ing.Spec.Rules {
		if rule.Host != "" {
			served = appendNew(served, rule.Host)
		}
	}
	unlisted := slices.Clone(served)
	for _, t := range ing.Spec.TLS {
		unlisted = slices.DeleteFunc(unlisted, func(host string) bool {
			return len(t.Hosts) == 0 || slices.ContainsFunc(t.Hosts, func(listed string) bool { return covers(listed, host) })
		})
		if len(t.Hosts) == 0 && len(ing.Spec.TLS) == 1 { // The entry covers all hosts. With several entries, one match is enough.
			t.Hosts = served
		}
		if t.SecretName == "" {
			q.Certificates = append(q.Certificates, Certificate{Hosts: t.Hosts, State: "is not specified: a wildcard host's certificate or the default certificate is used"})
			continue
		}
		hosts := q.omitPrivateHosts(ctx, ing, t)
		if len(hosts) > 0 || len(t.Hosts) == 0 {
			q.certificate(ctx, q.Kind, q.Namespace, t.SecretName, hosts, ing.Annotations[request.Key] != "")
		}
	}
	if len(ing.Spec.TLS) > 0 && len(unlisted) > 0 {
		q.hintf("spec.tls does not list %s: if HTTPS fails there, add the host", strings.Join(unlisted, ", "))
	}
}

func (q *explainer) ingressClass(ctx context.Context, ing *networkingv1.Ingress) {
	q.Class = cmp.Or(ingressclass.Of(ing), "none")
	classes, err := sdk.List[*networkingv1.IngressClass](ctx, q.client, sdk.ListOptions{})
	if !q.read("IngressClasses", err) {
		return
	}
	class := ClassOf(ing, classes.Items)
	switch {
	case class.Unserved == "":
		q.Class += ", served by Muster"
		q.foreign = false
		q.proxies(ctx)
		q.ingressPorts(ctx)
	case ingressclass.AddressedByAnother(ing):
		q.Class += ", served by another controller"
	default:
		q.Class += ", not served by Muster"
		q.foreign = true
		q.problemf("no controller has assigned the Ingress an address; %s", class.Unserved)
	}
}

// ingressPorts reports the ports or addresses that the load balancer could not assign.
func (q *explainer) ingressPorts(ctx context.Context) {
	frontend, err := sdk.Get[*corev1.Service](ctx, q.client, ingressconfig.Namespace, ingressconfig.IngressFrontend)
	if !q.read("the load balancer", err) {
		return
	}
	if c := meta.FindStatusCondition(frontend.Status.Conditions, lbpool.Served); c != nil && c.Reason != lbpool.NoEndpoints {
		q.problemf("%s: see `muster explain service -n %s %s`", c.Message, ingressconfig.Namespace, ingressconfig.IngressFrontend)
	}
}

func (q *explainer) ingressBackend(ctx context.Context, at place, b *networkingv1.IngressBackend) {
	switch rule, unused := at.String(), q.unused(at); {
	case b.Service != nil && unused != "":
		q.Backends = append(q.Backends, Backend{Rule: rule, Service: b.Service.Name, Ready: []string{}, Note: unused})
	case b.Service != nil:
		q.backend(ctx, rule, target{q.Namespace, b.Service.Name, b.Service.Port})
	case b.Resource != nil:
		q.Backends = append(q.Backends, Backend{Rule: rule, Service: b.Resource.Kind + " " + b.Resource.Name, Ready: []string{}, Note: "not a Service"})
		if !q.foreign && unused == "" {
			q.problemf("%s has a resource backend: Muster supports only Service backends", rule)
		}
	}
}
