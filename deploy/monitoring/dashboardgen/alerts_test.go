package main

import (
	"maps"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/common/model"
	"sigs.k8s.io/yaml"

	"github.com/musterhq/muster/internal/testing/promfake"
)

// alertCases have, for each alert, series with one sample a minute, separated by semicolons. The alert must
// fire after an hour with the first value for ?, and must not fire with the second.
var alertCases = map[string]struct{ series, firing, quiet string }{
	"KubeNodeNotReady":                 {`kube_node_status_condition{node="n", condition="Ready", status="true"} ?; kube_node_status_condition{node="n", condition="Ready", status="false"} 0x60`, "1x50 0x9", "1x57 0x2"},
	"KubeNodePressure":                 {`kube_node_status_condition{node="n", condition="DiskPressure", status="true"} ?; kube_node_status_condition{node="n", condition="Ready", status="true"} 1x60`, "1x60", "0x60"},
	"MusterNodeDisk":                   {`kube_node_status_condition{node="n", condition="DiskLow", status="true"} ?`, "1x60", "0x60"},
	"NodeMemoryHighUtilization":        {`node_memory_MemAvailable_bytes{node="n"} ?; node_memory_MemTotal_bytes{node="n"} 100x60`, "9x60", "11x60"},
	"NodeFilesystemAlmostOutOfSpace":   {`node_filesystem_avail_bytes{node="n", mountpoint="/"} ?; node_filesystem_size_bytes{node="n", mountpoint="/"} 100x60`, "9x60", "11x60"},
	"KubePodCrashLooping":              {`kube_pod_container_status_restarts_total{NS, pod="p", container="c"} ?`, "0x35 1x5 2x5 3x5 4x5 5x5", "0x50 1x9"},
	"KubeContainerOOMKilled":           {`kube_pod_container_status_restarts_total{NS, pod="p", container="c"} ?; kube_pod_container_status_last_terminated_reason{NS, pod="p", container="c", reason="OOMKilled"} 1x60`, "0x55 1x4", "1x60"},
	"KubePodPending":                   {`kube_pod_status_phase{NS, pod="p", phase="Pending"} ?`, "1x60", "1x57 stale"},
	"KubeDeploymentReplicasMismatch":   {`kube_deployment_status_replicas_available{NS, deployment="d"} ?; kube_deployment_spec_replicas{NS, deployment="d"} 3x60`, "2x60", "3x50 2x9"},
	"KubeDeploymentRolloutStuck":       {`kube_deployment_status_condition{NS, deployment="d", condition="Progressing", status="?"} 1x60`, "false", "true"},
	"KubeStatefulSetReplicasMismatch":  {`kube_statefulset_status_replicas_ready{NS, statefulset="s"} ?; kube_statefulset_replicas{NS, statefulset="s"} 3x60`, "2x60", "3x60"},
	"KubeDaemonSetUnavailable":         {`kube_daemonset_status_number_unavailable{NS, daemonset="d"} ?`, "1x60", "0x60"},
	"KubeJobFailed":                    {`kube_job_?{NS, job_name="j", condition="true"} 1x60`, "failed", "complete"},
	"KubeHpaMaxedOut":                  {`HPA_status_current_replicas{NS, horizontalpodautoscaler="h"} 5x60; HPA_spec_max_replicas{NS, horizontalpodautoscaler="h"} 5x60; HPA_spec_min_replicas{NS, horizontalpodautoscaler="h"} ?`, "1x60", "5x60"},
	"KubePersistentVolumeFillingUp":    {`kubelet_volume_stats_available_bytes{NS, persistentvolumeclaim="c"} ?; kubelet_volume_stats_capacity_bytes{NS, persistentvolumeclaim="c"} 100x60; ` + rawDevice, "9x60", "11x60"},
	"MusterVolumeStandbyStale":         {`muster_volume_standby_age_seconds{NS, persistentvolumeclaim="c"} ?; muster_volume_standby_stale_after_seconds{NS, persistentvolumeclaim="c"} 300x60`, "0+60x60", "59x60"},
	"MusterIngressErrors":              {`muster_ingress_requests_total{ROUTE, code="200"} 0+600x60; muster_ingress_errors_total{ROUTE, service="web", reason="no_endpoint"} 0+60x60; kube_deployment_spec_replicas{NS, deployment="web"} ?`, "1x60", "0x60"},
	"MusterIngressRequestsHang":        {`muster_ingress_requests_total{ROUTE, code="200"} 0+100x60; muster_ingress_errors_total{ROUTE, reason="timeout"} 0+10x60; muster_ingress_hung_requests_total{ROUTE} ?`, "0+10x60", "0+1x60"},
	"MusterIngressSlow":                {`muster_ingress_request_duration_seconds_bucket{ROUTE, le="2.5"} ?; muster_ingress_request_duration_seconds_bucket{ROUTE, le="5"} 0+100x60; muster_ingress_request_duration_seconds_bucket{ROUTE, le="+Inf"} 0+100x60`, "0+90x60", "0+99x60"},
	"MusterIngressCertificateExpiring": {`muster_certificate_expiration_timestamp_seconds{NS, secret="s"} ?`, "86400x60", "864000x60"},
	"MusterNoLeader":                   {`muster_raft_leader{instance="a"} 0x60; muster_raft_leader{instance="b"} ?`, "1x50", "1x60"},
	"MusterServerDown":                 {`muster_raft_members{instance="a"} 2x60; muster_raft_members{instance="b"} ?`, "2x40", "2x60"},
	"MusterFrequentElections":          {`muster_raft_term{instance="a"} ?; muster_raft_members{instance="a"} 3x60`, "1+1x60", "1x50 3x9"},
	"MusterComponentHasNoLeader":       {`leader_election_master_status{job="kube-scheduler"} 1x60; leader_election_master_status{job="kube-controller-manager"} ?`, "0x60", "1x60"},
	"KubeAPIErrors":                    {`apiserver_request_total{code="200"} 0+100x60; apiserver_request_total{code="?"} 0+10x60`, "503", "404"},
	"KubeAPITerminatedRequests":        {`apiserver_request_terminations_total{code="429"} ?`, "0+120x60", "0+6x60"},
	"MusterVolumesUnprotected":         {`muster_backup_volumes{state="unprotected"} ?`, "1x60", "0x60"},
	"MusterBackupFailing":              {`muster_backup_failing{instance="a"} ?`, "1x60", "0x60"},
	"MusterCertificateExpiring":        {`muster_certificate_expiration_timestamp_seconds{job="apiserver", instance="a", certificate="ca"} ?`, "864000x60", "8640000x60"},
}

