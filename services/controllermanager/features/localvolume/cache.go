package localvolume

import (
	"slices"

	corev1 "k8s.io/api/core/v1"

	model "github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/sdk/controller"
	"github.com/musterhq/muster/services/controllermanager/internal/lookup"
	"github.com/musterhq/muster/services/controllermanager/internal/volumes"
)

const (
	namespaceIndex = "local volumes by namespace"
	// stateIndex has all local volumes under allVolumes, and under unsettled those that a change of capacity can affect.
	stateIndex = "local volumes by state"
	allVolumes = "all"
	unsettled  = "unsettled"
	lentIndex  = "local volumes by the host of their optional standby"
)

// cache implements Cluster.
type cache struct {
	volumes.Cache
	pods lookup.ByNode
}

func newCache(caches *controller.Caches) cache {
	c := cache{Cache: volumes.NewCache(caches), pods: lookup.Nodes(caches)}
	c.Volumes.AddIndex(namespaceIndex, func(pv *corev1.PersistentVolume) []string {
		if !live(pv) {
			return nil
		}
		return []string{namespaceOf(pv)}
	})
	c.Volumes.AddIndex(stateIndex, func(pv *corev1.PersistentVolume) []string {
		if !live(pv) {
			return nil
		}
		p := model.PlacementOf(pv)
		if p.Standby == "" || p.Problem != "" || p.Move != nil {
			return []string{allVolumes, unsettled}
		}
		return []string{allVolumes}
	})
	c.Volumes.AddIndex(lentIndex, func(pv *corev1.PersistentVolume) []string {
		if p := model.PlacementOf(pv); p.Optional {
			return []string{p.Standby}
		}
		return nil
	})
	return c
}

// live reports whether a volume is local, and its node is not about to delete it.
func live(pv *corev1.PersistentVolume) bool {
	if volumebinding.LocalHost(pv) == "" {
		return false
	}
	return pv.DeletionTimestamp == nil || slices.Contains(pv.Finalizers, volumebinding.VolumeProtection)
}

// namespaceOf returns "" for a volume without a PVC.
func namespaceOf(pv *corev1.PersistentVolume) string {
	if pv.Spec.ClaimRef == nil {
		return ""
	}
	return pv.Spec.ClaimRef.Namespace
}

func (c cache) manages(namespace string) bool {
	return len(c.Volumes.ByIndex(namespaceIndex, namespace)) > 0
}

// groups returns the groups of a namespace. hasDefaults is true if the feature level allows optional standbys.
func (c cache) groups(namespace string, hasDefaults bool) []Group {
	groups := Groups(c.Volumes.ByIndex(namespaceIndex, namespace), c.users)
	claim := func(name string) *corev1.PersistentVolumeClaim {
		found, _ := c.Claims.Get(namespace, name)
		return found
	}
	for i, g := range groups {
		for _, pod := range g.Pods {
			groups[i].Held = append(groups[i].Held, volumebinding.HeldBy(pod, claim, c.volume)...)
		}
		for _, pv := range g.Volumes {
			bound := c.claim(pv)
			if bound == nil {
				continue
			}
			if reason := model.StandbyLack(bound); reason != "" {
				groups[i].MissingCopies = append(groups[i].MissingCopies, reason)
			}
			if hasDefaults && model.StandbyByDefault(pv, bound) {
				groups[i].ByDefault = true
			}
			if model.StandbyYields(bound) {
				groups[i].Yields = true
			}
		}
	}
	return groups
}

func (c cache) volume(name string) *corev1.PersistentVolume {
	found, _ := c.Volumes.Get("", name)
	return found
}

// claim returns the PVC that a volume is bound to, or nil.
func (c cache) claim(pv *corev1.PersistentVolume) *corev1.PersistentVolumeClaim {
	ref := pv.Spec.ClaimRef
	if ref == nil {
		return nil
	}
	claim, ok := c.Claims.Get(ref.Namespace, ref.Name)
	if !ok || claim.UID != ref.UID {
		return nil
	}
	return claim
}

// users omits the owner of a generic ephemeral volume, because its replacement gets a new volume.
func (c cache) users(pv *corev1.PersistentVolume) []*corev1.Pod {
	claim := c.claim(pv)
	if claim == nil {
		return nil
	}
	namesClaim := func(v corev1.Volume) bool {
		return v.PersistentVolumeClaim != nil && v.PersistentVolumeClaim.ClaimName == claim.Name
	}
	return slices.DeleteFunc(c.Users(claim.Namespace, claim.Name), func(pod *corev1.Pod) bool {
		return podstate.Terminal(pod) || !slices.ContainsFunc(pod.Spec.Volumes, namesClaim)
	})
}

// Node implements Cluster.
func (c cache) Node(host string) *corev1.Node { return c.NodeOf(host) }

// Lent implements Cluster.
func (c cache) Lent(host string) (sum int64) {
	for _, pv := range c.Volumes.ByIndex(lentIndex, host) {
		sum += volumebinding.Size(pv.Spec.Capacity)
	}
	return sum
}

// PodsOn implements Cluster.
func (c cache) PodsOn(node *corev1.Node) []*corev1.Pod { return c.pods.On(node.Name) }

// Topologies implements Cluster.
func (c cache) Topologies(name string) []corev1.TopologySelectorTerm {
	if class, ok := c.Classes.Get("", name); ok {
		return class.AllowedTopologies
	}
	return nil
}

// planned is a Cluster that also counts the copies that were assigned in the current pass.
type planned struct {
	cache
	bytes, lent map[string]int64
}

// Available implements Cluster.
func (p planned) Available(host string) int64 { return p.cache.Available(host) - p.bytes[host] }

// Lent implements Cluster.
func (p planned) Lent(host string) int64 { return p.cache.Lent(host) + p.lent[host] }

func (p planned) add(s Step) {
	for i, pv := range s.Write {
		size := volumebinding.Size(pv.Spec.Capacity)
		for _, host := range volumebinding.LocalHosts(pv) {
			if !slices.Contains(volumebinding.LocalHosts(s.Volumes[i]), host) {
				p.bytes[host] += size
			}
		}
		now := model.PlacementOf(pv)
		if now.Optional && now.Standby != model.PlacementOf(s.Volumes[i]).Standby {
			p.lent[now.Standby] += size
		}
	}
}
