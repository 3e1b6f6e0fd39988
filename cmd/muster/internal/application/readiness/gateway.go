package readiness

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/utils/ptr"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/musterhq/muster/cmd/muster/internal/client/explain/ingress"
)

// Gateway API kinds have no Ready condition, so kstatus considers them ready immediately.

// gatewayObject holds the fields that readiness depends on, for any Gateway API kind.
type gatewayObject struct {
	Spec struct {
		ParentRefs []gatewayv1.ParentReference `json:"parentRefs"`
	} `json:"spec"`
	Status struct {
		Conditions []metav1.Condition            `json:"conditions"`
		Parents    []gatewayv1.RouteParentStatus `json:"parents"`
	} `json:"status"`
}

func readGatewayObject(u *unstructured.Unstructured) (o gatewayObject, ok bool) {
	err := runtime.DefaultUnstructuredConverter.FromUnstructured(u.Object, &o)
	return o, err == nil && u.GetDeletionTimestamp() == nil
}

// allTrue requires the named conditions to be true for the object's current generation.
func allTrue(u *unstructured.Unstructured, conditions []metav1.Condition, names ...string) verdict {
	for _, name := range names {
		c := meta.FindStatusCondition(conditions, name)
		switch {
		case c == nil || (c.Status == metav1.ConditionUnknown && c.ObservedGeneration == 0):
			return pending("no controller has accepted it yet")
		case c.ObservedGeneration > 0 && c.ObservedGeneration < u.GetGeneration():
			return pending("its controller has not observed the change yet")
		// With ListenersNotValid, the condition is true although some listeners are not served.
		case c.Status != metav1.ConditionTrue || c.Reason == string(gatewayv1.GatewayReasonListenersNotValid):
			return pending(cmp.Or(c.Message, c.Reason))
		}
	}
	return verdict{state: ready}
}

func evaluateGatewayClass(u *unstructured.Unstructured) (verdict, bool) {
	o, ok := readGatewayObject(u)
	return allTrue(u, o.Status.Conditions, "Accepted"), ok
}

// evaluateGateway also evaluates ListenerSets.
func evaluateGateway(u *unstructured.Unstructured) (verdict, bool) {
	o, ok := readGatewayObject(u)
	return allTrue(u, o.Status.Conditions, "Accepted", "Programmed"), ok
}

// evaluateRoute requires every parent to accept the route. It ignores Service parents, for which not all meshes
// report a status.
func evaluateRoute(u *unstructured.Unstructured) (verdict, bool) {
	o, ok := readGatewayObject(u)
	withDefaults := func(r gatewayv1.ParentReference) gatewayv1.ParentReference {
		r.Group = new(ptr.Deref(r.Group, gatewayv1.GroupName))
		r.Kind = new(ptr.Deref(r.Kind, "Gateway"))
		r.Namespace = new(ptr.Deref(r.Namespace, gatewayv1.Namespace(u.GetNamespace())))
		return r
	}
	for _, ref := range o.Spec.ParentRefs {
		if why := ingress.Mistyped(ref); why != "" {
			return failed(why), ok
		}
		ref = withDefaults(ref)
		if *ref.Group != gatewayv1.GroupName {
			continue
		}
		var conditions []metav1.Condition
		isOfRef := func(p gatewayv1.RouteParentStatus) bool { return reflect.DeepEqual(withDefaults(p.ParentRef), ref) }
		if i := slices.IndexFunc(o.Status.Parents, isOfRef); i >= 0 {
			conditions = o.Status.Parents[i].Conditions
		}
		if v := allTrue(u, conditions, "Accepted", "ResolvedRefs"); v.state != ready {
			return pending(fmt.Sprintf("%s %s: %s", *ref.Kind, ref.Name, v.why)), ok
		}
		// The route was accepted, but some of its rules were dropped.
		if c := meta.FindStatusCondition(conditions, "PartiallyInvalid"); c != nil && c.Status == metav1.ConditionTrue {
			return pending(fmt.Sprintf("%s %s: %s", *ref.Kind, ref.Name, c.Message)), ok
		}
	}
	return verdict{state: ready}, ok
}