type alert struct {
	Alert, Expr         string
	For                 model.Duration
	Labels, Annotations map[string]string
}

func TestAlerts(t *testing.T) {
	content, err := os.ReadFile("../alerts.yml")
	if err != nil {
		t.Fatal(err)
	}
	var file struct{ Groups []struct{ Rules []alert } }
	if err := yaml.Unmarshal(content, &file); err != nil {
		t.Fatal(err)
	}
	unused := maps.Clone(alertCases)
	for _, group := range file.Groups {
		for _, a := range group.Rules {
			delete(unused, a.Alert)
			t.Run(a.Alert, func(t *testing.T) {
				c, ok := alertCases[a.Alert]
				if !ok {
					t.Fatal("the alert has no test case")
				}
				if !fires(t, a, c.series, c.firing) {
					t.Errorf("the alert does not fire with %s", c.firing)
				}
				if fires(t, a, c.series, c.quiet) {
					t.Errorf("the alert fires with %s", c.quiet)
				}
			})
		}
	}
	for name := range unused {
		t.Errorf("there is no alert %s", name)
	}
}

// rawDevice has the series of a raw block volume, which reports only its capacity.
const rawDevice = `kubelet_volume_stats_capacity_bytes{NS, persistentvolumeclaim="raw"} 100x60; ` +
	`kubelet_volume_stats_available_bytes{NS, persistentvolumeclaim="raw"} 0x60; ` +
	`kubelet_volume_stats_used_bytes{NS, persistentvolumeclaim="raw"} 0x60`

// fires reports whether an alert fires after an hour. The result must have the labels that the summary uses.
func fires(t *testing.T, a alert, series, value string) bool {
	series = strings.NewReplacer("?", value, "NS", `namespace="shop"`, "ROUTE", `namespace="shop", kind="Ingress", name="web"`, "HPA", "kube_horizontalpodautoscaler").Replace(series)
	history, err := promfake.Parse(time.Unix(0, 0), time.Minute, strings.Split(series, "; ")...)
	if err != nil {
		t.Fatal(err)
	}
	end, pending := time.Unix(3600, 0), time.Duration(a.For)
	result, err := history.QueryRange(t.Context(), a.Expr, end.Add(-pending), end, time.Minute)
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range result {
		for _, used := range regexp.MustCompile(`\$labels\.(\w+)`).FindAllStringSubmatch(a.Annotations["summary"], -1) {
			if !s.Metric.Has(used[1]) {
				t.Errorf("the summary uses the label %s, but the result is %s", used[1], s.Metric)
			}
		}
		if len(s.Floats) > int(pending/time.Minute) {
			return true
		}
	}
	return false
}
