package ingressconfig

import "time"

// Backend is a port of a Service, or a host outside the cluster.
type Backend struct {
	Weight int `json:"weight"`
	// Yields gives this backend's share to the route's first backend while it has no endpoints. Canaries use it.
	Yields bool `json:"yields,omitempty"`
	// Namespace, Service and PortName select EndpointSlices. Without a ready endpoint, requests get a 503.
	Namespace string `json:"namespace,omitempty"`
	Service   string `json:"service,omitempty"`
	PortName  string `json:"portName,omitempty"`
	// Address is a host:port to use instead of a Service.
	Address string `json:"address,omitempty"`
	// Reach limits what Address may resolve to. It is stored as a hint.
	Reach *Reach `json:"-"`
	// Status, if not 0, is returned for the backend's share of requests. Streams are closed.
	Status int `json:"status,omitempty"`
	// Problem explains Status in the access log.
	Problem string `json:"problem,omitempty"`
	// HTTP2 selects HTTP/2 with prior knowledge, as for gRPC. The default is HTTP/1.1.
	HTTP2 bool       `json:"http2,omitempty"`
	TLS   *ClientTLS `json:"tls,omitempty"`
	// Filters are applied after the route's filters.
	Filters Filters `json:"filters,omitzero"`
	// Check is an active health check of each endpoint, in addition to passive failure detection.
	Check *Check `json:"check,omitempty"`
}

// ClientTLS configures TLS from the proxy to a backend.
type ClientTLS struct {
	ServerName string `json:"serverName,omitempty"`
	// CAs are the trusted CA certificates, in PEM. If it is empty, the system roots are used.
	CAs string `json:"cas,omitempty"`
	// DNSNames and URIs are verified instead of ServerName. The certificate must contain one of them.
	DNSNames []string `json:"dnsNames,omitempty"`
	URIs     []string `json:"uris,omitempty"`
	// Unverified accepts any certificate, which is ingress-nginx's default.
	Unverified  bool         `json:"unverified,omitempty"`
	Certificate *Certificate `json:"certificate,omitempty"`
}

// Balance selects the load balancing method. The zero value is round robin.
type Balance struct {
	// Hash sends requests with the same expansion to the same endpoint, on all proxies.
	Hash *Template `json:"hash,omitempty"`
	// Sticky enables session affinity: a client stays with its backend and endpoint while they exist.
	Sticky *Cookie `json:"sticky,omitempty"`
}

// Cookie describes a cookie that the proxy sets.
type Cookie struct {
	Name     string        `json:"name"`
	Path     string        `json:"path,omitempty"`
	Domain   string        `json:"domain,omitempty"`
	SameSite string        `json:"sameSite,omitempty"`
	Secure   bool          `json:"secure,omitempty"`
	MaxAge   time.Duration `json:"maxAge,omitempty"`
}
