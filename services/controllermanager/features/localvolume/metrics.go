package localvolume

import (
	"math"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	corev1 "k8s.io/api/core/v1"

	model "github.com/musterhq/muster/internal/model/localvolume"
)

var (
	claimLabels = []string{"namespace", "persistentvolumeclaim"}
	standbyAge  = prometheus.NewDesc("muster_volume_standby_age_seconds",
		"Age of a volume's standby copy, or +Inf if there is no complete copy.", claimLabels, nil)
	standbyStaleAfter = prometheus.NewDesc("muster_volume_standby_stale_after_seconds",
		"Age at which a volume's standby copy is stale.", claimLabels, nil)
)

// Collect reports the standbys of bound volumes.
func (c *Controller) Collect(out chan<- prometheus.Metric) {
	for _, pv := range c.cache.Volumes.ByIndex(stateIndex, allVolumes) {
		// A PVC's UID can be in the claimRef of several volumes, and a duplicate series would fail the scrape.
		if claim := c.cache.claim(pv); claim != nil && claim.Spec.VolumeName == pv.Name {
			collect(out, decode(pv), claim, time.Now())
		}
	}
}

func collect(out chan<- prometheus.Metric, v volume, claim *corev1.PersistentVolumeClaim, now time.Time) {
	if !v.policy.Standby && v.Standby == "" {
		return
	}
	age := math.Inf(1)
	copied := model.StandbyTime(claim)
	if v.Standby != "" && !copied.IsZero() {
		age = max(now.Sub(copied).Seconds(), 0)
	}
	out <- prometheus.MustNewConstMetric(standbyAge, prometheus.GaugeValue, age, claim.Namespace, claim.Name)
	out <- prometheus.MustNewConstMetric(standbyStaleAfter, prometheus.GaugeValue, model.StaleAfter(v.Annotations).Seconds(), claim.Namespace, claim.Name)
}
