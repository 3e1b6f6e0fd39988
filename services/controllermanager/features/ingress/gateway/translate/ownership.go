package translate

import (
	"cmp"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/musterhq/muster/internal/model/message/cause"
)

// signed returns the two conditions, using the signature as the message where there is no other. The signature
// is how Muster recognizes its own status once it no longer serves the object.
func signed(acceptance, programming metav1.Condition) []metav1.Condition {
	const signature = cause.GatewaySignature
	if acceptance.Message != "" && programming.Message != "" {
		const end = "; reported " + signature
		programming.Message = cut(programming.Message, maxMessage-len(end)) + end
	}
	acceptance.Message, programming.Message = cmp.Or(acceptance.Message, signature), cmp.Or(programming.Message, signature)
	return []metav1.Condition{acceptance, programming}
}

// disown resets the status of a Gateway or ListenerSet that Muster no longer serves, if Muster wrote it.
func (u *updates) disown(obj Object) {
	switch o := obj.(type) {
	case *gatewayv1.Gateway:
		if cause.HasGatewaySignature(o.Status.Conditions) {
			out := o.DeepCopy()
			out.Status = gatewayv1.GatewayStatus{Conditions: u.unknown(o, o.Status.Conditions, "the GatewayClass was deleted or belongs to another controller")}
			u.objects = append(u.objects, out)
		}
	case *gatewayv1.ListenerSet:
		if cause.HasGatewaySignature(o.Status.Conditions) {
			out := o.DeepCopy()
			out.Status = gatewayv1.ListenerSetStatus{Conditions: u.unknown(o, o.Status.Conditions, "the Gateway was deleted or belongs to another controller")}
			u.objects = append(u.objects, out)
		}
	}
}

// unknown returns the conditions of an object that no controller has processed.
func (u *updates) unknown(of Object, before []metav1.Condition, why string) []metav1.Condition {
	waiting := func(condition string) metav1.Condition {
		return metav1.Condition{Type: condition, Status: metav1.ConditionUnknown, Reason: string(gatewayv1.GatewayReasonPending), Message: "no longer served: " + why}
	}
	out := u.conditions(of, before, waiting(accepted), waiting(programmed))
	meta.RemoveStatusCondition(&out, resolvedRefs)
	return out
}
