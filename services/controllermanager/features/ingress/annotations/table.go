package annotations

import (
	"net/netip"
	"slices"
	"time"

	"github.com/musterhq/muster/internal/model/ingressconfig"
)

// Table returns every annotation of ingress-nginx, in the order of the manual.
func Table() []Annotation {
	return slices.Concat(paths, redirects, backends, responses, balancing, canaries, cors, clients, passwords, externalAuth, certificates, tuning, unsupportedAnnotations)
}

func supported(name, takes string, parse parser) Annotation {
	return Annotation{Name: name, Support: Supported, Advice: takes, parse: parse}
}

func differs(name, difference string, parse parser) Annotation {
	return Annotation{Name: name, Support: Differs, Advice: difference, parse: parse}
}

// unsupported describes an annotation that accepts only the values that disable it.
func unsupported(name, instead string) Annotation {
	return Annotation{Name: name, Support: Unsupported, Advice: instead, parse: valid(off)}
}

func (a Annotation) guards() Annotation           { a.Guards = true; return a }
func (a Annotation) needs(name string) Annotation { a.Needs = name; return a }
func (a Annotation) unless(p parser) Annotation   { a.parse = p; return a }

// mayBeEmpty lets an empty value stand for no annotation. Helm charts render an unset value like that.
func (a Annotation) mayBeEmpty() Annotation {
	parse := a.parse
	a.parse = func(s *Settings, value string) error {
		if value == "" {
			return nil
		}
		return parse(s, value)
	}
	return a
}

var paths = []Annotation{
	supported("use-regex", "treats paths as case-insensitive regular expressions, anchored at the start", useRegex).guards(),
	supported("rewrite-target", "path that may use $1 to $9; a full URL redirects; implies use-regex", rewriteTarget).guards(),
	supported("x-forwarded-prefix", "X-Forwarded-Prefix header of rewritten requests", into(plainPath, func(s *Settings) *string { return &s.ForwardedPrefix })).needs("rewrite-target"),
	differs("server-alias", "aliases get the paths of this Ingress's first host, except the paths that other namespaces add to that host", into(aliases, func(s *Settings) *[]string { return &s.Aliases })),
	supported("custom-headers", "ConfigMap of response headers", customHeaders),
}

var redirects = []Annotation{
	supported("ssl-redirect", "redirects to HTTPS with a 308 on hosts that have TLS; enabled by default", into(boolean, func(s *Settings) *bool { return &s.RedirectToTLS })),
	supported("force-ssl-redirect", "redirects to HTTPS with a 308, even on hosts without TLS", valid(boolean)).guards().mayBeEmpty(),
	differs("preserve-trailing-slash", "a redirect to HTTPS always preserves the path", valid(boolean)),
	supported("app-root", "redirects / to this path with a 302", into(plainPath, func(s *Settings) *string { return &s.AppRoot })),
	supported("from-to-www-redirect", "redirects www.HOST to HOST, or the reverse, with a 308", into(boolean, func(s *Settings) *bool { return &s.WWW })),
	supported("permanent-redirect", "URL to redirect to; supports variables", into(location, func(s *Settings) **ingressconfig.Template { return &s.permanent.Location })).guards(),
	supported("permanent-redirect-code", "301 by default", into(redirectCode, func(s *Settings) *int { return &s.permanent.Status })).needs("permanent-redirect"),
	supported("temporal-redirect", "URL to redirect to; supports variables", into(location, func(s *Settings) **ingressconfig.Template { return &s.temporal.Location })).guards(),
	supported("temporal-redirect-code", "302 by default", into(redirectCode, func(s *Settings) *int { return &s.temporal.Status })).needs("temporal-redirect"),
}

