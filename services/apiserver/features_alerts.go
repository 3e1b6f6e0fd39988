package apiserver

import (
	"context"
	"math"
	"net"
	"strconv"
	"strings"

	"github.com/musterhq/muster/internal/security/access"
	"github.com/musterhq/muster/services/apiserver/internal/admission"
	"github.com/musterhq/muster/services/apiserver/internal/features/alerts"
	"github.com/musterhq/muster/services/apiserver/internal/features/metricshistory/promapi"
)

// wireAlerts creates the alerts with the services that they share with users: the views and the Prometheus API.
func (s *Server) wireAlerts() {
	f := &s.features
	f.prometheus = promapi.New(f.metricsHistory.For)
	f.views = s.newViews()
	f.alerts = alerts.New(alerts.Config{
		Name: s.config.Name, ClusterID: s.config.ClusterID, ClusterName: s.config.Authority.ClusterName(),
		Replica: s.replica, Objects: s.objects,
		NewSearch: func() alerts.Search { return f.views.NewSearch() },
		Query: func(ctx context.Context, q promapi.RuleQuery) error {
			return f.prometheus.Evaluate(access.AsServer(ctx, s.config.Name, ""), q)
		},
		BuiltInRules: f.metricsHistory != nil, Dial: s.dialReceiver, Dashboards: s.dashboardURLs, Logger: s.config.Logger,
	})
	f.prometheus.Alerting = f.alerts
}

// alertsCheck returns the admission of receivers and rules. The alerts are created later, because they depend on the
// object service.
func (f *features) alertsCheck() admission.Check {
	return admission.Check{Selects: alerts.Configures, Validate: func(r *admission.Request) error { return f.alerts.Validate(r) }}
}

// dialReceiver connects to a receiver of alerts. Servers do not use cluster DNS, so a Service's name is resolved as for
// a webhook.
func (s *Server) dialReceiver(ctx context.Context, address string) (net.Conn, error) {
	host, portText, _ := net.SplitHostPort(address) // Dialing reports a malformed address.
	host = strings.TrimSuffix(strings.TrimSuffix(strings.ToLower(host), "."), "."+s.config.Networking.Domain)
	port, err := strconv.Atoi(portText)
	if names := strings.Split(host, "."); len(names) == 3 && names[2] == "svc" && err == nil && port <= math.MaxUint16 {
		return services{s}.Dial(access.AsServer(ctx, s.config.Name, ""), names[1], names[0], int32(port))
	}
	if s.config.Dial != nil {
		return s.config.Dial(ctx, address)
	}
	return new(net.Dialer).DialContext(ctx, "tcp", address)
}
