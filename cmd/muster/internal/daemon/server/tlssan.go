package server

import (
	"crypto/x509"
	"net/netip"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/musterhq/muster/internal/process/badflag"
)

// tlsNames validates and normalizes the values of --tls-san.
func tlsNames(given []string) ([]string, error) {
	var out []string
	for _, name := range given {
		if address, err := netip.ParseAddr(name); err == nil && address.Zone() == "" {
			out = append(out, address.String())
			continue
		}
		host := strings.ToLower(strings.TrimSuffix(name, "."))
		valid := validation.IsDNS1123Subdomain
		if strings.HasPrefix(host, "*") {
			valid = validation.IsWildcardDNS1123Subdomain
		}
		// A name whose last label is numeric is a mistyped address.
		if last := host[strings.LastIndex(host, ".")+1:]; len(valid(host)) > 0 || strings.Trim(last, "0123456789") == "" {
			return nil, badflag.Errorf("tls-san", "--tls-san %q: specify IP addresses or DNS names without a port, such as api.example.com or *.example.com", name)
		}
		out = append(out, host)
	}
	return out, nil
}

// missingNames returns the names that a certificate is not valid for.
func missingNames(certificate *x509.Certificate, names ...string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return certificate.VerifyHostname(name) == nil })
}