var backends = []Annotation{
	supported("backend-protocol", "HTTP, HTTPS, AUTO_HTTP, GRPC or GRPCS; FCGI is not supported", backendProtocol).guards(),
	supported("upstream-vhost", "Host header to send to the backend", into(hostAndPort, func(s *Settings) *string { return &s.Route.Filters.Host })),
	supported("service-upstream", "sends requests to the Service's cluster IP", into(boolean, func(s *Settings) *bool { return &s.ClusterIP })),
	supported("proxy-body-size", "maximum request body size; larger requests get a 413; 0 disables the limit", into(size, func(s *Settings) *int64 { return &s.Route.MaxBody })),
	supported("proxy-request-buffering", "on buffers the whole request body and sends it with a Content-Length; on by default for the nginx class", into(is("on", "off"), func(s *Settings) *bool { return &s.Route.BufferBody })),
	supported("proxy-connect-timeout", "connection timeout in seconds; 5 by default", into(seconds, func(s *Settings) *time.Duration { return &s.Route.Timeouts.Connect })),
	supported("proxy-read-timeout", "timeout in seconds between two reads from the backend", into(seconds, func(s *Settings) *time.Duration { return &s.Route.Timeouts.Read })),
	supported("proxy-send-timeout", "timeout in seconds between two writes to the backend", into(seconds, func(s *Settings) *time.Duration { return &s.Route.Timeouts.Write })),
	differs("proxy-next-upstream", "http_CODE and non_idempotent work as in ingress-nginx; a request that reached no endpoint is retried even with off", nextUpstream),
	supported("proxy-next-upstream-tries", "number of attempts for a request whose endpoint fails; at most 10", nextUpstreamTries),
	supported("proxy-ssl-secret", "Secret with ca.crt, and optionally a client certificate for the backend in tls.crt and tls.key", backendSecret).guards(),
	supported("proxy-ssl-verify", "on verifies the backend's certificate", into(is("on", "off"), func(s *Settings) *bool { return &s.verifyBackend })).guards(),
	supported("proxy-ssl-name", "name to verify in the backend's certificate; SERVICE.NAMESPACE.svc by default", into(hostName, func(s *Settings) *string { return &s.BackendTLS.ServerName })).guards(),
	differs("proxy-ssl-server-name", "SNI is always sent", valid(is("on", "off"))),
	supported("ssl-passthrough", "passes TLS connections through to the backend of /", into(boolean, func(s *Settings) *bool { return &s.Passthrough })).guards(),
	supported("mirror-target", "http(s)://HOST$request_uri, which receives a copy of requests with bodies of up to 64 KiB; its certificate is not verified", mirrorTarget),
	supported("mirror-host", "Host header of mirrored requests", into(hostAndPort, func(s *Settings) *string { return &s.mirror.Filters.Host })).needs("mirror-target"),
}

var balancing = []Annotation{
	supported("upstream-hash-by", "text with variables whose hash selects the endpoint", into(template, func(s *Settings) **ingressconfig.Template { return &s.Route.Balance.Hash })),
	differs("load-balance", "load balancing is always round robin, even with ewma", valid(oneOf("round_robin", "ewma"))),
	supported("affinity", "cookie enables session affinity", into(is("cookie"), func(s *Settings) *bool { return &s.sticky })),
	differs("affinity-mode", "always persistent: a client stays with its endpoint while the endpoint exists", valid(oneOf("balanced", "persistent"))),
	differs("affinity-canary-behavior", "always sticky: a client stays with either the canary or the main backend", valid(oneOf("sticky", "legacy"))),
	supported("session-cookie-name", "INGRESSCOOKIE by default", into(token, func(s *Settings) *string { return &s.cookie.Name })).needs("affinity"),
	supported("session-cookie-path", "the rule's path by default; / for a regular expression", into(plainPath, func(s *Settings) *string { return &s.cookie.Path })).needs("affinity"),
	supported("session-cookie-domain", "the cookie's Domain", into(cookieDomain, func(s *Settings) *string { return &s.cookie.Domain })).needs("affinity"),
	supported("session-cookie-samesite", "None, Lax or Strict", into(oneOf("None", "Lax", "Strict"), func(s *Settings) *string { return &s.cookie.SameSite })).needs("affinity"),
	supported("session-cookie-secure", "the cookie's Secure attribute; always set over HTTPS", into(boolean, func(s *Settings) *bool { return &s.cookie.Secure })).needs("affinity"),
	supported("session-cookie-max-age", "seconds", into(seconds, func(s *Settings) *time.Duration { return &s.cookie.MaxAge })).needs("affinity"),
	differs("session-cookie-expires", "sent as Max-Age", into(seconds, func(s *Settings) *time.Duration { return older(s, "session-cookie-max-age", &s.cookie.MaxAge) })).needs("affinity"),
	differs("session-cookie-change-on-failure", "a client always moves to another endpoint when its endpoint is gone", valid(boolean)),
}

