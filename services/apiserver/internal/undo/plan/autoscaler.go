package plan

import (
	"cmp"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// scalesFromZero reports whether an object is an autoscaler that could start a workload with 0 replicas.
func scalesFromZero(o *Object) bool {
	// An operator such as KEDA creates an HPA, and scales from zero itself.
	return text(o, "spec", "scaleTargetRef", "name") != "" && (o.GetKind() != "HorizontalPodAutoscaler" ||
		field(o, "spec", "minReplicas") == int64(0) || HasCondition(o, "ScaledToZero") || metav1.GetControllerOf(o) != nil)
}

func atZero(o *Object) bool { return field(o, "spec", "replicas") == int64(0) }

// stoppedTarget returns the workload without data that an autoscaler could scale up from zero, or "".
func (p *planner) stoppedTarget(o *Object) string {
	if !scalesFromZero(o) {
		return ""
	}
	for _, kind := range []string{"Deployment.apps", statefulSetKind} {
		key := Key{kind, o.GetNamespace(), text(o, "spec", "scaleTargetRef", "name")}
		target := p.byKey[key]
		if target == nil {
			if target = p.peek(key); target == nil || !atZero(target) {
				continue
			}
		}
		if len(p.lost(p.claimsWhenStarted(target))) > 0 {
			return key.String()
		}
	}
	return ""
}

// starter names an existing autoscaler that could scale a workload with PVCs up from zero, or returns "".
func (p *planner) starter(o *Object) string {
	if field(o, "spec", "replicas") == nil || len(p.claimsWhenStarted(o)) == 0 {
		return ""
	}
	autoscalers, known := p.autoscalers[o.GetNamespace()]
	if !known {
		var err error
		if autoscalers, err = p.cluster.Autoscalers(o.GetNamespace()); apierrors.IsForbidden(err) {
			return "an autoscaler that you may not list"
		}
		p.err, p.autoscalers[o.GetNamespace()] = cmp.Or(p.err, err), autoscalers
	}
	at := slices.IndexFunc(autoscalers, func(a *Object) bool {
		return text(a, "spec", "scaleTargetRef", "kind") == o.GetKind() && text(a, "spec", "scaleTargetRef", "name") == o.GetName() && scalesFromZero(a)
	})
	if at < 0 {
		return ""
	}
	return KeyOf(autoscalers[at]).String()
}
