package serviceaccount

import (
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/musterhq/muster/internal/model/settings"
	"github.com/musterhq/muster/internal/process/badflag"
)

// Options are kube-apiserver's settings for new tokens. Whether a token authenticates at the API does not depend on
// the options that it was issued with, so servers may have different options, and need not remember earlier options.
type Options struct {
	// Issuers default to the built-in issuer. The first is the issuer of new tokens.
	Issuers []string
	// Audiences are the API's audiences, and the default for new tokens. They default to the issuers.
	Audiences []string
	// KeysURI is the jwks_uri of the discovery document. It defaults to the server's address.
	KeysURI string
	// MaxLifetime shortens a longer requested lifetime; 0 is no limit.
	MaxLifetime time.Duration
	// NoExtension makes pods' automatically mounted tokens expire when requested, and not after a year.
	NoExtension bool
}

// Validate returns an error that names the flag of an invalid option.
func (o Options) Validate() error {
	for i, issuer := range o.Issuers {
		_, err := url.Parse(issuer)
		if issuer == "" || issuer == legacyIssuer || (strings.Contains(issuer, ":") && err != nil) {
			return badflag.Errorf("service-account-issuer", "--service-account-issuer %q: use a URL such as https://id.example.com", issuer)
		}
		if slices.Contains(o.Issuers[:i], issuer) {
			return badflag.Errorf("service-account-issuer", "--service-account-issuer %q is repeated: specify each issuer once", issuer)
		}
	}
	if slices.Contains(o.Audiences, "") {
		return badflag.Errorf("api-audiences", "--api-audiences: an audience is empty: remove it")
	}
	if o.KeysURI != "" && !isHTTPS(o.KeysURI) {
		return badflag.Errorf("service-account-jwks-uri", "--service-account-jwks-uri %q: use a URL such as https://id.example.com%s", o.KeysURI, KeysPath)
	}
	if o.MaxLifetime != 0 && (o.MaxLifetime < time.Hour || o.MaxLifetime > maxSeconds*time.Second) {
		return badflag.Errorf("service-account-max-token-expiration", "--service-account-max-token-expiration: use a duration between 1 hour and 2^32 seconds")
	}
	return nil
}

// ValidateDiscoverable is Validate for a real cluster, whose issuer must also be discoverable.
func (o Options) ValidateDiscoverable() error {
	if err := o.Validate(); err != nil || o.Discoverable() {
		return err
	}
	return badflag.Errorf("service-account-issuer", "--service-account-issuer %q: use an HTTPS URL without a query or fragment, such as https://id.example.com", o.Issuers[0])
}

// Discoverable reports whether OpenID Connect Discovery allows the issuer: an HTTPS URL without a query or fragment.
func (o Options) Discoverable() bool {
	return len(o.Issuers) == 0 || (isHTTPS(o.Issuers[0]) && !strings.ContainsAny(o.Issuers[0], "?#"))
}

func isHTTPS(address string) bool {
	parsed, err := url.Parse(address)
	return err == nil && parsed.Scheme == "https" && parsed.Host != ""
}

// With returns the options that apply with the cluster's settings.
func (o Options) With(set settings.Overrides) Options {
	o.Issuers = settings.Or(set.ServiceAccountIssuers, o.Issuers)
	o.Audiences = settings.Or(set.APIAudiences, o.Audiences)
	o.KeysURI = settings.Or(set.ServiceAccountKeysURI, o.KeysURI)
	return o
}

func (o Options) withDefaults(builtIn string) Options {
	if len(o.Issuers) == 0 {
		o.Issuers = []string{builtIn}
	}
	if len(o.Audiences) == 0 {
		o.Audiences = o.Issuers
	}
	return o
}

// resolved are the options for one version of the settings.
type resolved struct {
	Options
	// until identifies the version, and is closed when the next one applies.
	until <-chan struct{}
}

// options returns the last valid options. It reads the settings itself, so that no token gets a former issuer after a change.
func (t *Tokens) options() Options {
	last := t.resolved.Load()
	until := t.config.Settings.Changed()
	if until == last.until {
		return last.Options
	}
	next := t.config.With(t.config.Settings.Get()).withDefaults(t.config.BuiltIn)
	err := next.Validate()
	for _, key := range []string{"service-account-issuer", "api-audiences", "service-account-jwks-uri"} {
		if badflag.Is(err, key) {
			t.config.Settings.Fail(key, err)
		} else {
			t.config.Settings.Fail(key, nil)
		}
	}
	if err != nil {
		next = last.Options
	}
	t.resolved.Store(&resolved{next, until})
	return next
}

// Audiences returns the API's audiences.
func (t *Tokens) Audiences() []string { return t.options().Audiences }

func (t *Tokens) isAPIAudience(audience string) bool {
	return audience == t.config.BuiltIn || slices.Contains(t.Audiences(), audience)
}
