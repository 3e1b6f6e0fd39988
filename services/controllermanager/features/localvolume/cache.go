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
	// managedIndex has the managed volumes by namespace, and all of them under anyNamespace.
	managedIndex = "local volumes with a policy or placement"
	anyNamespace = "*"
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
	c.Volumes.AddIndex(managedIndex, func(pv *corev1.PersistentVolume) []string {
		if !live(pv) || !managed(pv) {
			return nil
		}
		return []string{namespaceOf(pv), anyNamespace}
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
	return len(c.Volumes.ByIndex(managedIndex, namespace)) > 0
}

func (c cache) groups(namespace string) []Group {
	if !c.manages(namespace) {
		return nil
	}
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
	bytes map[string]int64
}

// Available implements Cluster.
func (p planned) Available(host string) int64 { return p.cache.Available(host) - p.bytes[host] }

func (p planned) add(s Step) {
	for i, pv := range s.Write {
		was := decode(s.Volumes[i])
		now := decode(pv)
		for _, host := range []string{now.Standby, now.target()} {
			if host != "" && host != was.Standby && host != was.target() {
				p.bytes[host] += volumebinding.Size(pv.Spec.Capacity)
			}
		}
	}
}
