package ingressconfig

import (
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"math/big"
	"net/netip"
	"regexp"
	"sync"
	"time"
)

// Access restricts the clients of a route. The checks run in the order of the fields.
type Access struct {
	// Deny lists the clients that get a 403, whatever credentials they have.
	Deny        []netip.Prefix     `json:"deny,omitempty"`
	Limits      *Limits            `json:"limits,omitempty"`
	Certificate *ClientCertificate `json:"certificate,omitempty"`
	// Allow, if not empty, lists the only clients that are allowed.
	Allow    []netip.Prefix `json:"allow,omitempty"`
	Basic    *BasicAuth     `json:"basic,omitempty"`
	External *ExternalAuth  `json:"external,omitempty"`
	// Any accepts a request that passes one of Allow, Basic and External, instead of requiring all that are set.
	Any bool `json:"any,omitempty"`
}

// ParseRange parses a CIDR or a single IP address.
func ParseRange(text string) (netip.Prefix, error) {
	if address, err := netip.ParseAddr(text); err == nil && address.Zone() == "" {
		return netip.PrefixFrom(address.Unmap(), address.Unmap().BitLen()), nil
	}
	prefix, err := netip.ParsePrefix(text)
	if err != nil || prefix.Addr().Is4In6() {
		return netip.Prefix{}, fmt.Errorf("%q is not an IP address or a CIDR such as 10.0.0.0/8", text)
	}
	return prefix.Masked(), nil
}

// Limits are rate limits per client address. Each proxy counts separately, over all routes of a Source.
type Limits struct {
	// Status is the response to a request over a limit; 0 is 503.
	Status int `json:"status,omitempty"`
	// Requests is the maximum number of concurrent requests; 0 is unlimited.
	Requests int    `json:"requests,omitempty"`
	Rates    []Rate `json:"rates,omitempty"`
	// Exempt clients are not counted.
	Exempt []netip.Prefix `json:"exempt,omitempty"`
}

// Rate allows Requests per Per on average, in bursts of up to Burst.
type Rate struct {
	Requests int           `json:"requests"`
	Per      time.Duration `json:"per"`
	Burst    int           `json:"burst"`
	// IPv6Prefix, unless it is 0, is the length of the prefix whose addresses count as one client.
	IPv6Prefix int `json:"ipv6Prefix,omitempty"`
}

// ClientCertificate configures mutual TLS. It is checked on every request, because a client may reuse a
// connection for another host. The virtual host must request certificates with ServerTLS.ClientCAs.
type ClientCertificate struct {
	// CAs are the trusted CA certificates, in PEM.
	CAs string `json:"cas"`
	// Revoked lists the certificates that are treated as untrusted, in the format of RevokedName.
	Revoked []string `json:"revoked,omitempty"`
	// Optional allows clients without a certificate. Unverified also allows untrusted certificates.
	Optional   bool `json:"optional,omitempty"`
	Unverified bool `json:"unverified,omitempty"`
	// Subject is an unanchored regular expression that the subject (RFC 2253) must match.
	Subject string `json:"subject,omitempty"`
	// ErrorPage is where rejected clients are redirected, instead of getting a 400.
	ErrorPage *Template `json:"errorPage,omitempty"`
	// PassOn sends the whole certificate to the backend, in addition to its subject and issuer.
	PassOn bool `json:"passOn,omitempty"`
}

// RevokedName returns a unique identifier of a certificate.
func RevokedName(issuer pkix.Name, serial *big.Int) string {
	return serial.Text(16) + " " + issuer.String()
}

// BasicAuth configures HTTP basic authentication (RFC 7617). The backend does not get the credentials.
type BasicAuth struct {
	Realm string `json:"realm,omitempty"`
	// Users maps user names to password hashes that CheckHash accepts.
	Users map[string]string `json:"users"`
}

// ExternalAuth sends the headers of each request to an authentication server. A 2xx response allows the
// request, 401 and 403 are returned to the client, and anything else becomes a 500.
type ExternalAuth struct {
	URL    Template `json:"url"`
	Method string   `json:"method,omitempty"`
	// Headers are set on the authentication request.
	Headers map[string]Template `json:"headers,omitempty"`
	// Copy names the response headers that are forwarded to the backend. A client cannot set them.
	Copy []string `json:"copy,omitempty"`
	// SignIn is where clients are redirected instead of getting a 401.
	SignIn *Template `json:"signIn,omitempty"`
	// Redirects returns the server's redirects to the client.
	Redirects bool `json:"redirects,omitempty"`
	// Reach limits what the URL's host may resolve to. It is stored as a hint.
	Reach *Reach `json:"-"`
}

// hashes matches the htpasswd formats that take at most a second to verify: bcrypt up to cost 13, SHA-crypt
// below a million rounds, MD5-crypt, SHA-1 with and without salt, and plain text.
var hashes = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^(\$2[abxy]\$(0[4-9]|1[0-3])\$[./A-Za-z0-9]{53}` +
		`|\$[56]\$(rounds=[1-9][0-9]{3,5}\$)?[./A-Za-z0-9]{1,16}\$[./A-Za-z0-9]{43,86}` +
		`|\$(apr1|1)\$[^$]{0,8}\$[./A-Za-z0-9]{22}` +
		`|\{SHA\}[+/A-Za-z0-9]{27}=|\{SSHA\}([+/A-Za-z0-9]{4}){6,}([+/A-Za-z0-9]{4}|[+/A-Za-z0-9]{3}=|[+/A-Za-z0-9]{2}==)|\{PLAIN\}.+)$`)
})

// CheckHash returns an error if the proxies do not support a password hash. The error does not quote it.
func CheckHash(hash string) error {
	if !hashes().MatchString(hash) {
		return errors.New("the password hash has an unknown format or is too slow to verify: create it with htpasswd -B and a cost of at most 13")
	}
	return nil
}
