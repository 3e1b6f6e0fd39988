package translate

import (
	"cmp"
	"net"
	"net/url"
	"slices"
	"strings"

	"github.com/musterhq/muster/cmd/muster/internal/compose/project"
)

func isTraefikLabel(key string) bool { return strings.HasPrefix(strings.ToLower(key), "traefik.") }

// traefikLabels has a service's labels, by their name in lower case and without "traefik.".
type traefikLabels map[string]*traefikLabel

type traefikLabel struct {
	value string
	at    project.Path
	used  bool
}

func labelsOf(s *service) traefikLabels {
	labels := traefikLabels{}
	read := func(from map[string]string, at project.Path) {
		for _, key := range sortedKeys(from) {
			if isTraefikLabel(key) {
				name := strings.ToLower(key)[len("traefik."):]
				labels[name] = &traefikLabel{value: from[key], at: at.At(key)}
			}
		}
	}
	read(s.Labels, s.at.At("labels"))
	read(deployOf(s).Labels, s.at.At("deploy", "labels"))
	return labels
}

// take returns a value, or "", and marks its label as handled.
func (l traefikLabels) take(key string) string {
	if l[key] == nil {
		return ""
	}
	l[key].used = true
	return strings.TrimSpace(l[key].value)
}

// names returns the routers, services or middlewares that have labels below prefix.
func (l traefikLabels) names(prefix string) (names []string) {
	for _, key := range sortedKeys(l) {
		if rest, ok := strings.CutPrefix(key, prefix); ok {
			name, _, _ := strings.Cut(rest, ".")
			names = appendNew(names, name)
		}
	}
	return names
}

func splitList(value string) []string {
	return strings.FieldsFunc(value, func(r rune) bool { return r == ',' || r == ' ' })
}

var (
	// irrelevantLabel matches the labels that tell Traefik how to find containers, and middlewares, which apply only by name.
	irrelevantLabel = pattern(`^(enable|tags|constraint.*|(docker|swarm)\.\w+|http\.middlewares\..*)$`)
	// ignorableLabel matches the labels without which a route is neither broken nor more open.
	ignorableLabel = pattern(`^http\.(routers\.[^.]+\.(priority|tls\.domains.*|observability.*)|services\..*)$`)
	// publicEntryPoint matches the usual names for ports 80 and 443. Its group is set for 443.
	publicEntryPoint = pattern(`^(?:web|http|insecure|web-?insecure|(web-?secured?|https|secure))$`)
)

func (t *translator) traefikRoutes(s *service) (routes []*route) {
	labels := labelsOf(s)
	if !t.isExposed(labels) {
		return nil
	}
	for _, name := range labels.names("http.routers.") {
		if r := t.router(s, labels, name); r != nil {
			routes = append(routes, r)
		}
	}
	for _, key := range sortedKeys(labels) {
		label := labels[key]
		switch {
		case label.used || irrelevantLabel().MatchString(key):
		case ignorableLabel().MatchString(key):
			t.warn(label.at, "the label traefik.%s has no effect", key)
		case strings.HasPrefix(key, "tcp.") || strings.HasPrefix(key, "udp."):
			t.reject(label.at[:len(label.at)-1], "Traefik's TCP and UDP routers are not supported; remove their labels, and use ports")
		default:
			t.reject(label.at, "the label traefik.%s is not supported, and the route would be served without it; remove it", key)
		}
	}
	hasDomain := slices.ContainsFunc(t.options.Domains, func(domain string) bool {
		return strings.HasPrefix(domain, s.Name+":") || strings.HasPrefix(domain, s.Name+"=")
	})
	if labels["enable"] != nil && len(labels.names("http.routers.")) == 0 && !hasDomain {
		t.warn(labels["enable"].at,
			"the Traefik labels have no rule, so the ingress does not serve the service; add --domain %s:PORT=HOST", s.Name)
	}
	return routes
}

