package annotations

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"

	corev1 "k8s.io/api/core/v1"
)

// These annotations turn plain HTTP off in GKE, Contour and Kong. Muster redirects to HTTPS instead.
const (
	allowHTTP     = "kubernetes.io/ingress.allow-http"
	kongProtocols = "konghq.com/protocols"
)

// traefikRouter starts the annotations of Traefik's routers.
const traefikRouter = "traefik.ingress.kubernetes.io/router."

// forbidsHTTP reports whether the value of allowHTTP or kongProtocols turns plain HTTP off.
func forbidsHTTP(value string) bool {
	return !slices.ContainsFunc(list(strings.ToLower(value)), func(word string) bool { return word == "true" || word == "http" || word == "grpc" })
}

// anyOf matches any of the whitespace-separated expressions in list, in the given frame. It compiles them
// on first use, because every process of the binary would otherwise do so at startup.
func anyOf(frame, list string) func() *regexp.Regexp {
	return sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(fmt.Sprintf(frame, strings.Join(strings.Fields(list), "|")))
	})
}

var (
	// ofOthers matches the annotations of other ingress controllers, and ingress-nginx's from before 2018.
	ofOthers = anyOf(`^([a-z0-9-]+\.)*(%s)/`, `ingress\.kubernetes\.io nginx\.(org|com) f5\.com haproxy\.(org|com) haproxy-ingress\.github\.io
		router\.openshift\.io konghq\.com projectcontour\.io contour\.heptio\.com traefik\.io apisix\.apache\.org higress\.io getambassador\.io
		ingress\.(pomerium\.io|cilium\.io|citrix\.com|bluemix\.net|appscode\.com) zalando\.org k8s\.ngrok\.com bunkerweb\.io ako\.vmware\.com`)
	// ofProxies matches the domains of further controllers, custom prefixes and misspelled prefixes.
	// Other tools use such domains too, so only their guards are reported.
	ofProxies = anyOf(`^[^/]*(%s)[^/]*/`, `ingress nginx haproxy traefik`)

	// guardWords are parts of annotation names that restrict access, whatever the controller.
	guardWords = anyOf(`(?i)%s`, `auth jwt oidc saml ldap (white|allow|black|block|deny)[-_]?list source[-_]?range cidrs (^|[-_.])acl
		middleware plugin snippet (^|traffic-)polic(y|ies) waf modsec app-?protect csrf access-control-policy security-group http-(allow|block)-methods allowed[-_](hosts|users|domains|groups|idp)
		client[-_.]?(ca|cert|crt) mtls ssl-profile tls\.options tls-verify verify-ca server-ca passthrough use-private-ip entry-?points
		skipper-(filter|predicate|routes) config-(backend|frontend) cr-backend responder`)
	// guardKeys matches annotations that restrict access although their names do not say so.
	guardKeys = anyOf(`(?i)%s`, `konghq\.com/(methods|headers|snis|override) ^configuration\.konghq\.com/ ^ingress\.pomerium\.io/ ^bunkerweb\.io/
		^getambassador\.io/config ^k8s\.ngrok\.com/modules ^alb\..*/(scheme|conditions\.) /aws-load-balancer-scheme /router\.pathmatcher /rule-type /internal$`)
	// hostGuards are the guards that cover a whole hostname, including the paths of other Ingresses.
	hostGuards = anyOf(`(?i)%s`, `tls\.options client[-_.]?(ca|cert|crt) auth-tls mtls mutual-auth ssl-profile server-snippet`)
	// unrestricted matches KEY=VALUE where the value of a guard restricts nothing.
	unrestricted = anyOf(`(?i)^[^=]*(%s)$`, `entry-?points=((web|websecure|https?)[,\s]*)+ scheme=internet-facing auth-type=none
		(pathmatcher|rule-type)=PathPrefix (passthrough|use-private-ip|/internal)=(false|disabled)`)
)

// guards reports whether an annotation that Muster does not support may restrict access.
func guards(key, value string) bool {
	_, name, _ := strings.Cut(key, "/")
	return (guardWords().MatchString(name) || guardKeys().MatchString(key)) && !unrestricted().MatchString(key+"="+strings.TrimSpace(value))
}

// unknown warns of an unsupported annotation, and closes what the annotation may protect.
func (s *Settings) unknown(key, problem string) {
	closes := guards(key, s.given[key])
	// With F5's controller, the Ingresses of a host inherit the annotations of its master.
	inherited := s.given["nginx.org/mergeable-ingress-type"] == "master"
	s.HostClosed = s.HostClosed || (closes && (inherited || hostGuards().MatchString(key)))
	s.warn("UnknownAnnotation", closes, fmt.Errorf("%s %s", key, problem))
}

// foreign warns of an annotation for another controller. Charts often set the same annotation for
// several controllers, and then ingress-nginx's applies.
func (s *Settings) foreign(key string) {
	_, name, _ := strings.Cut(key, "/")
	if s.has(name) {
		return
	}
	advice := "remove it, or set ingressClassName to that controller's class"
	if a, ok := byName()[name]; ok && a.Support != Unsupported {
		advice = "use " + Prefix + name
	}
	s.unknown(key, "is for another ingress controller: "+advice)
}

// serviceGuards returns the sorted annotations with which other controllers restrict access to a Service.
// GKE's BackendConfig holds the settings of Identity-Aware Proxy and Cloud Armor.
var serviceGuards = sync.OnceValue(func() (keys []string) {
	const (
		haproxy        = "auth-type whitelist blacklist allow-list deny-list backend-config-snippet route-acl"
		haproxyIngress = "auth-secret auth-url oauth waf whitelist-source-range allowlist-source-range denylist-source-range config-backend"
	)
	for domain, names := range map[string]string{
		"alb.ingress.kubernetes.io":     "auth-type",
		"beta.cloud.google.com":         "backend-config",
		"cloud.google.com":              "backend-config",
		"haproxy-ingress.github.io":     haproxyIngress,
		"haproxy.com":                   haproxy,
		"haproxy.org":                   haproxy,
		"ingress.kubernetes.io":         haproxy + " " + haproxyIngress,
		"konghq.com":                    "plugins",
		"traefik.ingress.kubernetes.io": "service.middlewares",
	} {
		for name := range strings.FieldsSeq(names) {
			keys = append(keys, domain+"/"+name)
		}
	}
	slices.Sort(keys)
	return keys
})

// ServiceGuard returns an annotation with which another controller would protect a Service, or "". Each host of an
// Ingress calls it, so its cost must not depend on the number of annotations.
func ServiceGuard(service *corev1.Service) string {
	for _, key := range serviceGuards() {
		if value, set := service.Annotations[key]; set && !unrestricted().MatchString(key+"="+value) {
			return key
		}
	}
	return ""
}

// ForcesTLS reports whether annotations redirect a host to HTTPS even if it has no spec.tls.
func ForcesTLS(given map[string]string) bool {
	forced, _ := boolean(strings.TrimSpace(given[Prefix+"force-ssl-redirect"]))
	for _, key := range []string{allowHTTP, kongProtocols} {
		value, ok := given[key]
		forced = forced || (ok && forbidsHTTP(value))
	}
	// Traefik serves such a router only over HTTPS.
	secure, _ := boolean(strings.TrimSpace(given[traefikRouter+"tls"]))
	return forced || secure || strings.TrimSpace(given[traefikRouter+"entrypoints"]) == "websecure"
}
