package defaults

import (
	"fmt"
	"maps"
	"slices"
	"strconv"

	flowcontrolv1 "k8s.io/api/flowcontrol/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apiserver/pkg/apis/flowcontrol/bootstrap"

	"github.com/musterhq/muster/services/apiserver/internal/objects"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
)

// plan is a pending action on an object.
type plan struct {
	object registry.Object
	do     action
}

type action int

const (
	create action = iota
	update
	updateStatus
	remove
)

func (p plan) change(kind *registry.Kind) objects.Change {
	t := objects.Target{Kind: kind, Name: p.object.GetName()}
	switch p.do {
	case create:
		t.Name = ""
		return objects.Change{Target: t, Create: p.object}
	case update:
		return objects.Change{Target: t, Update: p.object}
	case updateStatus:
		t.Subresource = "status"
		return objects.Change{Target: t, Update: p.object}
	}
	version := p.object.GetResourceVersion()
	return objects.Change{Target: t, Delete: &metav1.DeleteOptions{Preconditions: &metav1.Preconditions{ResourceVersion: &version}}}
}

// planLevels plans the changes to the default priority levels.
func planLevels(found map[string]*flowcontrolv1.PriorityLevelConfiguration) []plan {
	wanted := slices.Concat(bootstrap.MandatoryPriorityLevelConfigurations, bootstrap.SuggestedPriorityLevelConfigurations)
	return reconcile(found, wanted, len(bootstrap.MandatoryPriorityLevelConfigurations), func(into, from *flowcontrolv1.PriorityLevelConfiguration) bool {
		spec := from.DeepCopy().Spec
		if spec.Exempt != nil && into.Spec.Exempt != nil {
			spec.Exempt = into.Spec.Exempt // Users may change this field.
		}
		same := equality.Semantic.DeepEqual(into.Spec, spec)
		into.Spec = spec
		return !same
	})
}

// planSchemas plans the changes to the default FlowSchemas, and the status updates of all others.
func planSchemas(found map[string]*flowcontrolv1.FlowSchema, levels map[string]*flowcontrolv1.PriorityLevelConfiguration) []plan {
	wanted := slices.Concat(bootstrap.MandatoryFlowSchemas, bootstrap.SuggestedFlowSchemas)
	plans := reconcile(found, wanted, len(bootstrap.MandatoryFlowSchemas), func(into, from *flowcontrolv1.FlowSchema) bool {
		same := equality.Semantic.DeepEqual(into.Spec, from.Spec)
		into.Spec = from.DeepCopy().Spec
		return !same
	})
	for _, name := range slices.Sorted(maps.Keys(found)) {
		planned := func(p plan) bool { return p.object.GetName() == name }
		if slices.ContainsFunc(plans, planned) {
			continue // The next pass sets its status.
		}
		s := found[name].DeepCopy()
		if _, exists := levels[s.Spec.PriorityLevelConfiguration.Name]; setDangling(s, exists) {
			plans = append(plans, plan{s, updateStatus})
		}
	}
	return plans
}

// reconcile plans the changes to the default objects, of which the first fixed are mandatory. As in
// Kubernetes, it leaves a suggested object alone if its annotation says so, or if it has no annotation and
// was modified. It deletes former defaults. set copies the spec and reports whether it differed.
func reconcile[T registry.Object](found map[string]T, wanted []T, fixed int, set func(into, from T) bool) []plan {
	var plans []plan
	known := map[string]bool{}
	for i, w := range wanted {
		known[w.GetName()] = true
		have, ok := found[w.GetName()]
		if !ok {
			plans = append(plans, plan{w.DeepCopyObject().(T), create})
			continue
		}
		auto, err := strconv.ParseBool(have.GetAnnotations()[flowcontrolv1.AutoUpdateAnnotationKey])
		managed := i < fixed || auto || (err != nil && have.GetGeneration() == 1)
		out := have.DeepCopyObject().(T)
		changed := managed && set(out, w)
		if err != nil || auto != managed {
			annotations := maps.Clone(out.GetAnnotations())
			if annotations == nil {
				annotations = map[string]string{}
			}
			annotations[flowcontrolv1.AutoUpdateAnnotationKey] = strconv.FormatBool(managed)
			out.SetAnnotations(annotations)
			changed = true
		}
		if changed {
			plans = append(plans, plan{out, update})
		}
	}
	for _, name := range slices.Sorted(maps.Keys(found)) {
		if auto, err := strconv.ParseBool(found[name].GetAnnotations()[flowcontrolv1.AutoUpdateAnnotationKey]); err == nil && auto && !known[name] {
			plans = append(plans, plan{found[name], remove})
		}
	}
	return plans
}

// setDangling sets the Dangling condition and reports whether it changed. The messages must be Kubernetes',
// because aggregated API servers write the same condition and would overwrite any other text.
func setDangling(s *flowcontrolv1.FlowSchema, exists bool) bool {
	level := s.Spec.PriorityLevelConfiguration.Name
	c := flowcontrolv1.FlowSchemaCondition{
		Type: flowcontrolv1.FlowSchemaConditionDangling, Status: flowcontrolv1.ConditionFalse, Reason: "Found",
		Message: fmt.Sprintf("This FlowSchema references the PriorityLevelConfiguration object named %q and it exists", level),
	}
	if !exists {
		c.Status, c.Reason = flowcontrolv1.ConditionTrue, "NotFound"
		c.Message = fmt.Sprintf("This FlowSchema references the PriorityLevelConfiguration object named %q but there is no such object", level)
	}
	i := slices.IndexFunc(s.Status.Conditions, func(have flowcontrolv1.FlowSchemaCondition) bool { return have.Type == c.Type })
	if i < 0 {
		i = len(s.Status.Conditions)
		s.Status.Conditions = append(s.Status.Conditions, flowcontrolv1.FlowSchemaCondition{})
	}
	have := &s.Status.Conditions[i]
	c.LastTransitionTime = have.LastTransitionTime
	if *have == c {
		return false
	}
	if have.Status != c.Status {
		c.LastTransitionTime = metav1.Now()
	}
	*have = c
	return true
}
