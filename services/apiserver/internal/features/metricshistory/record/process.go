package record

import (
	"slices"
	"strconv"
	"strings"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/prometheus/model/labels"
)

// jobs maps the components of a server to the job labels that kube-prometheus gives them.
var jobs = map[string]string{"apiserver": "apiserver", "scheduler": "kube-scheduler", "controller-manager": "kube-controller-manager"}

// processMetrics lists the recorded control plane metrics with the labels that they keep. Series that differ
// only in other labels are added up.
var processMetrics = map[string][]string{
	"apiserver_request_total":              {"verb", "code"},
	"apiserver_request_duration_seconds":   {"verb"},
	"apiserver_request_terminations_total": {"code"},
	"apiserver_current_inflight_requests":  {"request_kind"},
	"apiserver_storage_objects":            {"resource"},

	"muster_raft_leader": nil, "muster_raft_term": nil, "muster_raft_members": nil, "muster_raft_leader_silence_seconds": nil,
	"muster_raft_last_index": nil, "muster_raft_commit_index": nil, "muster_raft_applied_index": nil,
	"muster_state_revision": nil, "muster_state_transactions_total": nil, "muster_gossip_members": {"state"},

	"muster_backup_failing": nil, "muster_backup_size_bytes": nil, "muster_backup_key_fetched": nil,
	"muster_backup_volumes":                           {"state"},
	"muster_backup_last_success_timestamp_seconds":    nil,
	"muster_certificate_expiration_timestamp_seconds": {"certificate", "namespace", "secret"},

	"muster_volume_standby_age_seconds":         {"namespace", "persistentvolumeclaim"},
	"muster_volume_standby_stale_after_seconds": {"namespace", "persistentvolumeclaim"},

	"scheduler_pending_pods":                        {"queue"},
	"scheduler_schedule_attempts_total":             {"result"},
	"scheduler_scheduling_attempt_duration_seconds": nil,
	"leader_election_master_status":                 {"name"},

	"workqueue_depth": {"name"}, "workqueue_adds_total": {"name"}, "workqueue_retries_total": {"name"},
	"process_cpu_seconds_total": nil, "process_resident_memory_bytes": nil, "go_goroutines": nil,
}

// Process adds the recorded metrics of one component of a server. It ignores unknown components.
func Process(server, component string, metrics prometheus.Gatherer, add Add) {
	job, ok := jobs[component]
	if !ok {
		return
	}
	families, _ := metrics.Gather() // A failed collector does not affect the others, and /metrics skips it too.
	sums := map[seriesKey]float64{{name: "up"}: 1}
	for _, family := range families {
		name := family.GetName()
		kept, ok := processMetrics[name]
		// All components share the process.
		if !ok || (job != "apiserver" && (strings.HasPrefix(name, "process_") || strings.HasPrefix(name, "go_"))) {
			continue
		}
		for _, m := range family.GetMetric() {
			key := seriesKey{name: name}
			for _, pair := range m.GetLabel() {
				if i := slices.Index(kept, pair.GetName()); i >= 0 {
					key.pairs[2*i], key.pairs[2*i+1] = pair.GetName(), pair.GetValue()
				}
			}
			h := m.GetHistogram()
			if h == nil {
				if value := m.GetCounter().GetValue() + m.GetGauge().GetValue(); value != 0 || name != "apiserver_storage_objects" {
					sums[key] += value
				}
				continue
			}
			sums[key.with("_sum", "")] += h.GetSampleSum()
			sums[key.with("_count", "")] += float64(h.GetSampleCount())
			sums[key.with("_bucket", "+Inf")] += float64(h.GetSampleCount())
			for _, b := range h.GetBucket() {
				sums[key.with("_bucket", formatBound(b.GetUpperBound()))] += float64(b.GetCumulativeCount())
			}
		}
	}
	for key, value := range sums {
		b := labels.NewBuilder(labels.FromStrings("__name__", key.name+key.suffix, "instance", server, "job", job, "server", server))
		for pair := range slices.Chunk(key.pairs[:], 2) {
			b.Set(pair[0], pair[1])
		}
		add(b.Set("le", key.le).Labels(), value)
	}
}

// seriesKey identifies a series after labels have been dropped.
type seriesKey struct {
	name, suffix, le string
	pairs            [6]string // names and values of the kept labels
}

func (k seriesKey) with(suffix, le string) seriesKey {
	k.suffix, k.le = suffix, le
	return k
}

// formatBound formats a bucket's bound as Prometheus 3 stores it.
func formatBound(bound float64) string {
	text := strconv.FormatFloat(bound, 'g', -1, 64)
	if !strings.ContainsAny(text, "e.") {
		text += ".0"
	}
	return text
}
