package routecheck

import (
	"crypto/x509"
	"fmt"
	"slices"
	"strings"
	"time"
)

// maxNames limits the names of a certificate in a text.
const maxNames = 5

// CertificateFault returns why clients of the hosts reject a certificate whichever CAs they trust, or "". The text is a
// predicate, such as "expired on 2030-01-02".
func CertificateFault(leaf *x509.Certificate, hosts []string, now time.Time) string {
	switch others := slices.DeleteFunc(slices.Clone(hosts), func(host string) bool { return isFor(leaf, host) }); {
	case len(others) > 0:
		return fmt.Sprintf("is for %q, not for %s", leaf.DNSNames[:min(len(leaf.DNSNames), maxNames)], strings.Join(others, ", "))
	case now.After(leaf.NotAfter):
		return "expired on " + leaf.NotAfter.UTC().Format(time.DateOnly)
	case now.Before(leaf.NotBefore):
		return "is not valid before " + leaf.NotBefore.UTC().Format(time.RFC3339)
	}
	return ""
}

// isFor reports whether a certificate is valid for a host, or for some name under a wildcard.
func isFor(leaf *x509.Certificate, host string) bool {
	suffix, wildcard := strings.CutPrefix(host, "*")
	return leaf.VerifyHostname(host) == nil || wildcard && slices.ContainsFunc(leaf.DNSNames, func(name string) bool {
		return strings.HasSuffix(strings.ToLower(name), suffix)
	})
}
