package metricshistory

import (
	"slices"
	"strconv"

	"github.com/prometheus/prometheus/model/labels"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/restart"
)

// podState returns a pod's series of kube-state-metrics. Unlike kube-state-metrics, it omits the phases and
// conditions that do not apply, and the requests and limits of ended pods.
func podState(base labels.Labels, p *corev1.Pod, status *corev1.PodStatus) []constant {
	w := stateWriter{base: base}
	var owner metav1.OwnerReference
	controlled := ""
	if controller := metav1.GetControllerOfNoCopy(p); controller != nil {
		owner, controlled = *controller, "true"
	}
	w.add("kube_pod_info", 1, "uid", string(p.UID), "pod_ip", status.PodIP, "host_ip", status.HostIP,
		"host_network", strconv.FormatBool(p.Spec.HostNetwork), "priority_class", p.Spec.PriorityClassName,
		"created_by_kind", owner.Kind, "created_by_name", owner.Name)
	w.add("kube_pod_owner", 1, "owner_kind", owner.Kind, "owner_name", owner.Name, "owner_is_controller", controlled)
	w.add("kube_pod_status_phase", 1, "phase", string(status.Phase))
	if isReady(status) {
		w.add("kube_pod_status_ready", 1, "condition", "true")
	} else {
		w.add("kube_pod_status_ready", 0, "condition", "true")
		w.add("kube_pod_status_ready", 1, "condition", "false")
	}
	for i := range status.ContainerStatuses {
		c := &status.ContainerStatuses[i]
		w.status("kube_pod_container_", c)
		if t := c.State.Terminated; t != nil {
			w.add("kube_pod_container_status_terminated_reason", 1, "container", c.Name, "reason", t.Reason)
		}
	}
	for i := range status.InitContainerStatuses {
		w.status("kube_pod_init_container_", &status.InitContainerStatuses[i])
	}
	if ended(status) {
		return w.out
	}
	for i := range p.Spec.Containers {
		w.resources("kube_pod_container_", &p.Spec.Containers[i])
	}
	for i := range p.Spec.InitContainers {
		if c := &p.Spec.InitContainers[i]; restart.Sidecar(c) {
			w.resources("kube_pod_init_container_", c)
		}
	}
	return w.out
}

func isReady(status *corev1.PodStatus) bool {
	return slices.ContainsFunc(status.Conditions, func(c corev1.PodCondition) bool {
		return c.Type == corev1.PodReady && c.Status == corev1.ConditionTrue
	})
}

// stateWriter collects the series of one pod.
type stateWriter struct {
	base labels.Labels
	out  []constant
}

func (w *stateWriter) add(name string, value float64, pairs ...string) {
	w.out = append(w.out, constant{series(w.base, name, pairs...), value})
}

func (w *stateWriter) status(prefix string, c *corev1.ContainerStatus) {
	w.add(prefix+"status_restarts_total", float64(c.RestartCount), "container", c.Name)
	if waiting := c.State.Waiting; waiting != nil {
		w.add(prefix+"status_waiting_reason", 1, "container", c.Name, "reason", waiting.Reason)
	}
	if last := c.LastTerminationState.Terminated; last != nil {
		w.add(prefix+"status_last_terminated_reason", 1, "container", c.Name, "reason", last.Reason)
	}
}

func (w *stateWriter) resources(prefix string, c *corev1.Container) {
	list := func(name string, amounts corev1.ResourceList) {
		if q, ok := amounts[corev1.ResourceCPU]; ok {
			w.add(name, float64(q.MilliValue())/1000, "container", c.Name, "resource", "cpu", "unit", "core")
		}
		if q, ok := amounts[corev1.ResourceMemory]; ok {
			w.add(name, float64(q.Value()), "container", c.Name, "resource", "memory", "unit", "byte")
		}
	}
	list(prefix+"resource_requests", c.Resources.Requests)
	list(prefix+"resource_limits", c.Resources.Limits)
}
