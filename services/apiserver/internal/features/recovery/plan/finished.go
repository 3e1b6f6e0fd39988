package plan

import (
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/completion"
)

// finished reports whether an object describes work that has ended. A restored object has no status.
func finished(o *Object) bool {
	switch KeyOf(o).Kind {
	case podKind:
		return slices.Contains([]string{"Succeeded", "Failed"}, text(o, "status", "phase"))
	case jobKind:
		return HasCondition(o, "Complete", "Failed", "SuccessCriteriaMet", "FailureTarget")
	}
	// These are the conventions of workflows, pipeline runs, backups and restores.
	return custom(o) && (slices.Contains([]string{"Succeeded", "Completed", "Failed"}, text(o, "status", "phase")) ||
		HasCondition(o, "Succeeded", "Complete", "Completed") || text(o, "status", "completionTime") != "")
}

// keepFinished keeps a restored Deployment or DaemonSet from repeating its finished work. Its record does that, unless
// the backup lacks the record. It returns false if the object must be skipped.
func (p *planner) keepFinished(o, was *Object) bool {
	fields, _ := field(o, "spec", "template").(map[string]any)
	template := typed[corev1.PodTemplateSpec](&Object{Object: fields})
	if !completion.Applies(&template.ObjectMeta) || atZero(o) {
		return true
	}
	if completion.Finished(o, template) {
		p.warn(KeyOf(o), "It had completed, and does not run again.")
		return true
	}
	var pods []*corev1.Pod
	for _, other := range p.deleted.all {
		if KeyOf(other).Kind == podKind && p.deleted.topOwner(other) == was {
			pods = append(pods, typed[corev1.Pod](other))
		}
	}
	if run, _ := completion.Result(pods); run.Replicas == 0 || len(run.Containers) > 0 {
		return true
	}
	const why = "it had completed and would run again"
	restored := p.stop(o, "because "+why, "To run it", why)
	p.lastNote().Harmless = true
	return restored
}
