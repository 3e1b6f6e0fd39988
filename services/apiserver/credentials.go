package apiserver

import (
	"context"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/services/apiserver/internal/auth"
	"github.com/musterhq/muster/services/apiserver/internal/auth/credential"
	"github.com/musterhq/muster/services/apiserver/internal/auth/oidc"
	"github.com/musterhq/muster/services/apiserver/internal/cluster"
)

// wireOIDC adds the OIDC issuers of the authentication file or the settings.
func (s *Server) wireOIDC(to *auth.AuthenticatorConfig) (err error) {
	own := append([]string{s.config.Networking.Issuer()}, s.config.ServiceAccounts.Issuers...)
	s.issuers, err = oidc.Open(oidc.Config{
		File: s.config.AuthenticationFile, SecretsFile: s.config.DashboardSecretsFile, Own: own, Settings: s.config.Settings, Logger: s.config.Logger,
	})
	if err != nil {
		return err
	}
	to.Issuers = s.issuers
	return s.config.Metrics.Register(s.issuers)
}

// followIssuers keeps the OIDC issuers current until ctx ends.
func (s *Server) followIssuers(ctx context.Context) error {
	return s.issuers.Run(ctx)
}

func (s *Server) credentialService() *credential.Service {
	return credential.New(credential.Config{
		Replica: s.replica, Renew: s.cluster.Renew, Trusted: s.config.KeyPair.CAPEM, Logger: s.config.Logger,
		Kinds: []credential.Kind{{List: cluster.ListTokens, ID: cluster.TokenID}, {List: s.tokens.List, ID: auth.TokenID}},
	})
}

var certificateExpiry = prometheus.NewDesc("muster_certificate_expiration_timestamp_seconds",
	"Expiry time of the server's certificate and of the cluster CA. With two CAs, the later time.", []string{"certificate"}, nil)

// certificateCollector exports the expiry times of the server's certificate and the CA.
type certificateCollector struct{ pair *pki.KeyPair }

// Describe implements prometheus.Collector.
func (certificateCollector) Describe(out chan<- *prometheus.Desc) { out <- certificateExpiry }

// Collect implements prometheus.Collector.
func (c certificateCollector) Collect(out chan<- prometheus.Metric) {
	out <- prometheus.MustNewConstMetric(certificateExpiry, prometheus.GaugeValue, float64(c.pair.Leaf().NotAfter.Unix()), "server")
	var last int64
	for _, ca := range c.pair.Trusted() {
		last = max(last, ca.NotAfter.Unix())
	}
	out <- prometheus.MustNewConstMetric(certificateExpiry, prometheus.GaugeValue, float64(last), "ca")
}
