package storage

import (
	"slices"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/musterhq/muster/internal/model/volumebinding"
)

// report is a parsed CSIStorageCapacity: the capacity of a StorageClass on some nodes.
type report struct {
	object *storagev1.CSIStorageCapacity
	nodes  labels.Selector
	limit  int64
}

// reports indexes capacities by StorageClass and hostname. A cluster has one per node, and they are looked up
// for every node.
type reports map[string]map[string]map[string]report // class, host name or "", namespace and name

func newReports() reports { return reports{} }

func (r reports) set(old, now *storagev1.CSIStorageCapacity) {
	if old != nil {
		delete(r[old.StorageClassName][hostOf(old)], old.Namespace+"/"+old.Name)
	}
	if now == nil || now.NodeTopology == nil {
		return
	}
	nodes, err := metav1.LabelSelectorAsSelector(now.NodeTopology)
	if err != nil {
		return // Validation rejects invalid selectors.
	}
	class, host := now.StorageClassName, hostOf(now)
	if r[class] == nil {
		r[class] = map[string]map[string]report{}
	}
	if r[class][host] == nil {
		r[class][host] = map[string]report{}
	}
	r[class][host][now.Namespace+"/"+now.Name] = report{object: now, nodes: nodes, limit: volumebinding.Limit(now)}
}

func hostOf(c *storagev1.CSIStorageCapacity) string {
	if c.NodeTopology == nil {
		return ""
	}
	return c.NodeTopology.MatchLabels[corev1.LabelHostname]
}

// largest returns the report with the most capacity for the class on the node.
func (r reports) largest(class string, node *corev1.Node) (report, bool) {
	var best report
	for _, host := range []string{node.Labels[corev1.LabelHostname], ""} {
		for _, c := range r[class][host] {
			if c.nodes.Matches(labels.Set(node.Labels)) && (best.object == nil || c.limit > best.limit) {
				best = c
			}
		}
		if host == "" {
			break
		}
	}
	return best, best.object != nil
}

// local returns the unallocated capacity of a node's local storage.
func (b *Cache) local(node *corev1.Node) int64 {
	c, _ := b.reports.largest(volumebinding.LocalClass, node)
	return volumebinding.LocalAvailable(c.object, b.allocated[node.Labels[corev1.LabelHostname]])
}

// hostsWithSpace returns up to two hosts whose local storage has size bytes available. At least one of two
// differs from any given node.
func (b *Cache) hostsWithSpace(size int64) (hosts []string) {
	for host, reports := range b.reports[volumebinding.LocalClass] {
		for _, r := range reports {
			if host != "" && volumebinding.LocalAvailable(r.object, b.allocated[host]) >= size {
				hosts = append(hosts, host)
				break
			}
		}
		if len(hosts) == 2 {
			break
		}
	}
	return hosts
}

// standbyFits reports whether another node has space for the standbys of the new volumes that choose has
// selected. A pod's volumes share their standby node.
func (c *Claims) standbyFits(node *corev1.Node) bool {
	size := int64(0)
	for i := range c.unbound {
		if o := &c.unbound[i]; o.chosen == nil && o.class.Provisioner == volumebinding.LocalProvisioner && volumebinding.NeedsStandbySpace(o.claim, o.class) {
			size += volumebinding.Size(o.claim.Spec.Resources.Requests)
		}
	}
	if size == 0 {
		return true
	}
	if size != c.standbySize {
		c.standbySize, c.standbyHosts = size, c.volumeCache.hostsWithSpace(size)
	}
	return slices.ContainsFunc(c.standbyHosts, func(host string) bool { return host != node.Labels[corev1.LabelHostname] })
}

// Score returns the mean percentage of each StorageClass's capacity that the pod leaves free on a feasible
// node. As in Kubernetes, existing volumes take precedence over the capacity for new ones. rejections counts
// how often a provisioner gave up on one of the PVCs on this node.
func (c *Claims) Score(node *corev1.Node) (score, rejections int64) {
	if c == nil || len(c.unbound) == 0 || c.choose(node) != "" {
		return 0, 0
	}
	type usage struct{ requested, capacity float64 }
	classes := map[string]usage{}
	existing := slices.ContainsFunc(c.unbound, func(o unbound) bool { return o.chosen != nil })
	for i := range c.unbound {
		o := &c.unbound[i]
		u := classes[o.class.Name]
		if o.chosen != nil {
			u.capacity += float64(volumebinding.Size(o.chosen.Spec.Capacity))
		} else {
			rejections += int64(c.volumeCache.rejected[keyOf(o.claim)][node.Name])
			if !existing && o.capacity > 0 {
				u.capacity = float64(o.capacity)
			} else {
				continue
			}
		}
		u.requested += float64(volumebinding.Size(o.claim.Spec.Resources.Requests))
		classes[o.class.Name] = u
	}
	for _, u := range classes {
		if u.requested < u.capacity {
			score += 100 - int64(100*u.requested/u.capacity)
		}
	}
	return score / int64(max(len(classes), 1)), rejections
}
