package translate

import (
	"cmp"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/musterhq/muster/internal/model/ingressconfig"
)

// policy is a BackendTLSPolicy.
type policy struct {
	*gatewayv1.BackendTLSPolicy
	tls ingressconfig.ClientTLS
	// invalid fails all connections. missed affects only one target.
	invalid, missed, unresolved *fault
	// ancestors counts, for each Gateway, the attachments that route to one of the policy's Services.
	ancestors map[*gateway]int
	// unlisted are the ancestors that do not fit into the status.
	unlisted []*gateway
}

// target applies a policy to a Service port, or to all ports if port is "".
type target struct {
	*policy
	port string
}

func (t *Translation) addPolicy(obj *gatewayv1.BackendTLSPolicy) {
	p, own := &policy{BackendTLSPolicy: obj, ancestors: map[*gateway]int{}}, referenceTo("BackendTLSPolicy", obj)
	t.policies[own] = p
	t.readPolicy(p)
	for _, ref := range obj.Spec.TargetRefs {
		to := reference{string(ref.Group), string(ref.Kind), obj.Namespace, string(ref.Name)}
		if !to.isCore("Service") {
			p.missed = cmp.Or(p.missed, faultf(gatewayv1.PolicyReasonInvalid, "%s: the target must be a Service", to))
			continue
		}
		key, port := types.NamespacedName{Namespace: to.namespace, Name: to.name}, text(ref.SectionName, "")
		if older := policyAt(t.targets[key], port); older != nil {
			p.missed = cmp.Or(p.missed, faultf(gatewayv1.PolicyReasonConflicted, "the BackendTLSPolicy %s is older and has the same target, %s", older.Name, to))
		}
		named := func(p corev1.ServicePort) bool { return p.Name == port }
		if port != "" && !slices.ContainsFunc(ptr.Deref(t.service(own, to), corev1.Service{}).Spec.Ports, named) {
			p.missed = cmp.Or(p.missed, faultf(gatewayv1.PolicyReasonTargetNotFound, "%s has no port named %s", to, port))
		}
		t.targets[key] = append(t.targets[key], target{p, port})
	}
}

func policyAt(targets []target, port string) *policy {
	if i := slices.IndexFunc(targets, func(t target) bool { return t.port == port }); i >= 0 {
		return targets[i].policy
	}
	return nil
}

func (t *Translation) readPolicy(p *policy) {
	v, from := p.Spec.Validation, referenceTo("BackendTLSPolicy", p)
	p.tls.ServerName = string(v.Hostname)
	for _, name := range v.SubjectAltNames {
		if name.Type == gatewayv1.URISubjectAltNameType {
			p.tls.URIs = append(p.tls.URIs, string(name.URI))
		} else {
			p.tls.DNSNames = append(p.tls.DNSNames, string(name.Hostname))
		}
	}
	var refs []reference
	for _, ref := range v.CACertificateRefs {
		refs = append(refs, from.with(&ref.Group, &ref.Kind, nil, ref.Name))
	}
	p.tls.CAs, p.unresolved = t.caBundle(from, refs, string(gatewayv1.BackendTLSPolicyReasonInvalidKind))
	switch {
	case len(p.Spec.Options) > 0:
		p.invalid = faultf(gatewayv1.PolicyReasonInvalid, "spec.options is not supported: remove it")
	case len(refs) == 0 && ptr.Deref(v.WellKnownCACertificates, "") != gatewayv1.WellKnownCACertificatesSystem:
		p.invalid = faultf(gatewayv1.PolicyReasonInvalid, "wellKnownCACertificates supports only System")
	case len(refs) > 0 && p.tls.CAs == "":
		p.invalid = faultf(gatewayv1.BackendTLSPolicyReasonNoValidCACertificate, "%s", p.unresolved.message)
	}
}

// policyOf returns the policy of a backend, or nil. A policy for the port overrides a policy for all ports.
func (s *ruleset) policyOf(b ingressconfig.Backend) *policy {
	targets := s.translation.targets[types.NamespacedName{Namespace: b.Namespace, Name: b.Service}]
	s.policies = append(s.policies, targets...)
	return cmp.Or(policyAt(targets, b.PortName), policyAt(targets, ""))
}

// secure applies the TLS of a backend's policy. If the policy is invalid, the backend fails instead of
// falling back to plain text.
func (s *ruleset) secure(b ingressconfig.Backend) ingressconfig.Backend {
	switch p := s.policyOf(b); {
	case p == nil:
	case p.invalid != nil || s.gateway.clientFault != nil:
		b.Status = s.failure()
	default:
		b.TLS = new(p.tls)
		b.TLS.Certificate = s.gateway.client
	}
	return b
}

// maxAncestors is the limit for a policy's status.
const maxAncestors = 16

func (u *updates) policy(p *policy) {
	var parentStatuses []parentStatus
	ancestors := slices.SortedFunc(maps.Keys(p.ancestors), func(a, b *gateway) int { return ageOf(a).compare(ageOf(b)) })
	for _, g := range ancestors {
		parentStatuses = append(parentStatuses, parentStatus{
			parentRef: gatewayv1.ParentReference{
				Group: new(gatewayv1.Group(gatewayv1.GroupName)), Kind: new(gatewayv1.Kind("Gateway")),
				Namespace: new(gatewayv1.Namespace(g.Namespace)), Name: gatewayv1.ObjectName(g.Name),
			},
			conditions: []metav1.Condition{unless(accepted, cmp.Or(p.missed, p.invalid)), unless(resolvedRefs, p.unresolved)},
		})
	}
	var before []gatewayv1.RouteParentStatus
	for _, a := range p.Status.Ancestors {
		before = append(before, gatewayv1.RouteParentStatus{ParentRef: a.AncestorRef, ControllerName: a.ControllerName, Conditions: a.Conditions})
	}
	entries := u.entries(p, before, parentStatuses, maxAncestors)
	p.unlisted = slices.DeleteFunc(ancestors, func(g *gateway) bool {
		return slices.ContainsFunc(entries, func(e gatewayv1.RouteParentStatus) bool {
			return e.ControllerName == ControllerName && text(e.ParentRef.Namespace, "") == g.Namespace && string(e.ParentRef.Name) == g.Name
		})
	})
	if sameEntries(entries, before) {
		return
	}
	out := p.DeepCopy()
	out.Status.Ancestors = []gatewayv1.PolicyAncestorStatus{}
	for _, e := range entries {
		out.Status.Ancestors = append(out.Status.Ancestors, gatewayv1.PolicyAncestorStatus{AncestorRef: e.ParentRef, ControllerName: e.ControllerName, Conditions: e.Conditions})
	}
	u.objects = append(u.objects, out)
}
