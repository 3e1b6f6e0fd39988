package plan

import (
	"fmt"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// maxOrdinals bounds the replicas of a StatefulSet whose PVCs are checked.
const maxOrdinals = 5000

// podSpecPath returns the location of a workload's pod spec, or nil for other kinds.
func podSpecPath(kind string) []string {
	switch kind {
	case podKind:
		return []string{"spec"}
	case cronJobKind:
		return []string{"spec", "jobTemplate", "spec", "template", "spec"}
	case "Deployment.apps", "ReplicaSet.apps", "ReplicationController", "DaemonSet.apps", statefulSetKind, jobKind:
		return []string{"spec", "template", "spec"}
	}
	return nil
}

// claimsOf returns the PVCs that a workload's pods mount. It returns none for a workload that starts no pods.
func claimsOf(o *Object) (claims []Key) {
	path := podSpecPath(KeyOf(o).Kind)
	replicas, scalable := field(o, "spec", "replicas").(int64)
	if path == nil || scalable && replicas == 0 || field(o, "spec", "suspend") == true {
		return nil
	}
	for _, volume := range items(o, append(path, "volumes")...) {
		if name := text(&Object{Object: volume}, "persistentVolumeClaim", "claimName"); name != "" {
			claims = append(claims, Key{claimKind, o.GetNamespace(), name})
		}
	}
	first, _ := field(o, "spec", "ordinals", "start").(int64)
	for _, template := range items(o, "spec", "volumeClaimTemplates") {
		for i := int64(0); i < replicas && len(claims) < maxOrdinals; i++ {
			name := fmt.Sprintf("%s-%s-%d", (&Object{Object: template}).GetName(), o.GetName(), first+i)
			claims = append(claims, Key{claimKind, o.GetNamespace(), name})
		}
	}
	return claims
}

// makeSafe changes a restored object so that it neither starts pods without their data nor repeats work. It
// returns false if the object must be skipped instead.
func (p *planner) makeSafe(o, was *Object) bool {
	key := KeyOf(o)
	if finished(was) {
		p.skip(o, "Not restored, because it had finished and would run again.")
		return false
	}
	if target := p.stoppedTarget(o); target != "" {
		p.skip(o, "Not restored, because it could start %s.", target)
		return false
	}
	if hasCondition(was, "ScaledToZero") {
		p.warn(key, "It had scaled its target to 0 replicas, and resumes only after you scale the target up.")
	}
	lost := p.lost(claimsOf(o))
	if podSpecPath(key.Kind) == nil {
		lost = p.lost(p.dependentClaims(was))
	}
	_, scalable := field(o, "spec", "replicas").(int64)
	suspendable := key.Kind == jobKind || key.Kind == cronJobKind
	resume := fmt.Sprintf(`kubectl patch %s -p '{"spec":{"suspend":false}}'`, key.argument())
	switch {
	case len(lost) == 0:
		if key.Kind == jobKind && field(o, "spec", "suspend") != true {
			set(o, true, "spec", "suspend")
			p.warn(key, "Restored suspended, because it would start from the beginning. To run it: %s", resume)
		}
		return true
	case suspendable:
		set(o, true, "spec", "suspend")
		p.missing(key, "Restored suspended, without the data of %s. After you have restored the data: %s", list(lost), resume)
	case scalable && podSpecPath(key.Kind) != nil && !deletesWhenScaled(o):
		p.missing(key, "Restored with 0 replicas, without the data of %s. After you have restored the data: kubectl scale %s --replicas=%d",
			list(lost), key.argument(), field(o, "spec", "replicas"))
		set(o, int64(0), "spec", "replicas")
	default:
		p.skip(o, "Not restored, because it would start without the data of %s.", list(lost))
		return false
	}
	return true
}

// deletesWhenScaled reports whether a StatefulSet deletes the PVCs of the pods that it removes.
func deletesWhenScaled(o *Object) bool {
	return text(o, "spec", "persistentVolumeClaimRetentionPolicy", "whenScaled") == "Delete"
}

func hasCondition(o *Object, types ...any) bool {
	return slices.ContainsFunc(items(o, "status", "conditions"), func(c map[string]any) bool {
		return c["status"] == "True" && slices.Contains(types, c["type"])
	})
}

// finished reports whether an object describes work that has ended. A restored object has no status.
func finished(o *Object) bool {
	switch KeyOf(o).Kind {
	case podKind:
		return slices.Contains([]string{"Succeeded", "Failed"}, text(o, "status", "phase"))
	case jobKind:
		return hasCondition(o, "Complete", "Failed", "SuccessCriteriaMet", "FailureTarget")
	}
	// These are the conventions of workflows, pipeline runs, backups and restores.
	return custom(o) && (slices.Contains([]string{"Succeeded", "Completed", "Failed"}, text(o, "status", "phase")) ||
		hasCondition(o, "Succeeded", "Complete", "Completed") || text(o, "status", "completionTime") != "")
}

// stoppedTarget returns the workload without data that an autoscaler would scale up from zero, or "".
func (p *planner) stoppedTarget(o *Object) string {
	name := text(o, "spec", "scaleTargetRef", "name")
	if minimum, _ := field(o, "spec", "minReplicas").(int64); name == "" || o.GetKind() == "HorizontalPodAutoscaler" && minimum > 0 {
		return "" // Such an autoscaler ignores a workload with 0 replicas.
	}
	for _, kind := range []string{"Deployment.apps", statefulSetKind} {
		target := p.byKey[Key{kind, o.GetNamespace(), name}].DeepCopy()
		if target == nil {
			continue
		}
		if field(target, "spec", "replicas") == int64(0) {
			set(target, int64(1), "spec", "replicas")
		}
		if len(p.lost(claimsOf(target))) > 0 {
			return KeyOf(target).String()
		}
	}
	return ""
}

// dependentClaims returns the PVCs of what an operator had created for a custom resource.
func (p *planner) dependentClaims(owner *Object) []Key {
	if p.claimsBelow == nil {
		p.claimsBelow = map[*Object][]Key{}
		for _, o := range p.deleted {
			if ref := metav1.GetControllerOf(o); ref != nil {
				top, claims := p.topOwner(o), claimsOf(o)
				if KeyOf(o).Kind == claimKind && ref.Kind != podKind {
					claims = []Key{KeyOf(o)}
				}
				p.claimsBelow[top] = append(p.claimsBelow[top], claims...)
			}
		}
	}
	return p.claimsBelow[owner]
}
