package traefik

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/project"
)

// Router is a router on one entry point.
type Router struct {
	Name string
	At   project.Path
	// Port is the container's, or 0 if it is unknown.
	Port    int32
	Matches []Match
	// TLS serves HTTPS, and redirects HTTP unless Plain is also true.
	TLS, Plain bool
	// Issuer is the ACME issuer, or "".
	Issuer string
	// Shadowed is true if the entry point redirects every request to HTTPS before the router sees it.
	Shadowed bool
	// Compress is not among the Middlewares, so that routers that differ only in compression can share a path.
	Compress bool
	Middlewares
	// hasOutsideProxy is true if the router seems to be written for a Traefik in another project.
	hasOutsideProxy bool
}

// OnlyRedirects reports whether the router sends all its requests to another router for HTTPS.
func (r *Router) OnlyRedirects() bool { return r.Shadowed || r.Annotations["force-ssl-redirect"] != "" }

// builder has the state of reading one Router.
type builder struct {
	*Reader
	Router
	service Service
	// stack defines the middleware that is being applied. It is "" for the project itself.
	stack string
}

func (r *Reader) router(s Service, labels settings, name string) (routers []Router) {
	options := labels.section("http.routers." + name)
	at := s.At.At("labels")
	if rule := options["rule"]; rule != nil {
		at = rule.at
	}
	matches, err := parseRule(options.take("rule"))
	if err != nil {
		r.Reject(at, "the rule of the router %s is not supported: %v; use Host, Path and PathPrefix with && and ||", name, err)
	}
	for _, e := range r.entryPointsOf(options, at) {
		b := &builder{Reader: r, service: s}
		b.Router = Router{Name: name, At: at, Matches: slices.Clone(matches), Middlewares: newMiddlewares()}
		b.hasOutsideProxy = len(r.proxies) == 0 && !e.isDefined && (s.IsShared || options.get("entrypoints") != "")
		b.setTLS(options, e)
		b.addMiddlewares(e.options, "http.middlewares", e.stack)
		b.inherit(e, options)
		b.addMiddlewares(options, "middlewares", "")
		b.checkInherited(e)
		b.setBackend(labels.section("http.services"), options.take("service"))
		routers = append(routers, b.Router)
	}
	return routers
}

// entryPointsOf returns the entry points of a router that the ingress replaces.
func (r *Reader) entryPointsOf(router settings, at project.Path) []entryPoint {
	entryPoints := r.namedEntryPoints(splitList(strings.ToLower(router.take("entrypoints"))))
	if len(entryPoints) > 0 {
		at = router["entrypoints"].at
	} else {
		entryPoints = r.defaultEntryPoints()
	}
	for _, e := range entryPoints {
		if e.conflict != nil {
			r.Reject(at, "the entry point %s %v", e.name, e.conflict)
		}
	}
	switch first := entryPoints[0]; {
	case r.usesOtherProxy() && !first.isDefined:
		r.Reject(at, "the Traefik in %s has no entry point %s; correct the name", r.entryPoints[0].stack, first.name)
	case first.restricted:
		r.Reject(at, "the entry point %s listens only on some addresses, but the ingress would serve it on all; "+
			"if you want that, remove the address from Traefik's port", first.name)
	case !first.isPublic() && r.unreadable() != "":
		r.Reject(at, "%s", r.unreadable())
	case !first.isPublic():
		r.Reject(at, "the ingress would serve the entry point %s on the public ports 80 and 443; "+
			"if you want that, rename it to web or websecure", first.name)
	}
	if router.enables("tls") {
		return prefer(entryPoints, entryPoint.isSecure)
	}
	return entryPoints
}

