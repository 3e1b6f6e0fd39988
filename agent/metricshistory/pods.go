package metricshistory

import (
	"cmp"
	"slices"

	"github.com/prometheus/prometheus/model/labels"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/agent/pod"
	"github.com/musterhq/muster/internal/model/workload"
)

// maxEndedPods is how many Succeeded and Failed pods are recorded, newest first. Nothing else limits how many
// of them a node has.
const maxEndedPods = 250

// podSeries has the labels of a pod's series. They are built again only when the pod changes.
type podSeries struct {
	of         pod.Snapshot
	state      []constant
	containers []*containerSeries
	network    *networkSeries // nil unless the pod runs in its own network namespace
}

// constant is a series whose value changes only with the pod.
type constant struct {
	labels labels.Labels
	value  float64
}

func newPodSeries(node string, p pod.Snapshot) *podSeries {
	kind, name := workload.Of(p.Pod)
	base := labels.FromStrings("node", node, "namespace", p.Pod.Namespace, "pod", p.Pod.Name, workload.KindLabel, kind, workload.NameLabel, name)
	out := &podSeries{of: p, state: podState(with(base, "job", "kube-state-metrics"), p.Pod, p.Status)}
	if p.State != nil {
		out.containers, out.network = runningSeries(with(base, "job", "kubelet", "metrics_path", "/metrics/cadvisor"), p.State)
	}
	return out
}

func (s *Sampler) samplePods(pods []pod.Snapshot) {
	next := make(map[types.UID]*podSeries, len(pods))
	for _, p := range recorded(pods) {
		known := s.pods[p.Pod.UID]
		if known == nil || known.of != p {
			known = newPodSeries(s.cfg.Node, p)
		}
		next[p.Pod.UID] = known
		for _, c := range known.state {
			s.cfg.Batch.Add(c.labels, c.value)
		}
		s.sampleContainers(known)
	}
	s.pods = next
}

// recorded omits the ended pods beyond maxEndedPods.
func recorded(pods []pod.Snapshot) []pod.Snapshot {
	var live, past []pod.Snapshot
	for _, p := range pods {
		if ended(p.Status) {
			past = append(past, p)
		} else {
			live = append(live, p)
		}
	}
	slices.SortFunc(past, func(a, b pod.Snapshot) int {
		return cmp.Or(b.Pod.CreationTimestamp.Compare(a.Pod.CreationTimestamp.Time), cmp.Compare(a.Pod.UID, b.Pod.UID))
	})
	return append(live, past[:min(len(past), maxEndedPods)]...)
}

func ended(status *corev1.PodStatus) bool {
	return status.Phase == corev1.PodSucceeded || status.Phase == corev1.PodFailed
}

// sampleVolumes records the kubelet's volume metrics.
func (s *Sampler) sampleVolumes(pods []pod.Snapshot) {
	isClaim := func(v corev1.Volume) bool { return v.PersistentVolumeClaim != nil || v.Ephemeral != nil }
	seen := map[[2]string]bool{} // Several pods may use one PVC.
	for _, p := range pods {
		if !slices.ContainsFunc(p.Pod.Spec.Volumes, isClaim) {
			continue
		}
		for _, v := range s.cfg.Volumes(string(p.Pod.UID)) {
			claim := [2]string{p.Pod.Namespace, v.Claim}
			if v.Claim == "" || seen[claim] {
				continue
			}
			seen[claim] = true
			base := labels.FromStrings("node", s.cfg.Node, "job", "kubelet", "metrics_path", "/metrics", "namespace", p.Pod.Namespace, "persistentvolumeclaim", v.Claim)
			s.add(base, "kubelet_volume_stats_capacity_bytes", float64(v.Capacity))
			s.add(base, "kubelet_volume_stats_available_bytes", float64(v.Available))
			s.add(base, "kubelet_volume_stats_used_bytes", float64(v.Used))
			s.add(base, "kubelet_volume_stats_inodes", float64(v.Files))
			s.add(base, "kubelet_volume_stats_inodes_free", float64(v.FilesFree))
			s.add(base, "kubelet_volume_stats_inodes_used", float64(v.FilesUsed))
		}
	}
}