func (t *translator) router(s *service, labels traefikLabels, name string) *route {
	prefix := "http.routers." + name + "."
	r := &route{name: name, at: s.at.At("labels"), service: s, annotations: map[string]string{}}
	if rule := labels[prefix+"rule"]; rule != nil {
		r.at = rule.at
	}
	t.setTLS(r, labels, prefix)
	for _, middleware := range splitList(labels.take(prefix + "middlewares")) {
		t.applyMiddleware(r, labels[prefix+"middlewares"].at, middleware, 0)
	}
	t.setBackend(r, labels, labels.take(prefix+"service"))
	matches, err := parseRule(labels.take(prefix + "rule"))
	if err != nil {
		t.reject(r.at, "the rule of the router %s is not supported: %v; use Host, Path and PathPrefix with && and ||", name, err)
		return nil
	}
	r.matches = matches
	return r
}

// setTLS decides whether a router serves HTTPS, HTTP or both. prefix begins the names of the router's labels.
func (t *translator) setTLS(r *route, labels traefikLabels, prefix string) {
	entryPoints := splitList(strings.ToLower(labels.take(prefix + "entrypoints")))
	for _, entryPoint := range entryPoints {
		found := publicEntryPoint().FindStringSubmatch(entryPoint)
		switch {
		case found == nil:
		case found[1] != "":
			r.tls = true
		default:
			r.plain = true
		}
	}
	if len(entryPoints) > 0 && !r.tls && !r.plain {
		t.reject(labels[prefix+"entrypoints"].at, "the ingress would serve the entry point %s on the public ports 80 and 443; "+
			"if you want that, rename it to web or websecure", entryPoints[0])
	}
	resolver := labels.take(prefix + "tls.certresolver")
	if strings.Contains(strings.ToLower(resolver), "staging") {
		r.issuer = "letsencrypt-staging"
	} else if resolver != "" {
		r.issuer = "letsencrypt"
	}
	options := labels.take(prefix + "tls.options")
	if options != "" && !strings.HasPrefix(options, "default") {
		t.reject(labels[prefix+"tls.options"].at, "tls.options is not supported, and may require client certificates; remove it")
	}
	enablesTLS := strings.EqualFold(labels.take(prefix+"tls"), "true")
	if enablesTLS || r.issuer != "" || len(labels.names(prefix+"tls.")) > 0 {
		r.tls = true
		r.plain = false
	}
	r.plain = r.plain || !r.tls
}

// setBackend finds the port of a router. name is the router's Traefik service, or "".
func (t *translator) setBackend(r *route, labels traefikLabels, name string) {
	name = localName(name)
	if defined := labels.names("http.services."); name == "" && len(defined) == 1 {
		name = defined[0]
	}
	prefix := "http.services." + name + ".loadbalancer."
	r.port = port(labels.take(prefix + "server.port"))
	if r.port == 0 && len(tcpPorts(r.service)) > 0 {
		r.port = slices.Min(tcpPorts(r.service))
	}
	switch {
	case r.annotations["force-ssl-redirect"] != "" && !r.tls:
		r.port = cmp.Or(r.port, 80) // No request reaches it.
	case strings.Contains(name, "@") || labels[prefix+"server.url"] != nil:
		t.reject(r.at, "the Traefik service %s is not a container of the project; remove the router %s", name, r.name)
	case r.port == 0:
		t.reject(r.at, "the router %s has no port; add the container's port to expose", r.name)
	}
	switch labels.take(prefix + "server.scheme") {
	case "https":
		r.annotations["backend-protocol"] = "HTTPS"
	case "h2c":
		r.annotations["backend-protocol"] = "GRPC"
	}
	cookie := labels.take(prefix + "sticky.cookie.name")
	isSticky := labels.take(prefix+"sticky.cookie") == "true"
	if isSticky || cookie != "" {
		r.annotations["affinity"] = "cookie"
		r.annotations["session-cookie-name"] = cmp.Or(cookie, "INGRESSCOOKIE")
	}
	if labels[prefix+"passhostheader"] != nil && labels[prefix+"passhostheader"].value == "true" {
		labels.take(prefix + "passhostheader")
	}
}

