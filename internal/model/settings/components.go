package settings

import (
	"fmt"
	"slices"
	"strings"
)

// The components that the setting disable can name.
const (
	// LoadBalancer assigns IP addresses to Services of type LoadBalancer.
	LoadBalancer = "load-balancer"
	// LocalStorage is the default StorageClass, which the API server creates.
	LocalStorage = "local-storage"
	// Ingress is the built-in ingress proxy and its controllers.
	Ingress = "ingress"
	// CustomMetrics is the built-in custom and external metrics APIs, which the API server serves.
	CustomMetrics = "custom-metrics"
)

// Component is a built-in feature that can be disabled in favor of a third-party one.
type Component struct{ Name, Description string }

// Components lists the components that can be disabled.
func Components() []Component {
	return []Component{
		{LoadBalancer, "assigns IP addresses to Services of type LoadBalancer"},
		{LocalStorage, "creates the default StorageClass, once per cluster"},
		{Ingress, "serves Ingresses and Gateways with a proxy on the nodes"},
		{CustomMetrics, "serves the metrics of pods and routes to autoscalers"},
	}
}

// CheckComponents returns an error that lists the valid names if a name is unknown.
func CheckComponents(names []string) error {
	var known []string
	for _, p := range Components() {
		known = append(known, p.Name)
	}
	for _, name := range names {
		if !slices.Contains(known, name) {
			return fmt.Errorf("cannot disable unknown component %q: valid components are %s", name, strings.Join(known, ", "))
		}
	}
	return nil
}

func parseComponents(text string) ([]string, error) {
	names, err := parseSet(text)
	if err != nil {
		return nil, err
	}
	return names, CheckComponents(names)
}

// Disables reports whether a component is disabled. flag says whether the process's own flag disables it.
func (o Overrides) Disables(component string, flag bool) bool {
	if o.Disable == nil {
		return flag
	}
	return slices.Contains(*o.Disable, component)
}
