package traefik

import (
	"slices"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/project"
)

// Protection is what Traefik's own configuration can give a router, and the router's labels do not show. A project
// remembers these values, so that it notices when that configuration has left the repository.
type Protection string

const (
	login     Protection = "login"
	allowList Protection = "ipAllowList"
	rateLimit Protection = "rateLimit"
	https     Protection = "HTTPS"
	// hidden is exposedByDefault=false.
	hidden Protection = "hidden"
	// knownEntryPoint stands for all other settings of an entry point, such as headers. They may leave with Traefik, but
	// not because of an error.
	knownEntryPoint Protection = "entryPoint"
)

// Protections returns what the routers that have been read owe to Traefik's configuration, sorted.
func (r *Reader) Protections() []Protection {
	return slices.Compact(slices.Sorted(slices.Values(r.protections)))
}

// ofMiddlewares returns the protections of the middlewares that have been added.
func (b *builder) ofMiddlewares() (all []Protection) {
	if b.Users != "" || b.Annotations["auth-url"] != "" {
		all = append(all, login)
	}
	if b.Annotations["allowlist-source-range"] != "" {
		all = append(all, allowList)
	}
	if len(b.RateLimits) > 0 {
		all = append(all, rateLimit)
	}
	return all
}

// inherit notes the protections of an entry point. It precedes the router's own middlewares.
func (b *builder) inherit(e entryPoint, router settings) {
	b.protections = append(b.protections, b.ofMiddlewares()...)
	if b.Shadowed || (e.hasTLS() && !router.enables("tls")) {
		b.protections = append(b.protections, https)
	}
	if e.isDefined && b.unreadable() == "" {
		b.protections = append(b.protections, knownEntryPoint)
	}
}

// checkInherited rejects a router that would lose a protection because its entry point is no longer known.
func (b *builder) checkInherited(e entryPoint) {
	isRejected := b.unreadable() != "" && slices.Contains(b.Inherited, knownEntryPoint) // CheckServed reports the cause.
	if e.isDefined || b.OnlyRedirects() || isRejected {
		return
	}
	present := append(b.ofMiddlewares(), hidden, knownEntryPoint)
	if b.TLS {
		present = append(present, https)
	}
	for _, p := range b.Inherited {
		if !slices.Contains(present, p) {
			b.Reject(b.At, "the router %s would lose the %s of Traefik's entry point, which is no longer defined; "+
				"restore that entry point, or add the %[2]s to the router's labels; "+
				"to do without, first deploy a version that removes it from the entry point", b.Name, p)
		}
	}
}

// trackExposure is inherit and checkInherited for a service that has routers, but no label traefik.enable.
func (r *Reader) trackExposure(at project.Path) {
	switch {
	case r.needsEnable():
		r.protections = append(r.protections, hidden)
	case len(r.entryPoints) == 0 && slices.Contains(r.Inherited, hidden):
		r.Reject(at, "the routers would be served, because Traefik's exposedByDefault=false is no longer defined; "+
			"add the label traefik.enable with true or false")
	}
}
