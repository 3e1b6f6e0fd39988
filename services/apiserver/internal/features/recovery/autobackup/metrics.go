package autobackup

import (
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/musterhq/muster/services/apiserver/backup"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

func gauge(name, help string) *prometheus.Desc {
	return prometheus.NewDesc("muster_backup_"+name, help, nil, nil)
}

// Each server reports on its own destination.
var (
	lastTaken  = gauge("last_success_timestamp_seconds", "Time of the last backup that passed a test restore; 0 if there is none.")
	lastSize   = gauge("size_bytes", "Size of the last backup.")
	failing    = gauge("failing", "1 while backups fail, fail their test restore, are overdue or cannot be pruned.")
	keyFetched = gauge("key_fetched", "1 once an administrator has fetched the recovery key.")
	// Every server reports on all volumes.
	volumeCount = prometheus.NewDesc("muster_backup_volumes",
		"Number of PersistentVolumes, and of included and excluded host paths, by backup state.", []string{"state"}, nil)
)

// Describe implements prometheus.Collector.
func (s *Service) Describe(out chan<- *prometheus.Desc) {
	for _, desc := range []*prometheus.Desc{lastTaken, lastSize, failing, keyFetched, volumeCount} {
		out <- desc
	}
}

// Collect implements prometheus.Collector.
func (s *Service) Collect(out chan<- prometheus.Metric) {
	view := s.config.Replica.Store().View()
	own := s.target().own
	p := read[destination](view, destinationKey(own.Place))
	if p.revision == 0 {
		return
	}
	flag := map[bool]int64{true: 1}
	for desc, value := range map[*prometheus.Desc]int64{
		lastTaken:  max(0, p.value.Tested.Unix()),
		lastSize:   p.value.last().Size,
		failing:    flag[s.describe(view, own, time.Now()).GetProblem() != ""],
		keyFetched: flag[!read[backup.RecoveryKeys](view, keysKey).value.Fetched.IsZero()],
	} {
		out <- prometheus.MustNewConstMetric(desc, prometheus.GaugeValue, float64(value))
	}
	for name, count := range s.countVolumes(view) {
		out <- prometheus.MustNewConstMetric(volumeCount, prometheus.GaugeValue, float64(count), name)
	}
}

// volumeCounts is the number of volumes by state, at one time.
type volumeCounts struct {
	at     time.Time
	counts map[string]int
}

// countVolumes omits the states that no volume has. It counts at most once a minute, because that decodes all
// PersistentVolumes and Nodes.
func (s *Service) countVolumes(view state.View) map[string]int {
	if last := s.counted.Load(); last != nil && time.Since(last.at) < time.Minute {
		return last.counts
	}
	counts := map[string]int{}
	for _, v := range s.describeVolumes(view, volumesIn(view)) {
		name := strings.TrimPrefix(v.GetState().String(), "VOLUME_STATE_")
		counts[strings.ToLower(name)]++
	}
	s.counted.Store(&volumeCounts{at: time.Now(), counts: counts})
	return counts
}
