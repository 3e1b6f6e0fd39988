package oidc

import "github.com/prometheus/client_golang/prometheus"

var (
	issuerFound  = prometheus.NewDesc("muster_login_issuer_found", "1 if OIDC discovery of the issuer has succeeded. Until then, its tokens are rejected.", []string{"issuer"}, nil)
	configLoaded = prometheus.NewDesc("muster_login_config_in_force", "1 if the current --authentication-config file is in use, 0 if it is invalid and an earlier version is in use.", nil, nil)
)

// Describe implements prometheus.Collector.
func (*Issuers) Describe(out chan<- *prometheus.Desc) {
	out <- issuerFound
	out <- configLoaded
}

// Collect implements prometheus.Collector.
func (s *Issuers) Collect(out chan<- prometheus.Metric) {
	if !s.Configured() && !s.rejected.Load() {
		return
	}
	number := map[bool]float64{true: 1}
	out <- prometheus.MustNewConstMetric(configLoaded, prometheus.GaugeValue, number[!s.rejected.Load()])
	for url, i := range s.current.Load().issuers {
		out <- prometheus.MustNewConstMetric(issuerFound, prometheus.GaugeValue, number[i.health() == nil], url)
	}
}