// localName removes the providers that stand for labels.
func localName(name string) string {
	return strings.TrimSuffix(strings.TrimSuffix(strings.ToLower(name), "@docker"), "@swarm")
}

// maxChain ends a cycle of chains.
const maxChain = 5

// applyMiddleware adds a middleware, which any service can define, even one that is skipped.
func (t *translator) applyMiddleware(r *route, at project.Path, name string, depth int) {
	prefix := "http.middlewares." + localName(name) + "."
	var labels traefikLabels
	for _, s := range slices.Concat([]*service{r.service}, t.all) {
		labels = labelsOf(s)
		if len(labels.names(prefix)) > 0 {
			break
		}
	}
	kind := strings.Join(labels.names(prefix), ",")
	take := func(key string) string { return labels.take(prefix + kind + "." + key) }
	switch {
	case kind == "compress":
		t.warn(at, "the middleware %s has no effect; the ingress does not compress responses", name)
		return
	case kind == "chain" && depth < maxChain:
		for _, link := range splitList(take("middlewares")) {
			t.applyMiddleware(r, at, link, depth+1)
		}
		return
	}
	applied := t.setMiddleware(r, kind, take)
	for key, label := range labels {
		if strings.HasPrefix(key, prefix) && !label.used {
			applied = false
		}
	}
	if !applied {
		t.reject(at, "middleware %s is not supported, and the route would be served without it; remove it, or write an Ingress", name)
	}
}

// setMiddleware reports whether the route can have the middleware. It can have one of each kind.
func (t *translator) setMiddleware(r *route, kind string, take func(key string) string) bool {
	set := func(key, value string) bool {
		if value == "" || r.annotations[key] != "" {
			return false
		}
		r.annotations[key] = value
		return true
	}
	switch kind {
	case "redirectscheme":
		take("permanent")
		r.plain = false
		if take("scheme") != "https" || cmp.Or(take("port"), "443") != "443" {
			return false
		}
		return r.tls || set("force-ssl-redirect", "true")
	case "headers": // The ingress sets this header anyway.
		return r.tls && !r.plain && take("customrequestheaders.x-forwarded-proto") == "https"
	case "buffering":
		take("memrequestbodybytes")
		if !set("proxy-request-buffering", "on") {
			return false
		}
		return set("proxy-body-size", cmp.Or(take("maxrequestbodybytes"), "0"))
	case "ipallowlist", "ipwhitelist":
		return set("allowlist-source-range", strings.Join(splitList(take("sourcerange")), ","))
	case "basicauth":
		r.users = strings.Join(splitList(take("users")), "\n")
		if r.users == "" {
			return false
		}
		return set("auth-realm", cmp.Or(take("realm"), "traefik"))
	case "forwardauth":
		take("trustforwardheader")
		set("auth-response-headers", take("authresponseheaders"))
		return set("auth-url", t.authURL(take("address")))
	case "stripprefix":
		prefixes := splitList(take("prefixes"))
		take("forceslash")
		if len(prefixes) != 1 || r.strip != "" || !strings.HasPrefix(prefixes[0], "/") {
			return false
		}
		r.strip = strings.TrimSuffix(prefixes[0], "/")
		return true
	}
	return false
}

// authURL makes the address of a service resolvable and reachable for the ingress.
func (t *translator) authURL(address string) string {
	parsed, err := url.Parse(address)
	if err != nil {
		return ""
	}
	defaultPort := "80"
	if parsed.Scheme == "https" {
		defaultPort = "443"
	}
	for _, s := range t.active {
		if slices.Contains(t.ownNames(s), parsed.Hostname()) {
			number := cmp.Or(parsed.Port(), defaultPort)
			s.routed = appendNew(s.routed, port(number))
			parsed.Host = net.JoinHostPort(s.object+"."+t.options.Namespace+".svc", number)
		}
	}
	return parsed.String()
}
