package translate

import (
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"
)

// proxies returns the project's Traefik services, also those that are skipped. The ingress replaces them, and must not
// serve more than they did.
func (t *translator) proxies() []*service {
	return slices.DeleteFunc(slices.Clone(t.all), func(s *service) bool {
		_, enabled := t.project.Services[s.Name]
		return !enabled || program(s.Image) != "traefik"
	})
}

// The patterns match Traefik's settings, as flags and as variables.
var (
	exposesOnRequest     = pattern(`(?i)providers[._](docker|swarm)[._]exposedbydefault[= ](false|0)`)
	entryPointMiddleware = pattern(`(?i)entrypoints[._][\w-]+[._]http[._]middlewares`)
)

func settingsOf(proxy *service) string {
	return strings.Join(slices.Concat([]string(proxy.Command), proxy.Environment.ToMapping().Values()), " ")
}

// isExposed reports whether Traefik would read a service's labels.
func (t *translator) isExposed(labels traefikLabels) bool {
	if enable, err := strconv.ParseBool(labels.take("enable")); err == nil {
		return enable
	}
	needsEnable := func(proxy *service) bool { return exposesOnRequest().MatchString(settingsOf(proxy)) }
	if !slices.ContainsFunc(t.proxies(), needsEnable) {
		return true
	}
	if len(labels) > 0 {
		t.warn(labels[sortedKeys(labels)[0]].at, "the Traefik labels have no effect without traefik.enable=true, as in Traefik")
	}
	return false
}

// checkProxies rejects the restrictions that Traefik applies to all routers.
func (t *translator) checkProxies() {
	onAllAddresses := func(p types.ServicePortConfig) bool {
		ip, err := netip.ParseAddr(strings.Trim(p.HostIP, "[]"))
		return err != nil || ip.IsUnspecified()
	}
	for _, proxy := range t.proxies() {
		if len(proxy.Ports) > 0 && !slices.ContainsFunc(proxy.Ports, onAllAddresses) {
			t.reject(proxy.at.At("ports"), "Traefik listens only on %s, but the ingress would serve its routers on all addresses; "+
				"if you want that, remove the service from the file", proxy.Ports[0].HostIP)
		}
		if entryPointMiddleware().MatchString(settingsOf(proxy)) {
			t.reject(proxy.at, "the routers would be served without the middlewares of Traefik's entry points; move them to the routers")
		}
	}
}
