package translate

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/musterhq/muster/services/controllermanager/features/ingress/annotations"
)

// share is an Ingress's part of one hostname. The Ingress's default backend applies to each share.
type share struct {
	paths []networkingv1.HTTPIngressPath
	// redirectTo is the name, with or without www, that this name redirects to.
	redirectTo string
	// alias is set if the name is an alias of the first rule's host.
	alias bool
	// reserved is set if the name is only reserved for the namespace. Its paths return 503.
	reserved bool
}

const (
	// maxHosts limits the served names of an Ingress, because the whole Ingress is parsed again for each name.
	maxHosts = 250
	// maxNames includes the reserved names. A rule inserted at the top can push a served name beyond maxHosts,
	// and that must not release the name to another namespace.
	maxNames = 2 * maxHosts
	// maxRefusedAliases is how many aliases are reserved when server-alias is invalid.
	maxRefusedAliases = 200
)

// shares returns the shares of an Ingress by hostname, and the names beyond maxHosts, the first of which have
// reserved shares. As in ingress-nginx, a default backend receives the requests for unknown hosts only if the
// Ingress has no rules.
func shares(ing *networkingv1.Ingress, s *annotations.Settings) (out map[string]share, beyond []string) {
	if len(ing.Spec.Rules) == 0 {
		return map[string]share{"": {}}, nil
	}
	out = map[string]share{}
	add := func(name string, sh share) {
		if _, taken := out[name]; taken {
			return
		}
		if len(out) >= maxHosts {
			sh.reserved, beyond = true, append(beyond, name)
		}
		if len(out) < maxNames {
			out[name] = sh
		}
	}
	for _, rule := range ing.Spec.Rules {
		add(rule.Host, share{})
		if sh, has := out[rule.Host]; has && rule.HTTP != nil {
			sh.paths = append(sh.paths, rule.HTTP.Paths...)
			out[rule.Host] = sh
		}
	}
	for _, alias := range s.Aliases {
		add(alias, share{paths: out[ing.Spec.Rules[0].Host].paths, alias: true})
	}
	for _, rule := range ing.Spec.Rules {
		if s.WWW && rule.Host != "" && rule.Host[0] != '*' {
			add(toggleWWW(rule.Host), share{redirectTo: rule.Host})
		}
	}
	for _, alias := range refusedAliases(ing, s) {
		add(alias, share{paths: out[ing.Spec.Rules[0].Host].paths, alias: true, reserved: true})
	}
	return out, beyond
}

// Excess returns the names of an Ingress that exceed the host limit, and a message about them.
func Excess(ing *networkingv1.Ingress, s *annotations.Settings) (names []string, why string) {
	_, names = shares(ing, s)
	if len(names) == 0 {
		return nil, ""
	}
	return names, tooMany(names)
}

func tooMany(beyond []string) string {
	return fmt.Sprintf("an Ingress can have at most %d hosts, including aliases: move %q and the following hosts to another Ingress. They are not served, "+
		"and other namespaces can claim the hosts after the first %d", maxHosts, beyond[0], maxNames)
}

func toggleWWW(host string) string {
	if bare, had := strings.CutPrefix(host, "www."); had {
		return bare
	}
	return "www." + host
}

// refusedAliases returns the valid hostnames in a server-alias that is too long or otherwise invalid.
func refusedAliases(ing *networkingv1.Ingress, s *annotations.Settings) (names []string) {
	if len(s.Aliases) > 0 || !HasAliases(ing) {
		return nil
	}
	items := strings.SplitN(ing.Annotations[serverAlias], ",", maxRefusedAliases+1)
	for _, item := range items[:min(len(items), maxRefusedAliases)] {
		if name := strings.ToLower(strings.TrimSpace(item)); len(validation.IsDNS1123Subdomain(strings.TrimPrefix(name, "*."))) == 0 {
			names = append(names, name)
		}
	}
	return names
}

