package auth

import (
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// receives reports whether a node is a volume's standby, or the target of its move.
func (g graph) receives(p localvolume.Placement, node string) bool {
	return g.IsHost(node, p.Standby) || (p.Move != nil && g.IsHost(node, p.Move.To))
}

// MayHaveCopy reports whether a volume's placement names the node, or the volume does not exist. A node must be
// able to tell a deleted volume, whose copy it removes, from a denied request.
func (g graph) MayHaveCopy(node, volume string) bool {
	view := g.store.View()
	if _, exists := view.Get(state.Key{Resource: "persistentvolumes", Name: volume}); !exists {
		return volume != ""
	}
	var pv corev1.PersistentVolume
	if !stored(view, "persistentvolumes", "", volume, &pv) {
		return false
	}
	p := localvolume.PlacementOf(&pv)
	former := slices.ContainsFunc(p.Former, func(f localvolume.Former) bool { return g.IsHost(node, f.Node) })
	lost := slices.ContainsFunc(p.Lost, func(host string) bool { return g.IsHost(node, host) })
	return g.receives(p, node) || former || lost
}

// ReceivesClaim reports whether the node receives copies of a PVC's volume.
func (g graph) ReceivesClaim(node, namespace, name string) bool {
	view := g.store.View()
	var pv corev1.PersistentVolume
	return stored(view, "persistentvolumes", "", volumeOf(view, namespace, name), &pv) &&
		boundTo(&pv, namespace, name) && g.receives(localvolume.PlacementOf(&pv), node)
}

// restrictedReceiver allows a node that only has a copy of a PVC's volume to report on that copy.
func (a *Authorizer) restrictedReceiver(r Request, node string, old, obj metav1.Object) string {
	was, _ := old.(*corev1.PersistentVolumeClaim)
	now, _ := obj.(*corev1.PersistentVolumeClaim)
	if was == nil || now == nil || !a.graph.ReceivesClaim(node, r.Namespace, r.Name) {
		return ""
	}
	rest := func(claim *corev1.PersistentVolumeClaim) *corev1.PersistentVolumeClaimStatus {
		s := claim.Status.DeepCopy()
		s.Conditions = slices.DeleteFunc(s.Conditions, func(c corev1.PersistentVolumeClaimCondition) bool { return c.Type == localvolume.ConditionStandby })
		return s
	}
	if !equality.Semantic.DeepEqual(rest(was), rest(now)) {
		return fmt.Sprintf("node %q can only update the condition %s", node, localvolume.ConditionStandby)
	}
	return ""
}
