package traefik

import (
	"fmt"
	"maps"
	"net/url"
	"path/filepath"
	"slices"
	"strings"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/project"
)

// checkProxies reports the settings of Traefik that concern all routers, and that the ingress lacks. router is the
// position of any router.
func (r *Reader) checkProxies(router project.Path) {
	for _, p := range r.proxies {
		r.warnOfFiles(p)
		if p.isLocal() {
			r.Reject(p.At.At("ports"), "Traefik listens only on %s, but the ingress would serve its routers on all addresses; "+
				"if you want that, remove the service from the file", p.Ports[0].HostIP)
		}
		if p.needsClientCertificates() {
			r.Reject(p.At, "the routers would be served without the client certificates of Traefik's default TLS options; write an Ingress")
		}
	}
	switch c := r.Commit; {
	case len(r.proxies) > 0:
	case c.Local != "":
		r.Reject(router, "the Traefik in %s listens only on some addresses, but the ingress would serve the route on all; "+
			"if you want that, remove the addresses from Traefik's ports", c.Local)
	case c.NeedsClientCertificates != "":
		r.Reject(router, "the route would be served without the client certificates of the default TLS options in %s; write an Ingress",
			c.NeedsClientCertificates)
	}
}

// unreadable says why a Git source lacks settings that could protect the routers, or returns "".
func (r *Reader) unreadable() string {
	for _, p := range r.proxies {
		if p.broken != nil && r.Root != "" {
			return fmt.Sprintf("Traefik's configuration cannot be read, and routes would be served without it: %v", p.broken)
		}
	}
	if len(r.proxies) > 0 || r.Commit.Unknown == "" {
		return ""
	}
	return fmt.Sprintf("Traefik's configuration in %s cannot be read, and routes would be served without it; "+
		"fix that target, whose status has the cause", r.Commit.Unknown)
}

// CheckServed rejects a route while Traefik's configuration cannot be read, unless the route is already served without
// that configuration, and so loses nothing.
func (r *Reader) CheckServed(router *Router, isNew bool) {
	switch problem := r.unreadable(); {
	case problem == "":
		r.checkUnknownEntryPoints(router, isNew)
	case isNew || slices.Contains(r.Inherited, knownEntryPoint):
		r.Reject(router.At, "%s", problem)
	case len(r.proxies) == 0: // A project's own Traefik has a warning for each file.
		r.Warn(router.At, "the router %s is served as before, without any login or HTTPS of Traefik's entry points, "+
			"because the configuration in %s cannot be read", router.Name, r.Commit.Unknown)
	}
}

// checkUnknownEntryPoints is CheckServed for a Traefik that the user can declare irrelevant.
func (r *Reader) checkUnknownEntryPoints(router *Router, isNew bool) {
	isUnread := func(p *proxy) bool { return p.isUnread || p.broken != nil }
	var cause string
	switch {
	case slices.Contains(r.Skip, SkipEntryPoints) || router.OnlyRedirects():
		return
	case slices.ContainsFunc(r.proxies, isUnread):
		cause = "Traefik's configuration cannot be read"
	case router.hasOutsideProxy:
		cause = "Traefik is not in this project"
	default:
		return
	}
	const advice = "copy any login or allow list of its entry points into the router's labels, and then add --skip " + SkipEntryPoints
	if isNew {
		r.Reject(router.At, "the router %s could be served without its protection, because %s; %s", router.Name, cause, advice)
	} else {
		r.Warn(router.At, "the router %s is served as before, with only the protection in its labels, because %s; %s", router.Name, cause, advice)
	}
}

// misspelledMiddlewares matches a label that would give a router its middlewares, if its first word were traefik.
var misspelledMiddlewares = pattern(`(?i)^[^.]+[.]http[.]routers[.][^.]+[.]middlewares$`)

// checkSpelling rejects a label that Traefik would ignore, and without which a router lacks its middlewares.
func (r *Reader) checkSpelling(s Service) {
	labels := s.Labels
	if s.Deploy != nil {
		labels = maps.Collect(maps.All(labels))
		maps.Copy(labels, s.Deploy.Labels)
	}
	for _, key := range slices.Sorted(maps.Keys(labels)) {
		if misspelledMiddlewares().MatchString(key) && !IsLabel(key) {
			r.Reject(s.At.At("labels"), "the label %s does not begin with traefik, and the route would be served without its middlewares; correct it", key)
		}
	}
}

// CheckSharedProxies reports why the routers of other stacks could lack the settings of this project's Traefik.
func (r *Reader) CheckSharedProxies() {
	for _, p := range r.proxies {
		r.warnOfFiles(p)
		if p.isUnknown && p.broken == nil {
			r.Warn(p.At, "any new routers of other stacks are rejected, because Traefik's entry points are unknown; "+
				"commit Traefik's configuration file, mount it by a relative path, and supply the variables of its flags")
		}
	}
}

func (r *Reader) warnOfFiles(p *proxy) {
	for _, doubt := range p.doubts {
		r.Warn(p.At, "%s", doubt)
	}
	for _, m := range p.guessed {
		name, _ := filepath.Rel(r.Root, m.source) // The file is in the repository.
		r.Warn(p.At.At("volumes"), "Traefik's file %s is taken from %s in the repository; to choose the file, mount it by a relative path",
			m.target, name)
	}
	for _, name := range p.fileRouters() {
		r.Warn(p.At, "the router %s in Traefik's files is not served; move it to a service's labels, or write an Ingress", name)
	}
}

// Replaceable returns the Traefik services that only route Docker's labels. Each has the host through which it reaches
// Docker's API, or "" for a socket.
func (r *Reader) Replaceable() map[string]string {
	isOther := func(provider string) bool {
		return !slices.Contains([]string{"docker", "swarm", "file", "providersthrottleduration"}, provider)
	}
	hosts := map[string]string{}
	for _, p := range r.proxies {
		if p.isUnknown || len(p.fileRouters()) > 0 || slices.ContainsFunc(p.static.section("providers").names(), isOther) {
			continue
		}
		hosts[p.Name] = ""
		if endpoint, err := url.Parse(p.static.get("providers.docker.endpoint")); err == nil {
			hosts[p.Name] = strings.ToLower(endpoint.Hostname())
		}
	}
	return hosts
}
