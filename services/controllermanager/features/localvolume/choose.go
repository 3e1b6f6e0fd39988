package localvolume

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	helpers "k8s.io/component-helpers/scheduling/corev1"
	"k8s.io/component-helpers/scheduling/corev1/nodeaffinity"
	"k8s.io/klog/v2"

	model "github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/nodefault"
	"github.com/musterhq/muster/internal/model/nodefeatures"
	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/internal/model/volumebinding"
)

// choose returns the best node that unfit accepts, or why there is none. A standby prefers another zone, and a
// move the same zone.
func (d *decision) choose(unfit func(host string) string, standby bool) (host, why string) {
	var bestRank int
	var bestFree int64
	var reasons []string
	for _, node := range slices.SortedFunc(slices.Values(d.cluster.Nodes()), byName) {
		candidate := node.Labels[corev1.LabelHostname]
		isReplacedStandby := standby && candidate == d.standbyHost()
		if candidate == d.host || isReplacedStandby {
			continue
		}
		why := unfit(candidate)
		if why == "" && d.some(func(v volume) bool { return v.isFormer(candidate) }) {
			why = "is removing its old copy"
		}
		if why != "" {
			reasons = append(reasons, "node "+candidate+" "+why)
			continue
		}
		rank := d.rank(node, standby)
		free := d.spare(candidate)
		better := rank > bestRank || (rank == bestRank && free > bestFree)
		if host == "" || better {
			host = candidate
			bestRank = rank
			bestFree = free
		}
	}
	if host != "" {
		return host, ""
	}
	if len(reasons) > 3 {
		reasons = append(reasons[:3], "the other nodes do not fit either")
	}
	return "", cmp.Or(strings.Join(reasons, "; "), "no other node is Ready and schedulable")
}

// spare returns the capacity that a node has left for optional standbys. It can be negative.
func (d *decision) spare(host string) int64 { return d.cluster.Available(host) - d.cluster.Lent(host) }

// rank scores a candidate. Each criterion outweighs all later criteria together.
func (d *decision) rank(node *corev1.Node, standby bool) int {
	host := node.Labels[corev1.LabelHostname]
	rank := 0
	if d.some(func(v volume) bool { return v.Standby == host }) {
		rank += 4
	}
	if !d.violatesAntiAffinity(node) {
		rank += 2
	}
	otherZone := node.Labels[corev1.LabelTopologyZone] != d.node.Labels[corev1.LabelTopologyZone]
	if standby == otherZone {
		rank++
	}
	return rank
}

// unfit returns why a node cannot receive the group, or "". The text continues "node NAME".
func (d *decision) unfit(host string) string {
	if why := d.unable(host); why != "" {
		return why
	}
	var size int64
	for _, v := range d.volumes {
		if !slices.Contains(volumebinding.LocalHosts(v.PersistentVolume), host) {
			size += volumebinding.Size(v.Spec.Capacity)
		}
	}
	if size != 0 && size > d.cluster.Available(host) {
		return fmt.Sprintf("does not have %s of free capacity", volumebinding.Bytes(size))
	}
	return ""
}

// unable is unfit without regard to capacity.
func (d *decision) unable(host string) string {
	node := d.cluster.Node(host)
	switch {
	case node == nil:
		return "does not exist"
	case !ready(node):
		return "is not Ready"
	case node.Spec.Unschedulable:
		return "is cordoned"
	case nodefault.Of(node, nodefault.DiskFailed).Reason != "",
		host == d.standbyHost() && slices.Contains(d.MissingCopies, model.ReasonDiskFailed):
		return "has a failed disk"
	case !slices.Contains(node.Status.DeclaredFeatures, nodefeatures.VolumeData):
		return "does not run a current Muster agent"
	}
	if other := d.sameHandle(host); other != "" {
		return fmt.Sprintf("has PersistentVolume %s with the same volume handle", other)
	}
	return d.mismatch(node)
}

// unfitTarget is unfit for a move. Anti-affinity only lowers a standby's rank, because its copy still protects
// the data.
func (d *decision) unfitTarget(host string) string {
	if why := d.unfit(host); why != "" {
		return why
	}
	if d.violatesAntiAffinity(d.cluster.Node(host)) {
		return "has a pod that the anti-affinity of the volume's pod excludes"
	}
	return ""
}

// mismatch returns why the group's pods could not run on a node, apart from the node's current condition.
func (d *decision) mismatch(node *corev1.Node) string {
	for _, v := range d.volumes {
		if !volumebinding.Allowed(d.cluster.Topologies(v.Spec.StorageClassName), node) {
			return "is outside the allowedTopologies of the StorageClass"
		}
	}
	for _, pod := range d.Pods {
		if why := podMismatch(pod, node); why != "" {
			return why
		}
	}
	return ""
}

// podMismatch is mismatch for one pod.
func podMismatch(pod *corev1.Pod, node *corev1.Node) string {
	matches, err := nodeaffinity.GetRequiredNodeAffinity(pod).Match(node)
	if err != nil || !matches {
		return fmt.Sprintf("does not match the node selector or affinity of pod %s", pod.Name)
	}
	taint, untolerated := helpers.FindMatchingUntoleratedTaint(klog.Logger{}, node.Spec.Taints, pod.Spec.Tolerations, excludesPods, false)
	if untolerated {
		return fmt.Sprintf("has the taint %s, which pod %s does not tolerate", taint.Key, pod.Name)
	}
	return ""
}

// excludesPods selects the taints that prevent scheduling, except those that reflect a node's current condition.
func excludesPods(t *corev1.Taint) bool {
	return t.Effect != corev1.TaintEffectPreferNoSchedule && !strings.HasPrefix(t.Key, "node.kubernetes.io/")
}

// violatesAntiAffinity reports whether a pod of the group has a required anti-affinity to a pod of its namespace on the node.
func (d *decision) violatesAntiAffinity(node *corev1.Node) bool {
	for _, pod := range d.Pods {
		if pod.Spec.Affinity == nil || pod.Spec.Affinity.PodAntiAffinity == nil {
			continue
		}
		for _, term := range pod.Spec.Affinity.PodAntiAffinity.RequiredDuringSchedulingIgnoredDuringExecution {
			selector, err := metav1.LabelSelectorAsSelector(term.LabelSelector)
			if err != nil {
				continue
			}
			for _, other := range d.cluster.PodsOn(node) {
				if other.Namespace == pod.Namespace && podstate.Active(other) && selector.Matches(labels.Set(other.Labels)) {
					return true
				}
			}
		}
	}
	return false
}

// sameHandle returns another volume on a node that has the directory of one of the group's volumes, or "".
func (d *decision) sameHandle(host string) (name string) {
	for _, other := range d.cluster.On(host) {
		for _, v := range d.volumes {
			if v.Name != other.Name && v.Spec.CSI.VolumeHandle == other.Spec.CSI.VolumeHandle {
				name = max(name, other.Name)
			}
		}
	}
	return name
}
