package traefik

import (
	"strconv"
	"strings"

	"github.com/musterhq/muster/internal/model/publicname"
)

// describeResolver returns all that matters about a certificate resolver's ACME options.
func describeResolver(acme settings) Options {
	server := acme.get("caserver")
	hasOtherCA := server != "" && !strings.Contains(server, "letsencrypt.org")
	return Options{
		"staging":  strconv.FormatBool(strings.Contains(server, "staging")),
		"replaced": strconv.FormatBool(hasOtherCA || acme.enables("dnschallenge")),
	}
}

// issuer returns the ACME issuer that replaces a certificate resolver, or "" if there is no resolver.
func (b *builder) issuer(resolver string) string {
	if resolver == "" {
		return ""
	}
	resolver = strings.ToLower(resolver)
	at := b.At
	var options Options
	if len(b.proxies) == 0 {
		shared, _ := b.shared(resolverKey(resolver)) // The choice of a CA protects no route.
		options = shared.Options
	}
	for _, p := range b.proxies {
		if acme := p.static.section(resolverKey(resolver) + ".acme"); len(acme) > 0 {
			options = describeResolver(acme)
			at = p.At
		}
	}
	if isTrue(options["replaced"]) && !b.HasIssuer {
		b.Warn(at, "the resolver %s is replaced with Let's Encrypt's HTTP challenge; "+
			"for another CA or the DNS challenge, configure an issuer and name it in x-muster.issuer", resolver)
	}
	// Without Traefik's configuration, only the name hints at the CA.
	if isTrue(options["staging"]) || (options == nil && strings.Contains(resolver, "staging")) {
		return publicname.LetsEncryptStaging
	}
	return publicname.LetsEncrypt
}