var canaries = []Annotation{
	supported("canary", "receives a share of the requests for the same paths of another Ingress in the namespace", canary).guards(),
	supported("canary-by-header", "header whose value always or never selects or bypasses the canary", into(token, func(s *Settings) *string { return &s.canary.Header })).needs("canary"),
	supported("canary-by-header-value", "header value that selects the canary, instead of always", into(line, func(s *Settings) *string { return &s.canary.HeaderValue })).needs("canary-by-header"),
	supported("canary-by-header-pattern", "regular expression for the header value that selects the canary, instead of always", into(expression, func(s *Settings) *string { return &s.canary.HeaderPattern })).needs("canary-by-header"),
	supported("canary-by-cookie", "cookie whose value always or never selects or bypasses the canary", into(token, func(s *Settings) *string { return &s.canary.Cookie })).needs("canary"),
	supported("canary-weight", "the canary's share of the remaining requests", into(count, func(s *Settings) *int { return &s.canary.Weight })).needs("canary"),
	supported("canary-weight-total", "total weight; 100 is the default and the minimum", into(between(100, 1_000_000), func(s *Settings) *int { return &s.canary.Total })).needs("canary"),
}

var cors = []Annotation{
	supported("enable-cors", "responds to preflight requests, and adds CORS headers to other responses", into(boolean, func(s *Settings) *bool { return &s.hasCORS })),
	supported("cors-allow-origin", "allowed origins, including wildcards such as https://*.example.com; all by default", allowedOrigins).needs("enable-cors").guards(),
	supported("cors-allow-methods", "GET, PUT, POST, DELETE, PATCH and OPTIONS by default", into(each(token), func(s *Settings) *[]string { return &s.cors.Methods })).needs("enable-cors"),
	supported("cors-allow-headers", "ingress-nginx's list by default", into(each(token), func(s *Settings) *[]string { return &s.cors.Headers })).needs("enable-cors"),
	supported("cors-expose-headers", "none by default", into(each(token), func(s *Settings) *[]string { return &s.cors.Expose })).needs("enable-cors"),
	supported("cors-allow-credentials", "enabled by default; never applies to the origin *", into(boolean, func(s *Settings) *bool { return &s.cors.Credentials })).needs("enable-cors"),
	supported("cors-max-age", "seconds; 1728000 by default", into(seconds, func(s *Settings) *time.Duration { return &s.cors.MaxAge })).needs("enable-cors"),
}

var clients = []Annotation{
	supported("allowlist-source-range", "allowed IP addresses and CIDRs; other clients get a 403", into(each(ingressconfig.ParseRange), func(s *Settings) *[]netip.Prefix { return &s.access.Allow })).guards(),
	supported("whitelist-source-range", "older name of allowlist-source-range", into(each(ingressconfig.ParseRange), func(s *Settings) *[]netip.Prefix { return older(s, "allowlist-source-range", &s.access.Allow) })).guards(),
	supported("denylist-source-range", "IP addresses and CIDRs that get a 403, even with satisfy: any", into(each(ingressconfig.ParseRange), func(s *Settings) *[]netip.Prefix { return &s.access.Deny })).guards(),
	supported("satisfy", "any allows a request that passes the allow list, basic authentication or auth-url", into(is("any", "all"), func(s *Settings) *bool { return &s.access.Any })),
	supported("limit-rps", "requests per second for each client address and proxy; further requests get a 503", into(count, func(s *Settings) *int { return &s.limits.perSecond })).guards().mayBeEmpty(),
	supported("limit-rpm", "requests per minute for each client address and proxy; further requests get a 503", into(count, func(s *Settings) *int { return &s.limits.perMinute })).guards().mayBeEmpty(),
	supported("limit-burst-multiplier", "burst size as a multiple of the rate limit; 5 by default", into(between(1, 1000), func(s *Settings) *int { return &s.limits.multiplier })),
	supported("limit-connections", "concurrent requests for each client address and proxy; further requests get a 503", into(count, func(s *Settings) *int { return &s.limits.Requests })).guards().mayBeEmpty(),
	supported("limit-allowlist", "IP addresses and CIDRs that are exempt from rate limits", into(each(ingressconfig.ParseRange), func(s *Settings) *[]netip.Prefix { return &s.limits.Exempt })),
	supported("limit-whitelist", "older name of limit-allowlist", into(each(ingressconfig.ParseRange), func(s *Settings) *[]netip.Prefix { return older(s, "limit-allowlist", &s.limits.Exempt) })),
}

