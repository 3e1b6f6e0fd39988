package acme

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/musterhq/muster/sdk/controller"
)

// expiries is the metric of certificate expiry times.
type expiries struct{ *prometheus.GaugeVec }

func newExpiries() expiries {
	return expiries{prometheus.NewGaugeVec(prometheus.GaugeOpts{
		Name: "muster_certificate_expiration_timestamp_seconds",
		Help: "Expiry time of a certificate that Muster renews, in seconds since the Unix epoch; 0 if it has not been issued yet.",
	}, []string{"namespace", "secret"})}
}

// subscribe resets the metric when leadership ends, because it would go stale.
func (e expiries) subscribe(func(controller.Request)) (remove func()) { return e.Reset }

func (e expiries) update(c *certificate) {
	switch {
	case c.requested == nil || c.foreign:
		e.DeleteLabelValues(c.key.Namespace, c.key.Name)
	case c.current.Leaf == nil:
		e.WithLabelValues(c.key.Namespace, c.key.Name).Set(0)
	default:
		e.WithLabelValues(c.key.Namespace, c.key.Name).Set(float64(c.current.Leaf.NotAfter.Unix()))
	}
}
