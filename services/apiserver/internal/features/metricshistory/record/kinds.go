package record

import (
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	autoscalingv2 "k8s.io/api/autoscaling/v2"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/internal/model/workload"
	"github.com/musterhq/muster/services/apiserver/internal/wire"
)

// kind describes the series of one kind of object.
type kind struct {
	resource      string
	clusterScoped bool
	prefix        string // of the metric names
	label         string // that holds the object's name
	write         func(w *writer, stored []byte) error
}

var kinds = []kind{
	{"nodes", true, "kube_node_", "node", masked(nodeMask, decoded(node))},
	{"namespaces", true, "kube_namespace_", "namespace", decoded(namespace)},
	{"pods", false, "kube_pod_", "pod", masked(podMask, decoded(pod))},
	{"persistentvolumeclaims", false, "kube_persistentvolumeclaim_", "persistentvolumeclaim", decoded(volumeClaim)},
	{"deployments.apps", false, "kube_deployment_", "deployment", decoded(deployment)},
	{"statefulsets.apps", false, "kube_statefulset_", "statefulset", decoded(statefulSet)},
	{"daemonsets.apps", false, "kube_daemonset_", "daemonset", decoded(daemonSet)},
	{"jobs.batch", false, "kube_job_", "job_name", decoded(job)},
	{"cronjobs.batch", false, "kube_cronjob_", "cronjob", decoded(cronJob)},
	{"horizontalpodautoscalers.autoscaling", false, "kube_horizontalpodautoscaler_", "horizontalpodautoscaler", decoded(autoscaler)},
}

func decoded[T any, P interface {
	*T
	Unmarshal([]byte) error
}](write func(*writer, P)) func(*writer, []byte) error {
	return func(w *writer, stored []byte) error {
		obj, ok := w.decoded.(P)
		if !ok {
			obj = new(T)
			w.decoded = obj
		}
		*obj = *new(T)
		if err := obj.Unmarshal(stored); err != nil {
			return err
		}
		write(w, obj)
		return nil
	}
}

// masked passes only the selected fields to write.
func masked(mask wire.Mask, write func(*writer, []byte) error) func(*writer, []byte) error {
	return func(w *writer, stored []byte) error {
		w.selected = mask.Append(w.selected[:0], stored)
		return write(w, w.selected)
	}
}

func (w *writer) count(name string, n int32) { w.add(name, float64(n)) }

func (w *writer) flag(name string, set bool, pairs ...string) {
	value := 0.0
	if set {
		value = 1
	}
	w.add(name, value, pairs...)
}

func (w *writer) time(name string, t *metav1.Time) {
	if !t.IsZero() {
		w.add(name, float64(t.Unix()))
	}
}

func lower(s corev1.ConditionStatus) string { return strings.ToLower(string(s)) }

// maxConditions bounds the series of one object, because any controller can add conditions.
const maxConditions = 16

func first[T any](conditions []T) []T { return conditions[:min(len(conditions), maxConditions)] }

// nodeMask has the fields that node reads. Most of a Node is its managed fields and its list of images.
var nodeMask = wire.Mask{
	wire.Metadata: {wire.CreationTimestamp: {}},
	2:             {4: {}},                                         // unschedulable
	3:             {1: {}, 2: {}, 4: {1: {}, 2: {}}, 5: {}, 7: {}}, // capacity, allocatable, conditions (type, status), addresses, nodeInfo
}

func node(w *writer, n *corev1.Node) {
	var ip string
	for _, a := range n.Status.Addresses {
		if a.Type == corev1.NodeInternalIP && ip == "" {
			ip = a.Address
		}
	}
	info := n.Status.NodeInfo
	w.add("info", 1, "kubelet_version", info.KubeletVersion, "kernel_version", info.KernelVersion, "os_image", info.OSImage,
		"container_runtime_version", info.ContainerRuntimeVersion, "internal_ip", ip)
	w.time("created", &n.CreationTimestamp)
	w.flag("spec_unschedulable", n.Spec.Unschedulable)
	for _, c := range first(n.Status.Conditions) {
		for _, status := range []string{"true", "false", "unknown"} {
			w.flag("status_condition", lower(c.Status) == status, "condition", string(c.Type), "status", status)
		}
	}
	for name, list := range map[string]corev1.ResourceList{"status_allocatable": n.Status.Allocatable, "status_capacity": n.Status.Capacity} {
		for resource, unit := range map[corev1.ResourceName]string{"cpu": "core", "memory": "byte", "ephemeral-storage": "byte", "pods": "integer"} {
			if amount, ok := list[resource]; ok {
				w.add(name, amount.AsApproximateFloat64(), "resource", strings.ReplaceAll(string(resource), "-", "_"), "unit", unit)
			}
		}
	}
}

func namespace(w *writer, n *corev1.Namespace) {
	w.time("created", &n.CreationTimestamp)
	w.add("status_phase", 1, "phase", string(n.Status.Phase))
}

