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
	// DefaultPort is for the routers that name no port. It is 0 if the service and its image declare none.
	DefaultPort int32
	// IsProxy is true if the service runs Traefik, and HasDomain if the ingress serves it even without labels.
	IsProxy, HasDomain bool
	// IsShared is true if the service is on a network that other projects can join.
	IsShared bool
	// IsEnabled is false for a service of an inactive profile.
	IsEnabled bool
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
	// Skip has the values of --skip, which include those that are IsSkippable.
	Skip []string
	// Root is the top directory of a Git source's checkout, and Directory the project's. Both are empty without a source.
	Root, Directory string
	// LacksVariables is true if the project uses a variable that has no value.
	LacksVariables bool
	// Commit has what all targets of a source contribute.
	Commit Commit
	// OnSecrets, if set, receives the secrets in each of the commit's definitions that the project uses.
	OnSecrets func([]string)
	// Inherited is the result of Reader.Protections for the project's last deployment.
	Inherited []Protection
	// Warn and Reject report a setting. They can get the same message several times.
	Warn, Reject func(at project.Path, format string, args ...any)
}

// SkipEntryPoints is the value of --skip with which routers ignore the entry points of a Traefik that is in another project,
// or whose configuration cannot be read.
const SkipEntryPoints = "entrypoints@traefik"

// IsSkippable reports whether a value of --skip names a part of Traefik's configuration. No service's name has an @.
func IsSkippable(entry string) bool {
	return entry == SkipEntryPoints || qualifiedName().MatchString(entry)
}

// Reader finds the routers of a project.
type Reader struct {
	Config
	proxies     []*proxy
	entryPoints []entryPoint
	protections []Protection
}

// NewReader reads the configuration of the project's Traefik services, including their mounted files.
func NewReader(config Config) *Reader {
	r := &Reader{Config: config}
	if slices.Contains(r.Skip, SkipEntryPoints) {
		r.Commit.dropEntryPoints()
		r.Commit.Unknown = ""
	}
	for _, s := range config.Services {
		if s.IsProxy {
			p := newProxy(s, config)
			r.proxies = append(r.proxies, p)
			r.entryPoints = append(r.entryPoints, p.entryPoints()...)
		}
	}
	if len(r.proxies) == 0 {
		for _, name := range r.Commit.EntryPoints {
			r.entryPoints = append(r.entryPoints, r.sharedEntryPoint(name))
		}
	}
	return r
}

// usesOtherProxy reports whether the entry points are those of another stack.
func (r *Reader) usesOtherProxy() bool { return len(r.proxies) == 0 && len(r.entryPoints) > 0 }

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
	r.checkSpelling(s)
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
		r.checkProxies(routers[0].At)
	} else if labels["enable"] != nil && !s.HasDomain {
		r.Warn(labels["enable"].at,
			"the Traefik labels have no rule, so the ingress does not serve the service; add a rule, or a domain for %s (--domain)", s.Name)
	}
	return routers
}

// isExposed reports whether Traefik would read a service's labels.
func (r *Reader) isExposed(labels settings) bool {
	enable := labels.get("enable")
	if len(labels) == 0 || isFalse(enable) || isTrue(enable) {
		return isTrue(enable)
	}
	at := labels[labels.keys()[0]].at
	if labels.enables("http.routers") {
		r.trackExposure(at)
	}
	if r.needsEnable() {
		r.Warn(at, "the Traefik labels have no effect without traefik.enable=true, as in Traefik")
	}
	return !r.needsEnable()
}

func (r *Reader) needsEnable() bool {
	if len(r.proxies) == 0 {
		return r.Commit.NeedsEnable
	}
	return slices.ContainsFunc(r.proxies, func(p *proxy) bool { return p.needsEnable })
}
