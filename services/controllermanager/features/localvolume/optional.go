package localvolume

import (
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/level"
	model "github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/nodefeatures"
	"github.com/musterhq/muster/internal/model/volumebinding"
)

// youngFor is how long a new volume has no optional standby. Its application initializes it meanwhile, and many volumes
// of tests and jobs never get older.
const youngFor = 30 * time.Second

func (v volume) optional() bool { return v.Optional }

func (v volume) unbound() bool {
	return v.Status.Phase == corev1.VolumeReleased || v.Status.Phase == corev1.VolumeAvailable
}

// assignOptional chooses, replaces or removes the standby of a group that requests none. The primary is Ready.
func (d *decision) assignOptional() ([]Step, problem) {
	current := d.standbyHost()
	hasStandby := d.some(func(v volume) bool { return v.Standby != "" })
	if wanted, p := d.wantsOptional(); !wanted {
		if !hasStandby {
			return nil, p
		}
		return []Step{d.setStandby("", normal("StandbyRemoved", "The volume no longer requests a standby"))}, p
	}
	if current != "" && !d.all(volume.optional) {
		return []Step{d.setStandby(current, normal("StandbyAssigned", "The standby copy on node %s is now optional", current))}, problem{}
	}
	if current != "" {
		return d.keepOptional(current)
	}
	host, why := d.chooseOptional()
	switch {
	case why == "":
		s := d.setStandby(host, normal("StandbyAssigned", "Node %s keeps the standby copy", host))
		s.Delay = d.volumes[0].CreationTimestamp.Add(youngFor).Sub(d.now)
		return []Step{s}, problem{}
	case hasStandby: // A part of a group cannot be promoted.
		return []Step{d.setStandby("", normal("StandbyRemoved", "No node can keep all volumes of the pod"))}, problem{}
	case !slices.ContainsFunc(d.cluster.Nodes(), func(n *corev1.Node) bool { return n.Name != d.node.Name }):
		return nil, problem{} // On a single machine, a volume needs no placement.
	}
	return nil, problemf(model.ProblemNoStandby, "The volume has no standby: %s", why)
}

// wantsOptional reports whether the group gets an optional standby. p explains a veto that other volumes suffer from.
func (d *decision) wantsOptional() (wanted bool, p problem) {
	veto := slices.IndexFunc(d.volumes, func(v volume) bool { return v.policy.NoStandby })
	switch {
	case nodefeatures.Level(d.node) < level.DefaultProtection: // An older agent would not lengthen the interval.
		return false, problem{}
	case veto >= 0 && d.ByDefault:
		return false, problemf(model.ProblemNoStandby, "The volume has no standby: PersistentVolume %s of the same pod has the annotation %s=false",
			d.volumes[veto].Name, model.AnnotationStandby)
	}
	// A volume keeps its standby while its PVC is deleted. keepOptional removes the standby of a retained volume.
	keeps := d.some(func(v volume) bool { return v.Optional && !v.policy.SkipBackup })
	return veto < 0 && (d.ByDefault || keeps), problem{}
}

// keepOptional replaces or removes an optional standby whose node cannot keep it.
func (d *decision) keepOptional(current string) ([]Step, problem) {
	node := d.cluster.Node(current)
	why := "has been deleted"
	if node != nil {
		why = d.rejectsOptional(node)
	}
	if why == "" && d.Yields {
		why = "needs the disk space"
	}
	if why != "" {
		// The next decision chooses a node, which can be the same one once it has deleted its copy.
		return []Step{d.setStandby("", normal("StandbyRemoved", "The standby's node %s %s", current, why))}, problem{}
	}
	if d.all(volume.unbound) { // A node offers its copy through the PVC, so this copy could never give way.
		return d.removeLater("The volume has no PVC"), problem{}
	}
	why, delay := d.standbyFault(node)
	if why == "" {
		return nil, problem{}
	}
	p := problemf(model.ProblemStandbyUnfit, "The standby's node %s %s", current, why)
	host, none := d.chooseOptional()
	if none != "" && d.excludesAllPods(node) {
		return d.removeLater(p.text), p
	}
	// Two full nodes would otherwise take turns at a copy that fits on neither.
	isFull := ready(node) && slices.Contains(d.MissingCopies, model.ReasonDiskFull)
	if none != "" || (isFull && d.spare(host) <= d.spare(current)+d.size()) {
		return nil, p
	}
	s := d.setStandby(host, normal("StandbyAssigned", "Node %s keeps the standby copy", host))
	s.Delay = delay
	return []Step{s}, p
}

// removeLater removes the standby unless the cause is brief, such as a taint during maintenance.
func (d *decision) removeLater(cause string) []Step {
	s := d.setStandby("", normal("StandbyRemoved", "%s", cause))
	s.Delay = replaceAfter
	return []Step{s}
}

// excludesAllPods reports whether the group has pods, and none may run on a node. One pod is not enough, because a
// backup job is often pinned to the primary.
func (d *decision) excludesAllPods(node *corev1.Node) bool {
	return len(d.Pods) > 0 && !slices.ContainsFunc(d.Pods, func(pod *corev1.Pod) bool { return podMismatch(pod, node) == "" })
}

// chooseOptional is choose for an optional standby. Only a pod says which nodes may have its data, so the choice waits
// while an application is stopped, or is between two pods.
func (d *decision) chooseOptional() (host, why string) {
	if len(d.Pods) == 0 {
		return "", "a node is chosen when a pod uses the volume"
	}
	return d.choose(d.unfitOptional, true)
}

// unfitOptional is unfit for an optional standby. The size of a volume says little about its data, so the receiver
// decides whether the copy fits.
func (d *decision) unfitOptional(host string) string {
	if why := d.unable(host); why != "" {
		return why
	}
	if d.cluster.Available(host) <= 0 {
		return "has no free capacity"
	}
	return d.rejectsOptional(d.cluster.Node(host))
}

// rejectsOptional returns why a node keeps no optional standby at all, or "".
func (d *decision) rejectsOptional(node *corev1.Node) string {
	switch {
	case node.Annotations[model.AnnotationNoStandbys] == "true":
		return "has the annotation " + model.AnnotationNoStandbys
	case nodefeatures.Level(node) < level.DefaultProtection: // An older agent would not give the space back.
		return "needs a newer version of Muster"
	}
	return ""
}

// size returns the total capacity of the group's volumes.
func (d *decision) size() (sum int64) {
	for _, v := range d.volumes {
		sum += volumebinding.Size(v.Spec.Capacity)
	}
	return sum
}