// podMask has the fields that pod reads. Decoding whole pods would take seconds in a large cluster.
var podMask = wire.Mask{
	wire.Metadata: {wire.Name: {}, wire.UID: {}, wire.CreationTimestamp: {}, wire.Labels: {}, wire.OwnerReferences: {}},
	2:             {10: {}},                   // nodeName
	3:             {1: {}, 2: {1: {}, 2: {}}}, // phase, conditions (type, status)
}

// pod writes only the placement of a bound pod, because its node records the rest.
func pod(w *writer, p *corev1.Pod) {
	kind, name := workload.Of(p)
	w.base = append(w.base, workload.KindLabel, kind, workload.NameLabel, name)
	if p.Spec.NodeName != "" {
		w.add("", 1, "__name__", Placement, "node", p.Spec.NodeName, "pod", "", "job", "")
		return
	}
	w.add("info", 1, "uid", string(p.UID))
	w.add("status_phase", 1, "phase", string(p.Status.Phase))
	for _, c := range p.Status.Conditions {
		if c.Type == corev1.PodScheduled && c.Status == corev1.ConditionFalse {
			w.add("status_unschedulable", 1)
		}
	}
}

func volumeClaim(w *writer, c *corev1.PersistentVolumeClaim) {
	w.add("info", 1, "storageclass", ptr.Deref(c.Spec.StorageClassName, ""), "volumename", c.Spec.VolumeName)
	w.add("status_phase", 1, "phase", string(c.Status.Phase))
	w.add("resource_requests_storage_bytes", c.Spec.Resources.Requests.Storage().AsApproximateFloat64())
}

func deployment(w *writer, d *appsv1.Deployment) {
	w.count("spec_replicas", ptr.Deref(d.Spec.Replicas, 1))
	w.flag("spec_paused", d.Spec.Paused)
	w.add("metadata_generation", float64(d.Generation))
	w.add("status_observed_generation", float64(d.Status.ObservedGeneration))
	w.count("status_replicas", d.Status.Replicas)
	w.count("status_replicas_ready", d.Status.ReadyReplicas)
	w.count("status_replicas_available", d.Status.AvailableReplicas)
	w.count("status_replicas_unavailable", d.Status.UnavailableReplicas)
	w.count("status_replicas_updated", d.Status.UpdatedReplicas)
	for _, c := range first(d.Status.Conditions) {
		w.add("status_condition", 1, "condition", string(c.Type), "status", lower(c.Status))
	}
}

func statefulSet(w *writer, s *appsv1.StatefulSet) {
	w.count("replicas", ptr.Deref(s.Spec.Replicas, 1))
	w.add("metadata_generation", float64(s.Generation))
	w.add("status_observed_generation", float64(s.Status.ObservedGeneration))
	w.count("status_replicas", s.Status.Replicas)
	w.count("status_replicas_ready", s.Status.ReadyReplicas)
	w.count("status_replicas_available", s.Status.AvailableReplicas)
	w.count("status_replicas_updated", s.Status.UpdatedReplicas)
}

func daemonSet(w *writer, d *appsv1.DaemonSet) {
	w.count("status_desired_number_scheduled", d.Status.DesiredNumberScheduled)
	w.count("status_current_number_scheduled", d.Status.CurrentNumberScheduled)
	w.count("status_updated_number_scheduled", d.Status.UpdatedNumberScheduled)
	w.count("status_number_ready", d.Status.NumberReady)
	w.count("status_number_available", d.Status.NumberAvailable)
	w.count("status_number_unavailable", d.Status.NumberUnavailable)
	w.count("status_number_misscheduled", d.Status.NumberMisscheduled)
}

func job(w *writer, j *batchv1.Job) {
	w.count("status_active", j.Status.Active)
	w.count("status_succeeded", j.Status.Succeeded)
	w.count("status_failed", j.Status.Failed)
	w.time("status_start_time", j.Status.StartTime)
	w.time("status_completion_time", j.Status.CompletionTime)
	for _, c := range j.Status.Conditions {
		if (c.Type == batchv1.JobFailed || c.Type == batchv1.JobComplete) && c.Status == corev1.ConditionTrue {
			w.add(strings.ToLower(string(c.Type)), 1, "condition", "true")
		}
	}
}

func cronJob(w *writer, c *batchv1.CronJob) {
	w.flag("spec_suspend", ptr.Deref(c.Spec.Suspend, false))
	w.add("status_active", float64(len(c.Status.Active)))
	w.time("status_last_schedule_time", c.Status.LastScheduleTime)
	w.time("status_last_successful_time", c.Status.LastSuccessfulTime)
}

func autoscaler(w *writer, h *autoscalingv2.HorizontalPodAutoscaler) {
	w.add("info", 1, "scaletargetref_kind", h.Spec.ScaleTargetRef.Kind, "scaletargetref_name", h.Spec.ScaleTargetRef.Name)
	w.count("spec_min_replicas", ptr.Deref(h.Spec.MinReplicas, 1))
	w.count("spec_max_replicas", h.Spec.MaxReplicas)
	w.count("status_current_replicas", h.Status.CurrentReplicas)
	w.count("status_desired_replicas", h.Status.DesiredReplicas)
	for _, c := range first(h.Status.Conditions) {
		w.add("status_condition", 1, "condition", string(c.Type), "status", lower(c.Status))
	}
}
