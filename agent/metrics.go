package agent

import (
	"cmp"
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/volume/persistent"
)

// Metrics that are collected at scrape time, with kubelet's names.
var (
	nodeName          = prometheus.NewDesc("kubelet_node_name", "The node's name. The count is always 1.", []string{"node"}, nil)
	runningPods       = prometheus.NewDesc("kubelet_running_pods", "Number of pods that have a running pod sandbox", nil, nil)
	runningContainers = prometheus.NewDesc("kubelet_running_containers", "Number of containers currently running", []string{"container_state"}, nil)
	totalVolumes      = prometheus.NewDesc("volume_manager_total_volumes", "Number of volume mounts of pods", []string{"plugin_name", "state"}, nil)
	// A node has one certificate for both.
	clientTTL      = prometheus.NewDesc("kubelet_certificate_manager_client_ttl_seconds", "Gauge of the TTL (time-to-live) of the Kubelet's client certificate.", nil, nil)
	serverTTL      = prometheus.NewDesc("kubelet_certificate_manager_server_ttl_seconds", "Gauge of the shortest TTL (time-to-live) of the Kubelet's serving certificate.", nil, nil)
	clientFailures = prometheus.NewDesc("kubelet_certificate_manager_client_expiration_renew_errors", "Counter of certificate renewal errors.", nil, nil)
	serverFailures = prometheus.NewDesc("kubelet_server_expiration_renew_errors", "Counter of certificate renewal errors.", nil, nil)

	volumeMetrics = []struct {
		desc  *prometheus.Desc
		value func(persistent.Usage) int64
	}{
		{volumeMetric("capacity_bytes", "Capacity in bytes of the volume"), func(v persistent.Usage) int64 { return v.Capacity }},
		{volumeMetric("available_bytes", "Number of available bytes in the volume"), func(v persistent.Usage) int64 { return v.Available }},
		{volumeMetric("used_bytes", "Number of used bytes in the volume"), func(v persistent.Usage) int64 { return v.Used }},
		{volumeMetric("inodes", "Maximum number of inodes in the volume"), func(v persistent.Usage) int64 { return v.Files }},
		{volumeMetric("inodes_free", "Number of free inodes in the volume"), func(v persistent.Usage) int64 { return v.FilesFree }},
		{volumeMetric("inodes_used", "Number of used inodes in the volume"), func(v persistent.Usage) int64 { return v.FilesUsed }},
	}
)

func volumeMetric(name, help string) *prometheus.Desc {
	return prometheus.NewDesc("kubelet_volume_stats_"+name, help, []string{"namespace", "persistentvolumeclaim"}, nil)
}

// collector collects the agent's scrape-time metrics.
type collector struct{ *Agent }

// Describe implements prometheus.Collector.
func (collector) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector.
func (a collector) Collect(out chan<- prometheus.Metric) {
	gauge := func(desc *prometheus.Desc, value float64, labels ...string) {
		out <- prometheus.MustNewConstMetric(desc, prometheus.GaugeValue, value, labels...)
	}
	gauge(nodeName, 1, a.cfg.NodeName)
	left := time.Until(a.cfg.KeyPair.Leaf().NotAfter).Seconds()
	gauge(clientTTL, left)
	gauge(serverTTL, left)
	for _, desc := range []*prometheus.Desc{clientFailures, serverFailures} {
		out <- prometheus.MustNewConstMetric(desc, prometheus.CounterValue, float64(a.cfg.KeyPair.FailedRenewals()))
	}
	volumes := a.volumes.Load()
	if volumes != nil {
		desired, actual := volumes.Count()
		for plugin, count := range desired {
			gauge(totalVolumes, float64(count), plugin, "desired_state_of_world")
			gauge(totalVolumes, float64(actual[plugin]), plugin, "actual_state_of_world")
		}
	}
	pods, containers := 0, map[string]int{"running": 0, "exited": 0}
	claims := map[[2]string]bool{} // Several pods may use one PVC.
	for _, p := range a.pods.List() {
		running := 0
		for _, s := range containerStatuses(p) {
			switch {
			case s.State.Running != nil:
				running++
			case s.State.Terminated != nil:
				containers["exited"]++
			}
		}
		containers["running"] += running
		if running > 0 {
			pods++
		}
		if volumes == nil {
			continue
		}
		for _, v := range volumes.Usage(string(p.UID)) {
			if at := [2]string{p.Namespace, v.Claim}; v.Claim != "" && !claims[at] {
				claims[at] = true
				for _, f := range volumeMetrics {
					gauge(f.desc, float64(f.value(v)), at[0], at[1])
				}
			}
		}
	}
	gauge(runningPods, float64(pods))
	for state, count := range containers {
		gauge(runningContainers, float64(count), state)
	}
}

// countTerminations counts container terminations from now on.
func (a *Agent) countTerminations() {
	ends := prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "kubelet_terminated_containers_total", Help: "Cumulative number of container terminations.",
	}, []string{"container_type", "exit_code", "reason"})
	a.cfg.Metrics.MustRegister(ends)
	a.pods.OnChange(func(old, now *corev1.Pod) {
		if old == nil || now == nil {
			return
		}
		before := map[string]bool{}
		for _, s := range containerStatuses(old) {
			if t := lastTermination(&s); t != nil {
				before[t.ContainerID] = true
			}
		}
		for _, s := range containerStatuses(now) {
			if t := lastTermination(&s); t != nil && !before[t.ContainerID] {
				ends.WithLabelValues(s.kind, strconv.Itoa(int(t.ExitCode)), t.Reason).Inc()
			}
		}
	})
}

// containerStatus is a container's status together with its type.
type containerStatus struct {
	*corev1.ContainerStatus
	kind string
}

func containerStatuses(p *corev1.Pod) (out []containerStatus) {
	for _, list := range []struct {
		kind string
		of   []corev1.ContainerStatus
	}{{"container", p.Status.ContainerStatuses}, {"init_container", p.Status.InitContainerStatuses}, {"ephemeral_container", p.Status.EphemeralContainerStatuses}} {
		for i := range list.of {
			out = append(out, containerStatus{&list.of[i], list.kind})
		}
	}
	return out
}

// lastTermination returns the container's most recent terminated state, or nil.
func lastTermination(s *containerStatus) *corev1.ContainerStateTerminated {
	return cmp.Or(s.State.Terminated, s.LastTerminationState.Terminated)
}
