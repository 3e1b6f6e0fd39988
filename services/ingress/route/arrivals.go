package route

import (
	"sync/atomic"

	"github.com/musterhq/muster/internal/model/ingressconfig"
)

// useArrivals registers the request counters of the route and of its backend Services.
func (r *Route) useArrivals() {
	use := func(of ingressconfig.Source) *atomic.Uint64 {
		count, release := r.shared.Arrivals.Use(of)
		r.releases = append(r.releases, release)
		return count
	}
	r.arrivals = use(r.spec.Source)
	for _, b := range r.backends {
		if b.spec.Service != "" {
			b.arrivals = use(ingressconfig.Source{Kind: "Service", Namespace: b.spec.Namespace, Name: b.spec.Service})
		}
	}
}

// countArrival counts an admitted request. b is the chosen backend, or nil. It counts even if it has no
// endpoints and a fallback responds, so that a workload can scale up from zero.
func (r *Route) countArrival(b *backend) {
	r.arrivals.Add(1)
	if b != nil && b.arrivals != nil {
		b.arrivals.Add(1)
	}
}
