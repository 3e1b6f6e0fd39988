package localvolume

import (
	"cmp"
	"slices"

	corev1 "k8s.io/api/core/v1"

	model "github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/volumebinding"
)

// Group is a set of volumes on one node that have one standby, and that move together.
type Group struct {
	// Volumes are sorted by name.
	Volumes []*corev1.PersistentVolume
	// Pods use the volumes and have not terminated. They may be unscheduled.
	Pods []*corev1.Pod
	// Held are the deleted PVCs, of any kind of volume, that would disappear with the pods.
	Held []volumebinding.Held
	// MissingCopies has a reason of model.StandbyLack for each volume of which the standby reports no complete copy.
	MissingCopies []string
	// ByDefault is true if a volume gets an optional standby, by model.StandbyByDefault and the cluster's feature level.
	ByDefault bool
	// Yields is true if the standby's node needs the space of a copy.
	Yields bool
}

// Groups partitions the local volumes of a namespace. users returns the pods of a volume.
func Groups(volumes []*corev1.PersistentVolume, users func(*corev1.PersistentVolume) []*corev1.Pod) []Group {
	type link struct{ host, pod, group string }
	pods := map[string][]*corev1.Pod{}
	linksOf := func(pv *corev1.PersistentVolume) (links []link) {
		v := decode(pv)
		if v.awaitsDeletion() {
			return nil
		}
		host := volumebinding.LocalHost(pv)
		pods[pv.Name] = users(pv)
		for _, pod := range pods[pv.Name] {
			links = append(links, link{host: host, pod: pod.Name})
		}
		if v.Group != "" && (len(links) == 0 || v.Move != nil) {
			links = append(links, link{host: host, group: v.Group})
		}
		return links
	}
	sorted := slices.SortedFunc(slices.Values(volumes), byName)
	var groups []Group
	for _, members := range model.Partition(sorted, linksOf) {
		g := Group{Volumes: members}
		for _, pv := range members {
			g.Pods = append(g.Pods, pods[pv.Name]...)
		}
		slices.SortFunc(g.Pods, byName)
		g.Pods = slices.CompactFunc(g.Pods, func(a, b *corev1.Pod) bool { return a.Name == b.Name })
		groups = append(groups, g)
	}
	return groups
}

func byName[T interface{ GetName() string }](a, b T) int {
	return cmp.Compare(a.GetName(), b.GetName())
}

// managed reports whether a volume has a placement, or requests a feature of this controller.
func managed(pv *corev1.PersistentVolume) bool {
	a := pv.Annotations
	policy := model.PolicyOf(a)
	hasRequest := a[model.AnnotationMoveTo] != "" || a[model.AnnotationPromote] != ""
	return policy.Standby || policy.MoveOnDrain || a[model.AnnotationPlacement] != "" || hasRequest
}

// volume is a PersistentVolume with its decoded annotations.
type volume struct {
	*corev1.PersistentVolume
	model.Placement
	policy model.Policy
}

func decode(pv *corev1.PersistentVolume) volume {
	return volume{PersistentVolume: pv, Placement: model.PlacementOf(pv), policy: model.PolicyOf(pv.Annotations)}
}

func (v volume) awaitsData() bool {
	_, waiting := model.SourceOf(v.PersistentVolume)
	return waiting
}

func (v volume) lost() bool { return model.DataLost(v.PersistentVolume) != "" }

// leased reports whether the primary's pods depend on the standby's lease.
func (v volume) leased() bool { return v.Armed && !model.Disarmed(v.PersistentVolume) }

func (v volume) target() string {
	if v.Move == nil {
		return ""
	}
	return v.Move.To
}

func (v volume) isFormer(host string) bool {
	return slices.ContainsFunc(v.Former, func(f model.Former) bool { return f.Node == host })
}

// maxFormer bounds the annotation, in which deleted nodes with diverged data would accumulate.
const maxFormer = 16

// edit returns a changed copy of the volume. It increases the term if the change requires that, and lists the
// nodes that have lost their role as former nodes.
func (v volume) edit(change func(*volume)) *corev1.PersistentVolume {
	next := decode(v.DeepCopy())
	change(&next)
	if next.Standby == "" {
		next.Optional = false
	}
	if !next.Optional {
		delete(next.Annotations, model.AnnotationLengthened)
	}
	if next.Armed != v.Armed || next.Standby != v.Standby || next.Epoch != v.Epoch {
		next.Term = v.Term + 1
	}
	for _, host := range []string{v.Standby, v.target()} {
		if host != "" && host != next.Standby && host != next.target() && !next.isFormer(host) {
			next.Former = append(next.Former, model.Former{Node: host})
		}
	}
	next.removeFormer(volumebinding.LocalHost(next.PersistentVolume))
	next.Former = next.Former[max(0, len(next.Former)-maxFormer):]
	next.Lost = next.Lost[max(0, len(next.Lost)-maxFormer):]
	model.SetPlacement(next.PersistentVolume, next.Placement)
	return next.PersistentVolume
}

func (v *volume) removeFormer(host string) {
	v.Former = slices.DeleteFunc(v.Former, func(f model.Former) bool { return f.Node == host })
}

// changePrimary makes host the primary in a new epoch, which ends all requests.
func (v *volume) changePrimary(host string, diverged bool) {
	v.Former = append(v.Former, model.Former{Node: volumebinding.LocalHost(v.PersistentVolume), Diverged: diverged})
	v.Spec.NodeAffinity = model.Affinity(host)
	v.Epoch++
	v.Armed = false
	v.Move = nil
	v.clearProblem()
	if v.Standby == host {
		v.Standby = ""
	}
	v.Lost = slices.DeleteFunc(v.Lost, func(lost string) bool { return lost == host })
	delete(v.Annotations, model.AnnotationDataLost)
	delete(v.Annotations, model.AnnotationMoveTo)
	delete(v.Annotations, model.AnnotationPromote)
}
