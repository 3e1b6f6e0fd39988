package translate

import (
	"fmt"
	"reflect"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/internal/model/warning"
)

// Warning is a user error for which the API has no condition that Muster may write.
type Warning struct {
	Object          Object
	Reason, Message string
	// Cause is zero for a warning that no reader should act on.
	Cause finding.Finding
}

func warningf(about Object, reason, format string, args ...any) Warning {
	return Warning{Object: about, Reason: reason, Message: fmt.Sprintf(format, args...)}
}

// missingParent warns that an object's class or parent does not exist.
func missingParent(about Object, reason, format string, args ...any) []Warning {
	w := warningf(about, reason, format, args...)
	w.Cause = warning.RouteRejected(finding.MissingParent)
	return []Warning{w}
}

// Warnings returns the current warnings as of the last Updates, in any order.
func (t *Translation) Warnings() (out []Warning) {
	if t.cluster.Disabled {
		return nil
	}
	for r := range t.warned {
		out = append(out, r.warnings...)
	}
	for _, obj := range t.others {
		out = append(out, t.orphaned(obj)...)
	}
	for _, p := range t.parents {
		for _, l := range p.listeners {
			if l.wrongCertificate {
				w := warningf(p.object(), "InvalidCertificate",
					"listener %s: clients will reject the certificate, which is not valid for %s: set tls.certificateRefs to a Secret with a matching certificate", l.Name, l.host)
				w.Cause = warning.CertificateFailed("")
				out = append(out, w)
			}
		}
	}
	for own, p := range t.policies {
		for _, g := range p.unlisted {
			w := warningf(p.BackendTLSPolicy, "TooManyAncestors", "%s also applies to %s, but its status can list only %d Gateways", own, g.own, maxAncestors)
			out = append(out, w, Warning{Object: g.Gateway, Reason: w.Reason, Message: w.Message})
		}
	}
	return out
}

// has reports whether a GatewayClass, Gateway or ListenerSet exists, whichever controller serves it.
func (t *Translation) has(ref reference) bool { return t.parents[ref] != nil || t.others[ref] != nil }

// orphaned warns of a Gateway or ListenerSet that no controller can serve, unless another controller has
// already written its status.
func (t *Translation) orphaned(obj Object) []Warning {
	switch o := obj.(type) {
	case *gatewayv1.Gateway:
		class := reference{gatewayv1.GroupName, "GatewayClass", "", string(o.Spec.GatewayClassName)}
		if !t.has(class) && !hasStatus(o.Status.Conditions) {
			return missingParent(o, "UnknownClass", "there is no GatewayClass %s: install its controller, or set gatewayClassName to muster", class.name)
		}
	case *gatewayv1.ListenerSet:
		if ref := o.Spec.ParentRef; !hasStatus(o.Status.Conditions) {
			return t.parentless(o, gatewayv1.ParentReference{Group: ref.Group, Kind: ref.Kind, Namespace: ref.Namespace, Name: ref.Name})
		}
	}
	return nil
}

// hasStatus reports whether a controller has processed an object. All conditions start as Unknown.
func hasStatus(conditions []metav1.Condition) bool {
	return slices.ContainsFunc(conditions, func(c metav1.Condition) bool { return c.Status != metav1.ConditionUnknown })
}

// parentless warns of a missing parent, if Muster knows its kind.
func (t *Translation) parentless(obj Object, ref gatewayv1.ParentReference) []Warning {
	to := referenceTo("Gateway", obj).with(ref.Group, ref.Kind, ref.Namespace, ref.Name)
	_, watched := t.cluster.Releases[to.kind]
	if to.group != gatewayv1.GroupName || (to.kind != "Gateway" && to.kind != "ListenerSet") || !watched || t.has(to) {
		return nil
	}
	advice := "create it, or correct the reference"
	if ref.Namespace == nil {
		advice += ", which needs a namespace if the " + to.kind + " is in another namespace"
	}
	return missingParent(obj, "UnknownParent", "there is no %s: %s", to, advice)
}

func (t *Translation) routeWarnings(r *route) (out []Warning) {
	for _, ref := range r.parents {
		if !slices.ContainsFunc(r.status.Parents, func(p gatewayv1.RouteParentStatus) bool {
			return p.ControllerName != ControllerName && reflect.DeepEqual(p.ParentRef, ref)
		}) {
			out = append(out, t.parentless(r.object, ref)...)
		}
	}
	if _, asks := r.object.GetAnnotations()[certificateOption]; asks && len(r.parentStatuses) > 0 {
		out = append(out, warningf(r.object, "UnusedAnnotation",
			"%s has no effect on a route: set it on the Gateway or ListenerSet, or in the listener's tls.options", certificateOption))
	}
	return out
}
