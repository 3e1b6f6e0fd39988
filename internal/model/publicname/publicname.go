// Package publicname decides which hostnames a public CA can certify. An order for any other name fails, and reveals the
// name to the CA.
package publicname

import (
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"golang.org/x/net/publicsuffix"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/composemeta"
	"github.com/musterhq/muster/internal/model/ingressconfig"
)

// The issuers that need no configuration. Both are public.
const (
	LetsEncrypt        = "letsencrypt"
	LetsEncryptStaging = "letsencrypt-staging"
)

// IsPrivate reports whether a hostname, which may be a wildcard, is outside public DNS.
func IsPrivate(host string) bool {
	host = strings.ToLower(strings.TrimSuffix(strings.TrimPrefix(host, "*."), "."))
	if _, err := netip.ParseAddr(host); err == nil || !strings.Contains(host, ".") {
		return true
	}
	suffix, isICANN := publicsuffix.PublicSuffix(host)
	isListed := isICANN || strings.Contains(suffix, ".") // The list also has suffixes such as duckdns.org.
	return !isListed || strings.HasSuffix(host, ".arpa") || strings.HasSuffix(host, ".onion")
}

// IsPublicIssuer reports whether an issuer's name is that of a built-in issuer.
func IsPublicIssuer(name string) bool { return name == LetsEncrypt || name == LetsEncryptStaging }

// IsPublicDirectory reports whether the URL of an ACME directory belongs to a known public CA.
func IsPublicDirectory(directory string) bool {
	parsed, err := url.Parse(directory)
	if err != nil {
		return false
	}
	host := "." + strings.ToLower(strings.TrimSuffix(parsed.Hostname(), "."))
	domains := []string{".letsencrypt.org", ".zerossl.com", ".pki.goog", ".ssl.com", ".actalis.com", ".buypass.com", ".buypass.no"}
	return slices.ContainsFunc(domains, func(domain string) bool { return strings.HasSuffix(host, domain) })
}

// ExpectsDefault reports whether an Ingress would have had a public certificate for a host, if the name were not private.
// It is then no fault that the host's Secret is missing, and that the default certificate is served.
func ExpectsDefault(ingress metav1.Object, host string) bool {
	issuer := ingress.GetAnnotations()[ingressconfig.CertificateKey]
	isOmitted := issuer == "" && composemeta.Managed(ingress)
	return host != "" && (isOmitted || IsPublicIssuer(issuer)) && IsPrivate(host)
}

// Notice tells the user which certificate a private hostname has.
func Notice(host, secret string) string {
	return host + " is a private name, which no public CA certifies, so it has the ingress's default certificate; " +
		"for another certificate, create the TLS Secret " + secret + ", or use an issuer with a private CA"
}
