package ingressconfig

// The annotations with which Ingresses, Gateways and ListenerSets request certificates.
const (
	CertificateKey = "muster.io/certificate"
	RetryKey       = "muster.io/certificate-retry"
)

// ShareHostsKey on an Ingress lists the namespaces that may add paths to its hostnames, or is "*".
const ShareHostsKey = "muster.io/share-hosts-with"

// ShareBackendsKey on a Service or a Namespace lists the namespaces whose routes may use its backends, or is "*".
const ShareBackendsKey = "muster.io/share-backends-with"

// CompressionKey on an Ingress is "true" or "false", and overrides the proxies' default.
const CompressionKey = "muster.io/compression"

// The annotations with which an Ingress changes requests and responses.
const (
	// RequestHeadersKey names a Secret whose keys are request headers. An empty value removes a header.
	RequestHeadersKey = "muster.io/request-headers-secret"
	// ResponseHeadersKey has a JSON object of response headers. An empty value removes a header.
	ResponseHeadersKey = "muster.io/response-headers"
	// RegexRedirectsKey has a JSON list of RegexRedirect.
	RegexRedirectsKey = "muster.io/regex-redirects"
)

// FilterKeys returns the annotations with which an Ingress changes requests and responses.
func FilterKeys() []string {
	return []string{RequestHeadersKey, ResponseHeadersKey, RegexRedirectsKey}
}

// The annotations with which an Ingress restricts its clients as Traefik does.
const (
	// RateLimitsKey has a JSON list of RateLimit.
	RateLimitsKey = "muster.io/rate-limits"
	// AuthRedirectsKey is "true" if clients get the redirects of the authentication server.
	AuthRedirectsKey = "muster.io/auth-redirects"
)

// AccessKeys returns the annotations with which an Ingress restricts its clients as Traefik does.
func AccessKeys() []string { return []string{RateLimitsKey, AuthRedirectsKey} }