// older returns the field of a deprecated annotation, or a dummy if the newer annotation is set too.
func older[T any](s *Settings, newer string, field *T) *T {
	if s.has(newer) {
		return new(T)
	}
	return field
}

var passwords = []Annotation{
	supported("auth-type", "basic; digest is not supported", valid(oneOf("basic"))).guards(),
	supported("auth-secret", "Secret with bcrypt, MD5, SHA-1 or SHA-crypt password hashes; DES is not supported", authSecret).guards(),
	supported("auth-secret-type", "auth-file, or auth-map for one key per user", into(is("auth-map", "auth-file"), func(s *Settings) *bool { return &s.basic.isMap })).needs("auth-secret").guards(),
	supported("auth-realm", "realm that the browser displays", into(line, func(s *Settings) *string { return &s.basic.Realm })).needs("auth-secret"),
}

var externalAuth = []Annotation{
	supported("auth-url", "URL of the authentication server, called for each request; with https, its certificate must be publicly trusted", authURL).guards(),
	supported("auth-method", "GET by default", into(oneOf("GET", "HEAD", "POST", "PUT", "PATCH", "DELETE", "OPTIONS"), func(s *Settings) *string { return &s.external.Method })).needs("auth-url").guards(),
	supported("auth-signin", "redirects to this URL with a 302 instead of returning a 401", authSignIn).needs("auth-url"),
	supported("auth-signin-redirect-param", "query parameter for the return URL; rd by default", into(like(`[\w.-]+`, "a name"), func(s *Settings) *string { return &s.external.parameter })).needs("auth-signin"),
	supported("auth-response-headers", "headers to copy from the authentication response to the backend request", into(each(headerName), func(s *Settings) *[]string { return &s.external.Copy })).needs("auth-url").guards(),
	supported("auth-request-redirect", "X-Auth-Request-Redirect header of the authentication request", func(s *Settings, text string) error { return s.external.set("X-Auth-Request-Redirect", text) }).needs("auth-url"),
	supported("auth-proxy-set-headers", "ConfigMap of headers for the authentication request", authHeaders).needs("auth-url").guards(),
	differs("auth-always-set-cookie", "cookies from auth-url are always sent to the client", valid(boolean)),
	differs("auth-cache-key", uncached, valid(anything)),
	differs("auth-cache-duration", uncached, valid(anything)),
	differs("auth-keepalive", keptAlive, valid(count)),
	differs("auth-keepalive-requests", keptAlive, valid(count)),
	differs("auth-keepalive-timeout", keptAlive, valid(seconds)),
	differs("auth-keepalive-share-vars", keptAlive, valid(boolean)),
}

var certificates = []Annotation{
	supported("auth-tls-secret", "Secret with the CAs for client certificates in ca.crt, and optional revocation lists in ca.crl; applies to the whole host", clientCAs).guards(),
	supported("auth-tls-verify-client", "on, off, optional or optional_no_ca", verifyClient).guards(),
	supported("auth-tls-match-cn", "regular expression for the certificate's subject; other clients get a 403", into(expression, func(s *Settings) *string { return &s.client.Subject })).guards(),
	supported("auth-tls-error-page", "redirects to this URL with a 302 instead of returning a 400", into(location, func(s *Settings) **ingressconfig.Template { return &s.client.ErrorPage })).needs("auth-tls-secret"),
	supported("auth-tls-pass-certificate-to-upstream", "sends the client certificate in the ssl-client-cert header", into(boolean, func(s *Settings) *bool { return &s.client.PassOn })).needs("auth-tls-secret"),
	differs("auth-tls-verify-depth", anyDepth, valid(count)),
	differs("proxy-ssl-verify-depth", anyDepth, valid(count)),
}

const (
	uncached   = "responses are not cached: auth-url is called for each request"
	keptAlive  = "connections to auth-url are always reused"
	anyDepth   = "the chain length is limited only by the CAs' own constraints"
	unbuffered = "responses are streamed, and their headers need no buffer setting"
	ciphers    = "TLS is 1.2 or 1.3, and cipher suites are not configurable"
	firewall   = "there is no web application firewall: run one as the backend, or call one with auth-url"
	perProxy   = "proxies do not share counters: use limit-rps or limit-rpm"
	tracing    = "the proxy forwards trace headers, but creates no spans: add tracing to the application"
	fastCGI    = "the proxy has no FastCGI client: add a web server to the pod"
)

