package traefik

import (
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/project"
)

// Service is a service of a Compose project.
type Service struct {
	*types.ServiceConfig
	At project.Path
	// DefaultPort is for the routers that name no port. It is 0 if the service declares none.
	DefaultPort int32
	// IsProxy is true if the service runs Traefik, and HasDomain if the ingress serves it even without labels.
	IsProxy, HasDomain bool
}

// Config describes a project.
type Config struct {
	// Services includes the skipped services, which can run Traefik or define middlewares.
	Services []Service
	Configs  types.Configs
	// Check rejects a local path that may not be read.
	Check func(path string) error
	// HasIssuer is true if the project chooses its ACME issuer.
	HasIssuer bool
	// Warn and Reject report a setting. They can get the same message several times.
	Warn, Reject func(at project.Path, format string, args ...any)
}

// Reader finds the routers of a project.
type Reader struct {
	Config
	proxies     []*proxy
	entryPoints []entryPoint
}

// NewReader reads the configuration of the project's Traefik services, including their mounted files.
func NewReader(config Config) *Reader {
	r := &Reader{Config: config}
	for _, s := range config.Services {
		if s.IsProxy {
			p := newProxy(s, config)
			r.proxies = append(r.proxies, p)
			r.entryPoints = append(r.entryPoints, p.entryPoints()...)
		}
	}
	return r
}

// KnowsEntryPoints reports whether a router without TLS certainly had no HTTPS in Traefik either.
func (r *Reader) KnowsEntryPoints() bool {
	return len(r.entryPoints) > 0 && !slices.ContainsFunc(r.proxies, func(p *proxy) bool { return len(p.doubts) > 0 })
}

var (
	// irrelevantLabel matches the labels that tell Traefik how to find containers, and middlewares, which apply only by name.
	irrelevantLabel = pattern(`^(enable|tags|constraint.*|(docker|swarm)\.\w+|http\.middlewares\..*)$`)
	// ignorableLabel matches the labels without which a route is neither broken nor more open.
	ignorableLabel = pattern(`^http\.(routers\.[^.]+\.(priority|tls\.domains.*|observability.*)|services\..*)$`)
	tcpRule        = pattern(`^tcp\.routers\.[^.]+\.rule$`)
)

// Routers returns the routers in a service's labels. A router appears once for each of its entry points.
func (r *Reader) Routers(s Service) (routers []Router) {
	labels := labelsOf(s)
	if !r.isExposed(labels) {
		return nil
	}
	names := labels.section("http.routers").names()
	for _, name := range names {
		routers = append(routers, r.router(s, labels, name)...)
	}
	for _, key := range labels.unused() {
		at := labels[key].at
		switch {
		case irrelevantLabel().MatchString(key):
		case ignorableLabel().MatchString(key):
			r.Warn(at, "the label traefik.%s has no effect", key)
		case strings.HasPrefix(key, "tcp.") && !slices.ContainsFunc(labels.keys(), tcpRule().MatchString):
			r.Warn(at[:len(at)-1], "the labels for TCP have no effect without a rule, as in Traefik")
		case strings.HasPrefix(key, "tcp.") || strings.HasPrefix(key, "udp."):
			r.Reject(at[:len(at)-1], "Traefik's TCP and UDP routers are not supported; remove their labels, and use ports")
		default:
			r.Reject(at, "the label traefik.%s is not supported, and the route would be served without it; remove it", key)
		}
	}
	if len(names) > 0 {
		for _, p := range r.proxies {
			r.checkProxy(p)
		}
	} else if labels["enable"] != nil && !s.HasDomain {
		r.Warn(labels["enable"].at,
			"the Traefik labels have no rule, so the ingress does not serve the service; add a rule, or a domain for %s (--domain)", s.Name)
	}
	return routers
}

// isExposed reports whether Traefik would read a service's labels.
func (r *Reader) isExposed(labels settings) bool {
	enable := labels.get("enable")
	switch {
	case len(labels) == 0 || isFalse(enable):
		return false
	case isTrue(enable) || !slices.ContainsFunc(r.proxies, func(p *proxy) bool { return p.needsEnable }):
		return true
	}
	r.Warn(labels[labels.keys()[0]].at, "the Traefik labels have no effect without traefik.enable=true, as in Traefik")
	return false
}
