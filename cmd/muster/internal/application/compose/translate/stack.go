package translate

import (
	"maps"
	"slices"
	"strings"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/project"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/traefik"
)

// Contribution returns what a project adds to the Traefik configuration of its commit, even if Translate rejects the project.
func Contribution(p *project.Project, options Options) traefik.Stack {
	t := newTranslator(p, options)
	stack := t.traefikReader().Stack(func(name string) []string { return t.networkNames(t.byName[name]) })
	stack.Target = options.Stack.Target
	stack.Namespace = Name(p.Name)
	for _, s := range t.active {
		server := traefik.Server{Service: s.Name, Object: t.authServiceName(s), Names: t.ownNames(s), Networks: t.networkNames(s)}
		server.IsShared = t.isOnSharedNetwork(s)
		stack.Servers = append(stack.Servers, server)
	}
	return stack
}

// isOnSharedNetwork reports whether one of a service's networks is external, or has a custom name.
func (t *translator) isOnSharedNetwork(s *service) bool {
	return slices.ContainsFunc(sortedKeys(s.Networks), func(key string) bool {
		return t.project.Networks[key].Name != t.project.Name+"_"+key
	})
}

func (t *translator) networkNames(s *service) (names []string) {
	for _, key := range sortedKeys(s.Networks) {
		names = append(names, t.project.Networks[key].Name)
	}
	return names
}

// ReplacedByIngress returns the Traefik services that only route Docker's labels, and the proxies for Docker's socket that
// only they use. It omits a Traefik that Translate accepts, because that service may be deployed already.
func ReplacedByIngress(p *project.Project, options Options) (names []string) {
	t := newTranslator(p, options)
	hosts := t.traefikReader().Replaceable()
	for _, s := range t.all {
		host, isReplaceable := hosts[s.Name]
		if !isReplaceable {
			continue
		}
		if t.needsDocker(s) {
			names = append(names, s.Name)
		}
		for _, proxy := range t.active {
			if slices.Contains(t.ownNames(proxy), host) && t.needsDocker(proxy) && !t.hasOtherClient(proxy, s) {
				names = appendNew(names, s.Name, proxy.Name)
			}
		}
	}
	return slices.DeleteFunc(names, func(name string) bool { return slices.Contains(options.Skip, name) })
}

// needsDocker reports whether a service mounts Docker's socket or data, and the user has not skipped that mount.
func (t *translator) needsDocker(s *service) bool {
	for _, volume := range declaredVolumes(s) {
		entries := []string{s.Name + ":" + volume.Source, s.Name + ":" + volume.Target}
		isSkipped := slices.Contains(t.options.Skip, entries[0]) || slices.Contains(t.options.Skip, entries[1])
		if !isSkipped && CanSkip(t.project.Project, entries[1]) {
			return true
		}
	}
	return false
}

// hasOtherClient reports whether a service other than client mentions a server in its command or variables.
func (t *translator) hasOtherClient(server, client *service) bool {
	for _, s := range t.active {
		values := slices.AppendSeq(slices.Clone(s.Command), maps.Values(s.Environment.ToMapping()))
		text := strings.ToLower(strings.Join(values, " "))
		isMentioned := func(name string) bool { return strings.Contains(text, name) }
		if s != server && s != client && slices.ContainsFunc(t.ownNames(server), isMentioned) {
			return true
		}
	}
	return false
}

// SkipsTraefik reports whether one of the skipped services runs Traefik.
func SkipsTraefik(p *project.Project, skip []string) bool {
	return slices.ContainsFunc(skip, func(name string) bool { return program(p.Services[name].Image) == "traefik" })
}
