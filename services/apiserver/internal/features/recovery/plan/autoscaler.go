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
		target := p.deleted.byKey[key]
		if target == nil {
			target = p.peek(key)
			if target == nil || !atZero(target) {
				continue
			}
		}
		if len(p.lost(p.deleted.claimsWhenStarted(target))) > 0 || p.hazardOf(target).why != "" {
			return key.String()
		}
	}
	return ""
}

// starter names an existing autoscaler that could scale a workload with data up from zero, or returns "".
func (p *planner) starter(o *Object) string {
	if field(o, "spec", "replicas") == nil || (len(p.deleted.claimsWhenStarted(o)) == 0 && p.hazardOf(o).why == "") {
		return ""
	}
	autoscalers, allowed := p.autoscalersOf(o)
	if !allowed {
		return "an autoscaler that you may not list"
	}
	at := slices.IndexFunc(autoscalers, scalesFromZero)
	if at < 0 {
		return ""
	}
	return KeyOf(autoscalers[at]).String()
}

// autoscaled reports whether an autoscaler is known to control a workload's replicas. Only some start from 0.
func (p *planner) autoscaled(o *Object) bool {
	autoscalers, _ := p.autoscalersOf(o)
	return len(autoscalers) > 0 && (!atZero(o) || slices.ContainsFunc(autoscalers, scalesFromZero))
}

// autoscalersOf returns the existing autoscalers of a workload, and whether the caller may list them.
func (p *planner) autoscalersOf(o *Object) (found []*Object, allowed bool) {
	all, known := p.autoscalers[o.GetNamespace()]
	if !known {
		var err error
		if all, err = p.cluster.Autoscalers(o.GetNamespace()); apierrors.IsForbidden(err) {
			return nil, false
		}
		p.err, p.autoscalers[o.GetNamespace()] = cmp.Or(p.err, err), all
	}
	for _, a := range all {
		if text(a, "spec", "scaleTargetRef", "kind") == o.GetKind() && text(a, "spec", "scaleTargetRef", "name") == o.GetName() {
			found = append(found, a)
		}
	}
	return found, true
}
