package plan

import (
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/poddata"
)

// hazard is why a restored workload must not start on its host paths or NFS exports, and when it may.
type hazard struct{ why, startWhen string }

// hostHazard returns the hazard of a workload, or of the workloads that an operator had created for a custom resource.
func (p *planner) hostHazard(o, was *Object) hazard {
	if p.backup == nil || podSpecPath(KeyOf(o).Kind) != nil {
		return p.hazardOf(o)
	}
	if p.podsBelow == nil {
		p.podsBelow = map[*Object][]*Object{}
		for _, below := range p.deleted.all {
			if metav1.GetControllerOf(below) != nil && podSpecPath(KeyOf(below).Kind) != nil {
				top := p.deleted.topOwner(below)
				p.podsBelow[top] = append(p.podsBelow[top], below)
			}
		}
	}
	for _, below := range p.podsBelow[was] {
		if h := p.hazardOf(below); h.why != "" {
			return h
		}
	}
	return hazard{}
}

// hazardOf returns the hazard of a workload. An undo has none, because the workload returns to the directories that it
// has just left.
func (p *planner) hazardOf(o *Object) hazard {
	path := podSpecPath(KeyOf(o).Kind)
	if p.backup == nil || path == nil {
		return hazard{}
	}
	fields, _ := field(o, path...).(map[string]any)
	spec := typed[corev1.PodSpec](&Object{Object: fields})
	if p.backup.Copy {
		return sharedWithOriginal(spec)
	}
	if missing := p.missingHostData(o, spec); missing != "" {
		return hazard{missing, "When every node that it can run on has the data"}
	}
	return hazard{}
}

// sharedWithOriginal returns the hazard of a copy. Its PVCs are safe, because a copy never binds to an existing volume.
func sharedWithOriginal(spec *corev1.PodSpec) hazard {
	var names []string
	for _, l := range poddata.Written(spec) {
		if l.Kind == poddata.NFS {
			names = append(names, "the NFS export "+l.Name+":"+l.Path)
		} else {
			names = append(names, "the host path "+l.Path)
		}
	}
	if len(names) == 0 {
		return hazard{}
	}
	return hazard{"it would write to the original's files in " + list(names), "After you have given it other storage"}
}

// missingHostData checks a workload's host paths, and those of its PersistentVolumes.
func (p *planner) missingHostData(o *Object, spec *corev1.PodSpec) string {
	if p.backup.MissingHostData == nil {
		return ""
	}
	for _, path := range poddata.HostData(spec, o.GetKind() == "DaemonSet") {
		if missing := p.backup.MissingHostData(spec, nil, path); missing != "" {
			return missing
		}
	}
	for _, key := range p.deleted.claimsWhenStarted(o) {
		if p.deleted.byKey[key] == nil || text(p.deleted.byKey[key], "spec", "volumeName") == "" {
			continue
		}
		volume := p.peek(Key{Kind: volumeKind, Name: text(p.deleted.byKey[key], "spec", "volumeName")})
		if volume == nil {
			continue
		}
		pv := typed[corev1.PersistentVolume](volume)
		dir := poddata.DirectoryOf(pv)
		if dir == "" {
			continue
		}
		if missing := p.backup.MissingHostData(spec, pv.Spec.NodeAffinity, dir); missing != "" {
			return missing
		}
	}
	return ""
}

// avoidHazard restores a workload without pods, or skips it and returns false. lost are its PVCs that lack their data.
func (p *planner) avoidHazard(o *Object, h hazard, lost []string) bool {
	if len(lost) > 0 {
		h.why += ", and it lacks the data of " + list(lost)
	}
	if stopped := atZero(o) || field(o, "spec", "suspend") == true; stopped && podSpecPath(KeyOf(o).Kind) != nil && p.starter(o) == "" {
		p.warn(KeyOf(o), "It is stopped. Do not start it yet, because %s.", h.why)
		return true
	}
	return p.stop(o, "because "+h.why, h.startWhen, h.why)
}