// setTLS decides whether the router serves HTTPS or HTTP on an entry point.
func (b *builder) setTLS(router settings, e entryPoint) {
	router.take("tls")
	expectsHTTPS := router.get("entrypoints") != "" || slices.ContainsFunc(b.entryPoints, entryPoint.redirectsToHTTPS)
	b.TLS = router.enables("tls") || e.hasTLS() || (e.isSecure() && expectsHTTPS)
	b.Shadowed = !b.TLS && e.redirectsToHTTPS()
	b.Plain = !b.TLS && !b.Shadowed
	b.Issuer = b.issuer(cmp.Or(router.take("tls.certresolver"), e.options.get("http.tls.certresolver")))
	router.take("tls.options")
	if options := cmp.Or(router["tls.options"], e.options["http.tls.options"]); options != nil {
		b.checkTLSOptions(options)
	}
}

func (b *builder) checkTLSOptions(reference *setting) {
	name, _, _ := strings.Cut(strings.ToLower(reference.value), "@")
	at := b.positionOf(reference)
	options, _, conflict := b.find("tls.options."+name+fileProvider, "", at)
	switch {
	case name == "" || name == "default":
	case conflict != nil:
		b.Reject(at, "tls.options %s %v", name, conflict)
	case len(options) == 0 || options.enables("clientauth"):
		b.Reject(at, "tls.options is not supported, and may require client certificates; remove it")
	default:
		b.Warn(at, "the TLS options %s have no effect; the ingress has fixed versions and ciphers", name)
	}
}

// positionOf returns the router's position for a setting of another stack.
func (b *builder) positionOf(s *setting) project.Path {
	if s.at == nil {
		return b.At
	}
	return s.at
}

// find returns a definition that the stack namedIn refers to. Both stacks are "" for the project itself. The project's
// definitions take precedence only for its own references, so that its labels cannot replace the login of an entry point.
func (b *builder) find(key, namedIn string, user project.Path) (_ settings, stack string, conflict error) {
	if own := b.findOwn(key); len(own) > 0 && namedIn == "" {
		return own, "", nil
	}
	d, conflict := b.shared(key)
	return d.Options.settings(user), d.Target, conflict
}

func (b *builder) findOwn(key string) settings {
	key, isInFile := strings.CutSuffix(key, fileProvider)
	if isInFile {
		for _, p := range b.proxies {
			if section := p.dynamic.section(key); len(section) > 0 {
				return section
			}
		}
		return nil
	}
	for _, s := range slices.Concat([]Service{b.service}, b.Services) {
		if section := labelsOf(s).section(key); len(section) > 0 {
			return section
		}
	}
	return nil
}

// setBackend finds the port of the router. name is the router's Traefik service, or "".
func (b *builder) setBackend(services settings, name string) {
	name = localName(name)
	if defined := services.names(); name == "" && len(defined) == 1 {
		name = defined[0]
	}
	balancer := services.section(name + ".loadbalancer")
	b.Port = b.service.DefaultPort
	port, err := strconv.ParseUint(balancer.take("server.port"), 10, 16)
	if err == nil && port > 0 {
		b.Port = int32(port)
	}
	switch {
	case b.OnlyRedirects():
		b.Port = cmp.Or(b.Port, 80) // No request reaches it.
	case strings.Contains(name, "@") || balancer["server.url"] != nil:
		b.Reject(b.At, "the Traefik service %s is not a container of the project; remove the router %s", name, b.Name)
	}
	switch balancer.take("server.scheme") {
	case "https":
		b.Annotations["backend-protocol"] = "HTTPS"
	case "h2c":
		b.Annotations["backend-protocol"] = "GRPC"
	}
	cookie := balancer.take("sticky.cookie.name")
	isSticky := isTrue(balancer.take("sticky.cookie"))
	if isSticky || cookie != "" {
		b.Annotations["affinity"] = "cookie"
		b.Annotations["session-cookie-name"] = cmp.Or(cookie, "INGRESSCOOKIE")
	}
	if isTrue(balancer.get("passhostheader")) {
		balancer.take("passhostheader")
	}
}

// localName removes the providers that stand for labels.
func localName(name string) string {
	return strings.TrimSuffix(strings.TrimSuffix(strings.ToLower(name), "@docker"), "@swarm")
}
