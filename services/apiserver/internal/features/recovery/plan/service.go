package plan

import (
	"fmt"
	"slices"

	"github.com/musterhq/muster/services/apiserver/internal/registry"
	"github.com/musterhq/muster/services/apiserver/internal/registry/service"
)

// releaseTaken removes the addresses and ports that other Services have taken, so that the server allocates new
// ones. live is nil for a Service that is created.
func (p *planner) releaseTaken(o, live *Object) {
	key := KeyOf(o)
	var own []any
	if live != nil {
		own = append(own, field(live, "spec", "healthCheckNodePort"))
		for _, port := range items(live, "spec", "ports") {
			own = append(own, port["nodePort"])
		}
	}
	ips, _ := field(o, "spec", "clusterIPs").([]any)
	if (live == nil || field(live, "spec", "clusterIPs") == nil) && slices.ContainsFunc(ips, func(ip any) bool {
		return p.cluster.Taken(registry.Claim{Table: service.ClusterIPTable, Value: fmt.Sprint(ip)})
	}) {
		p.missing(key, "The cluster IP %s is now in use, so the Service gets a new one.", text(o, "spec", "clusterIP"))
		p.lastNote().Harmless = true
		unset(o, "spec", "clusterIP")
		unset(o, "spec", "clusterIPs")
	}
	release := func(fields map[string]any, name string) {
		port := fields[name]
		if port != nil && !slices.Contains(own, port) && slices.ContainsFunc([]string{"TCP", "UDP"}, func(protocol string) bool {
			return p.cluster.Taken(registry.Claim{Table: service.NodePortTable, Value: fmt.Sprintf("%s/%v", protocol, port)})
		}) {
			p.missing(key, "The node port %v is now in use, so the Service gets a new one.", port)
			p.lastNote().Harmless = true
			delete(fields, name)
		}
	}
	for _, port := range items(o, "spec", "ports") {
		release(port, "nodePort")
	}
	spec, _ := field(o, "spec").(map[string]any)
	release(spec, "healthCheckNodePort")
}
