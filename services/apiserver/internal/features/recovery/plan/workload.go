package plan

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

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
	if path == nil || (scalable && replicas == 0) || field(o, "spec", "suspend") == true {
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

// claimsWhenStarted is like claimsOf, but assumes that a stopped workload is scaled up or resumed.
func (d *deletedSet) claimsWhenStarted(o *Object) []Key {
	if !atZero(o) && field(o, "spec", "suspend") != true {
		return claimsOf(o)
	}
	o = o.DeepCopy()
	unset(o, "spec", "suspend")
	set(o, int64(1), "spec", "replicas")
	if deletesWhenScaled(o) {
		unset(o, "spec", "volumeClaimTemplates") // The scale-down discarded that data.
	}
	claims := claimsOf(o)
	for _, template := range items(o, "spec", "volumeClaimTemplates") {
		prefix := (&Object{Object: template}).GetName() + "-" + o.GetName() + "-"
		for _, deleted := range d.all {
			if ordinal, ok := strings.CutPrefix(deleted.GetName(), prefix); ok && deleted.GetKind() == claimKind && deleted.GetNamespace() == o.GetNamespace() {
				if _, err := strconv.ParseUint(ordinal, 10, 32); err == nil {
					claims = append(claims, KeyOf(deleted))
				}
			}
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
		p.lastNote().Harmless = true
		return false
	}
	if isRunner(o) {
		return p.holdRunner(o)
	}
	danger := p.useProvenRevision(o, was)
	if target := p.stoppedTarget(o); target != "" {
		p.skip(o, "Not restored, because it could start %s.", target)
		return false
	}
	if key.Kind == "Deployment.apps" && field(o, "spec", "paused") == true {
		p.warn(key, "It is paused, so it starts no pods. Check its template, and run: kubectl rollout resume %s", key.argument())
	}
	if HasCondition(was, "ScaledToZero") {
		p.warn(key, "It had scaled its target to 0 replicas, and resumes only after you scale the target up.")
	}
	lost := p.lost(claimsOf(o))
	if podSpecPath(key.Kind) == nil {
		lost = p.lost(p.deleted.dependentClaims(was))
	}
	if hazard := p.hostHazard(o, was); hazard.why != "" {
		return p.avoidHazard(o, hazard, lost)
	}
	if len(lost) > 0 || atZero(o) {
		if starter := p.starter(o); starter != "" {
			lost = p.lost(p.deleted.claimsWhenStarted(o))
			if len(lost) > 0 {
				p.skip(o, "Not restored, because %s could start it without the data of %s. Restore the data before you create it.", starter, list(lost))
				return false
			}
		}
	}
	switch {
	case len(lost) > 0:
		return p.stop(o, "without the data of "+list(lost), "After you have restored the data", "it would start without the data of "+list(lost))
	case danger != "" && !atZero(o):
		return p.stop(o, "because "+danger, "After you have checked the template", danger)
	}
	return p.avoidRerun(o, was)
}

// stop restores a workload without pods, or skips it and returns false. The phrases explain either result.
func (p *planner) stop(o *Object, stoppedWhy, startWhen, skippedWhy string) bool {
	key := KeyOf(o)
	replicas, scalable := field(o, "spec", "replicas").(int64)
	switch {
	case key.Kind == jobKind || key.Kind == cronJobKind:
		set(o, true, "spec", "suspend")
		p.missing(key, "Restored suspended, %s. %s: %s", stoppedWhy, startWhen, resumeCommand(key))
	case scalable && podSpecPath(key.Kind) != nil && !deletesWhenScaled(o) && p.starter(o) == "":
		set(o, int64(0), "spec", "replicas")
		p.missing(key, "Restored with 0 replicas, %s. %s: kubectl scale %s --replicas=%d", stoppedWhy, startWhen, key.argument(), replicas)
	default:
		p.skip(o, "Not restored, because %s.", skippedWhy)
		return false
	}
	return true
}

func resumeCommand(key Key) string {
	return fmt.Sprintf(`kubectl patch %s -p '{"spec":{"suspend":false}}'`, key.argument())
}

// avoidRerun keeps work from starting again on data that it has already processed. It returns false if the
// object must be skipped for that.
func (p *planner) avoidRerun(o, was *Object) bool {
	switch key := KeyOf(o); {
	case key.Kind == "Deployment.apps" || key.Kind == "DaemonSet.apps":
		return p.keepFinished(o, was)
	case key.Kind == jobKind && field(o, "spec", "suspend") != true:
		set(o, true, "spec", "suspend")
		p.warn(key, "Restored suspended, because it would start from the beginning. To run it: %s", resumeCommand(key))
	case key.Kind == cronJobKind && len(items(was, "status", "active")) > 0:
		p.warn(key, "Its unfinished run is not repeated, and may have left its work half done.")
	case key.Kind == podKind && slices.Contains([]string{"Never", "OnFailure"}, text(o, "spec", "restartPolicy")):
		if claims := claimsOf(o); len(claims) > 0 { // A pod cannot be suspended.
			p.skip(o, "Not restored, because it runs to completion, and would start from the beginning on the data of %s.", claims[0])
			p.lastNote().Harmless = true
			return false
		}
		p.warn(key, "Its containers start from the beginning.")
	}
	return true
}

// deletesWhenScaled reports whether a StatefulSet deletes the PVCs of the pods that it removes.
func deletesWhenScaled(o *Object) bool {
	return text(o, "spec", "persistentVolumeClaimRetentionPolicy", "whenScaled") == "Delete"
}

// HasCondition reports whether one of the given conditions of an object is true.
func HasCondition(o *Object, types ...any) bool {
	return slices.ContainsFunc(items(o, "status", "conditions"), func(c map[string]any) bool {
		return c["status"] == "True" && slices.Contains(types, c["type"])
	})
}

// dependentClaims returns the PVCs of what an operator had created for a custom resource.
func (d *deletedSet) dependentClaims(owner *Object) []Key {
	if d.claimsBelow == nil {
		d.claimsBelow = map[*Object][]Key{}
		for _, o := range d.all {
			if ref := metav1.GetControllerOf(o); ref != nil {
				top, claims := d.topOwner(o), d.claimsWhenStarted(o)
				if KeyOf(o).Kind == claimKind && !ephemeral(o) {
					claims = []Key{KeyOf(o)}
				}
				d.claimsBelow[top] = append(d.claimsBelow[top], claims...)
			}
		}
	}
	return d.claimsBelow[owner]
}