var tuning = []Annotation{
	differs("proxy-buffering", unbuffered, valid(is("on", "off"))),
	differs("proxy-buffer-size", unbuffered, valid(size)),
	differs("proxy-buffers-number", unbuffered, valid(count)),
	differs("proxy-busy-buffers-size", unbuffered, valid(size)),
	differs("proxy-max-temp-file-size", unbuffered, valid(size)),
	differs("client-body-buffer-size", "a buffered request body stays in memory up to 64 KiB, and goes to disk beyond that", valid(size)),
	differs("proxy-http-version", "the proxy always uses HTTP/1.1 instead of HTTP/1.0 for backends", valid(oneOf("1.0", "1.1"))),
	differs("connection-proxy-header", "the proxy sets the Connection header automatically, including for WebSockets", valid(anything)),
}

var unsupportedAnnotations = []Annotation{
	unsupported("configuration-snippet", "use custom-headers, the redirect and access control annotations, or an HTTPRoute").unless(snippet).guards(),
	unsupported("server-snippet", "turn each location into a path of an Ingress, and use the redirect and access control annotations").unless(serverSnippet).guards(),
	unsupported("auth-snippet", "use auth-proxy-set-headers; X-Forwarded-Host, -Method, -Proto and -Uri are always sent").unless(snippet).guards(),
	unsupported("stream-snippet", "use a TCPRoute, a UDPRoute or a Service of type LoadBalancer"),
	unsupported("enable-modsecurity", firewall).guards(),
	unsupported("enable-owasp-core-rules", firewall).guards(),
	unsupported("modsecurity-snippet", firewall).guards(),
	unsupported("modsecurity-transaction-id", firewall),
	unsupported("enable-global-auth", "there is no global-auth-url: set auth-url on each Ingress").guards(),
	unsupported("global-rate-limit", perProxy),
	unsupported("global-rate-limit-window", perProxy),
	unsupported("global-rate-limit-key", perProxy),
	unsupported("global-rate-limit-ignored-cidrs", perProxy),
	unsupported("limit-rate", "bandwidth cannot be limited: use limit-connections"),
	unsupported("limit-rate-after", "bandwidth cannot be limited: use limit-connections"),
	unsupported("proxy-next-upstream-timeout", "use proxy-next-upstream-tries"),
	unsupported("upstream-hash-by-subset", "use only upstream-hash-by, which selects a single endpoint"),
	unsupported("upstream-hash-by-subset-size", "use only upstream-hash-by, which selects a single endpoint"),
	unsupported("session-cookie-conditional-samesite-none", "all browsers get the same cookie: use only session-cookie-samesite"),
	unsupported("mirror-request-body", "mirrored requests always include the body: remove mirror-target if they must not").unless(valid(oneOf("on"))),
	unsupported("ssl-ciphers", ciphers+": use ssl-passthrough to configure them in the backend"),
	unsupported("ssl-prefer-server-ciphers", ciphers+": remove the annotation"),
	unsupported("proxy-ssl-ciphers", ciphers+": configure them in the backend"),
	unsupported("proxy-ssl-protocols", ciphers+": configure them in the backend"),
	unsupported("use-port-in-redirects", "redirects use ports 80 and 443: for another port, use an HTTPRoute with a RequestRedirect filter"),
	unsupported("http2-push-preload", "browsers have removed server push: send only the Link header"),
	unsupported("enable-access-log", "the access log covers all routes: filter it by Ingress name").unless(valid(oneOf("true"))),
	unsupported("enable-rewrite-log", "rewrites are not logged: check the backend's log"),
	unsupported("enable-opentelemetry", tracing),
	unsupported("opentelemetry-operation-name", tracing),
	unsupported("opentelemetry-trust-incoming-span", tracing),
	unsupported("enable-opentracing", tracing),
	unsupported("opentracing-trust-incoming-span", tracing),
	unsupported("fastcgi-index", fastCGI),
	unsupported("fastcgi-params-configmap", fastCGI),
}
