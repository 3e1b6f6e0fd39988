package support

import "github.com/prometheus/client_golang/prometheus"

// All yields each component's name and metrics. A nil Gatherers has none.
func (g *Gatherers) All(yield func(component string, metrics prometheus.Gatherer) bool) {
	if g != nil {
		g.components.Range(func(name, metrics any) bool { return yield(name.(string), metrics.(prometheus.Gatherer)) })
	}
}