// joinAliased adds to an alias the other Ingresses that its namespace has on the aliased host. Otherwise the
// alias would bypass their access rules.
func (h *host) joinAliased() {
	joined, seen := map[string]bool{}, map[[2]string]bool{}
	for _, m := range h.members {
		joined[m.key()] = true
	}
	for _, m := range h.members {
		if !m.alias || m.reserved || seen[[2]string{m.Namespace, m.Spec.Rules[0].Host}] {
			continue
		}
		seen[[2]string{m.Namespace, m.Spec.Rules[0].Host}] = true
		for _, o := range members(m.Spec.Rules[0].Host, h.cluster) {
			if o.Namespace == m.Namespace && !joined[o.key()] && !o.alias && o.redirectTo == "" {
				joined[o.key()], h.members = true, append(h.members, o)
			}
		}
	}
	slices.SortStableFunc(h.members, func(a, b *member) int { return byAge(a.Ingress, b.Ingress) })
}

const serverAlias = annotations.Prefix + "server-alias"

// HasAliases reports whether an Ingress has names whose shards depend on all Ingresses of its first host.
func HasAliases(ing *networkingv1.Ingress) bool {
	return ing.Annotations[serverAlias] != ""
}

// Hosts returns the hostnames whose shards an Ingress contributes to.
func Hosts(ing *networkingv1.Ingress) []string {
	all, _ := shares(ing, annotations.Parse(ing, &Uses{}, false))
	return slices.Sorted(maps.Keys(all))
}

// Unguarded returns the names at which requests could bypass the access rules of an Ingress with too many
// hosts: its hosts that are not even reserved, and the wildcards that then receive their requests.
func Unguarded(ing *networkingv1.Ingress) (names []string) {
	s := annotations.Parse(ing, &Uses{}, false) // A guard that needs a Secret is Closed without it.
	if !s.Closed && !s.HostClosed && s.Route.Access == nil && s.ClientCertificate == nil {
		return nil
	}
	all, beyond := shares(ing, s)
	for _, name := range beyond {
		if !all[name].reserved {
			names = append(append(names, name), Wider(name)...)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// findOverflowing returns the Ingresses that leave this host, or the host that it is an alias of, unguarded.
func (h *host) findOverflowing() []*networkingv1.Ingress {
	out := slices.Clone(h.cluster.Overflowing(h.name))
	for _, m := range h.members {
		if !m.alias {
			continue
		}
		for _, ing := range h.cluster.Overflowing(m.Spec.Rules[0].Host) {
			if ing.Namespace == m.Namespace {
				out = append(out, ing)
			}
		}
	}
	return oldestFirst(out)
}

// Wider returns the names that would receive a host's requests if it had no Ingress, most specific first. The
// host's shard also depends on their Ingresses.
func Wider(host string) []string {
	if host == "" {
		return nil
	}
	if label, parent, ok := strings.Cut(host, "."); ok && label != "*" {
		return []string{"*." + parent, ""}
	}
	return []string{""}
}

// Uses lists the objects that an Ingress refers to in its namespace.
type Uses struct{ Services, Secrets, ConfigMaps []string }

// Secret implements annotations.Objects by recording the name.
func (u *Uses) Secret(name string) *corev1.Secret {
	u.Secrets = append(u.Secrets, name)
	return nil
}

// ConfigMap implements annotations.Objects by recording the name.
func (u *Uses) ConfigMap(name string) *corev1.ConfigMap {
	u.ConfigMaps = append(u.ConfigMaps, name)
	return nil
}

// UsesOf returns the objects that an Ingress refers to, possibly with duplicates.
func UsesOf(ing *networkingv1.Ingress) Uses {
	var u Uses
	backends := []*networkingv1.IngressBackend{ing.Spec.DefaultBackend}
	settings := annotations.Parse(ing, &u, false)
	if settings.FallbackService != "" {
		u.Services = append(u.Services, settings.FallbackService)
	}
	all, _ := shares(ing, settings)
	for _, sh := range all {
		for i := range sh.paths {
			backends = append(backends, &sh.paths[i].Backend)
		}
	}
	for _, b := range backends {
		if b != nil && b.Service != nil {
			u.Services = append(u.Services, b.Service.Name)
		}
	}
	for _, tls := range ing.Spec.TLS {
		u.Secrets = append(u.Secrets, tls.SecretName)
	}
	return u
}
