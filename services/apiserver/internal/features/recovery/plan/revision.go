package plan

import (
	"slices"
	"strconv"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/musterhq/muster/internal/model/rollout"
)

const revisionAnnotation = "deployment.kubernetes.io/revision"

// checked reports whether a workload has checked rollouts, so that its template may differ from what its pods run.
func checked(o *Object) bool { return o.GetAnnotations()[rollout.StrategyAnnotation] != "" }

func revisionNumber(revision *Object) int64 {
	if number, ok := field(revision, "revision").(int64); ok {
		return number
	}
	number, _ := strconv.ParseInt(revision.GetAnnotations()[revisionAnnotation], 10, 64) // An invalid one is the oldest.
	return number
}

// templateOf returns a copy of the pod template of a ReplicaSet or ControllerRevision.
func templateOf(revision *Object) map[string]any {
	found, ok := field(revision, "spec", "template").(map[string]any)
	if !ok {
		found, _ = field(revision, "data", "spec", "template").(map[string]any)
	}
	template := &Object{Object: runtime.DeepCopyJSON(found)}
	unset(template, "$patch")
	unset(template, "metadata", "labels", appsv1.DefaultDeploymentUniqueLabelKey)
	return template.Object
}

func hasTemplate(workload, revision *Object) bool {
	own, _ := field(workload, "spec", "template").(map[string]any)
	a, b := &Object{Object: own}, &Object{Object: templateOf(revision)}
	return equality.Semantic.DeepEqual(typed[corev1.PodTemplateSpec](a), typed[corev1.PodTemplateSpec](b))
}

// latestRollout returns a deleted workload's newest revision, or nil, and the state of its rollout if that has not succeeded.
func (d *deletedSet) latestRollout(workload *Object) (latest *Object, open *rollout.State) {
	if !checked(workload) {
		return nil, nil
	}
	for _, o := range d.all {
		isRevision := o.GetKind() == "ReplicaSet" || o.GetKind() == "ControllerRevision"
		if isRevision && metav1.IsControlledBy(o, workload) && (latest == nil || revisionNumber(o) > revisionNumber(latest)) {
			latest = o
		}
	}
	if latest == nil {
		return nil, nil
	}
	s := rollout.StateOf(latest)
	if s == nil || s.Stable == "" || s.Stable == latest.GetName() || (s.Revision != 0 && s.Revision != revisionNumber(latest)) {
		return latest, nil
	}
	if s.Phase == rollout.Promoting || (s.Phase == rollout.Succeeded && !s.Partial) {
		return latest, nil
	}
	return latest, s
}

// provenRevision returns the revision that a deleted workload with checked rollouts must start with, or nil if that
// is unknown. The first rollout of the new workload is not checked, and would make any template the stable one.
func (d *deletedSet) provenRevision(workload *Object) *Object {
	latest, open := d.latestRollout(workload)
	if latest == nil {
		return nil
	}
	if open == nil {
		// A template without a revision has not begun its rollout. Otherwise, the history lacks that revision.
		observed, _ := field(workload, "status", "observedGeneration").(int64)
		if hasTemplate(workload, latest) || field(workload, "spec", "paused") == true || observed < workload.GetGeneration() {
			return latest
		}
		return nil
	}
	// Only the new revision had run on a StatefulSet's data, and had not failed.
	if replicas, _ := field(workload, "spec", "replicas").(int64); !failed(open.Phase) && replicas > 0 && int64(len(open.Touched)) >= replicas {
		return latest
	}
	return d.byKey[Key{KeyOf(latest).Kind, workload.GetNamespace(), open.Stable}]
}

func failed(phase rollout.Phase) bool { return phase == rollout.RolledBack || phase == rollout.Halted }

// useProvenRevision gives a restored workload the template that had passed its checks. It returns why the workload
// must not start even so, or "".
func (p *planner) useProvenRevision(o, was *Object) (danger string) {
	latest, open := p.deleted.latestRollout(was)
	proven := p.deleted.provenRevision(was)
	if proven == nil {
		if open != nil || (checked(was) && slices.ContainsFunc(items(was, "status", "conditions"), unproven)) {
			return "its template had not passed the rollout's checks, and the stable revision is unknown"
		}
		if heldAtPartition(was) {
			return "a partition had kept its template from some of its pods, and all pods of a new StatefulSet run the template"
		}
		return ""
	}
	if hasTemplate(o, proven) {
		return ""
	}
	set(o, templateOf(proven), "spec", "template")
	p.warn(KeyOf(o), "It gets the template of its stable revision %s, because its own template had not passed the rollout's checks. "+
		"Applying that template again starts a new rollout.", proven.GetName())
	// A rollout halts instead of rolling back if the old version may be unable to read what the new version has written.
	touched := open != nil && (len(open.Touched) > 0 || (open.Phase == rollout.Halted && latest.GetKind() == "ReplicaSet"))
	if touched && proven != latest && len(claimsOf(o)) > 0 {
		return "revision " + latest.GetName() + " may have changed its data, and the stable revision may be unable to read that data"
	}
	return ""
}

// heldAtPartition reports whether some pods of a StatefulSet were kept at an earlier revision.
func heldAtPartition(o *Object) bool {
	partition, _ := field(o, "spec", "updateStrategy", "rollingUpdate", "partition").(int64)
	return partition > 0 && text(o, "status", "currentRevision") != text(o, "status", "updateRevision")
}

// unproven reports whether a workload's condition shows a rollout that has not passed its checks.
func unproven(condition map[string]any) bool {
	phase := condition["reason"]
	return condition["type"] == rollout.Condition && phase != string(rollout.Succeeded) && phase != string(rollout.Promoting)
}
