package apiserver

import (
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/musterhq/muster/internal/model/settings"
	"github.com/musterhq/muster/services/apiserver/internal/features/custommetrics"
)

// customMetrics serves the custom and external metrics APIs while they are enabled.
type customMetrics struct {
	*custommetrics.Service
	versions []schema.GroupVersion
	config   *Config
}

func (s *Server) wireCustomMetrics(agents nodeAgents) {
	service := custommetrics.New(s.objects, agents)
	s.features.customMetrics = &customMetrics{Service: service, versions: service.Versions(), config: &s.config}
}

// Versions implements rest.Extension.
func (c *customMetrics) Versions() []schema.GroupVersion {
	if c.config.Settings.Get().Disables(settings.CustomMetrics, !c.config.CustomMetrics) {
		return nil
	}
	return c.versions
}
