// Package dns01 creates, checks and removes the TXT records of ACME DNS-01 challenges (RFC 8555, section 8.4).
package dns01

import (
	"encoding/base64"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/miekg/dns"
	"k8s.io/apimachinery/pkg/util/validation"
)

const (
	defaultPropagationTimeout = 5 * time.Minute
	// maxWait limits each of the configurable waits, because an order occupies a worker.
	maxWait = 20 * time.Minute
	// maxResolvers limits the time that one query can take.
	maxResolvers = 4
	dnsPort      = "53"
)

// Config is the DNS-01 configuration of an issuer. Names are lowercase, without a trailing dot.
type Config struct {
	// Provider is the name of the DNS provider.
	Provider string
	// Zones are the domains whose hosts the issuer serves.
	Zones []string
	// WildcardNamespaces may get certificates for wildcards, and for the hosts of other namespaces.
	WildcardNamespaces []string

	challengeZones []string // the DNS zones that hold the TXT records
	resolvers      []string // HOST:PORT; empty uses /etc/resolv.conf
	timeout, delay time.Duration
	nameServerPort string

	server, tsigName, tsigAlgorithm string
	apiKey, secret                  string
}

// settings parse the DNS-01 keys of an issuer's Secret. Users see the errors, so errors must not contain values.
var settings = map[string]func(*Config, string) error{
	"dns-provider": func(c *Config, v string) error {
		c.Provider = v
		if providers[v].open == nil {
			return errors.New("must be one of " + strings.Join(slices.Sorted(maps.Keys(providers)), ", "))
		}
		return nil
	},
	"zones":               func(c *Config, v string) (err error) { c.Zones, err = parseZones(v); return err },
	"challenge-zones":     func(c *Config, v string) (err error) { c.challengeZones, err = parseZones(v); return err },
	"wildcard-namespaces": func(c *Config, v string) error { c.WildcardNamespaces = split(v); return nil },
	"dns-resolvers": func(c *Config, v string) error {
		for _, field := range split(v) {
			address, err := parseAddress(field)
			if err != nil {
				return err
			}
			c.resolvers = append(c.resolvers, address)
		}
		if len(c.resolvers) > maxResolvers {
			return fmt.Errorf("must list at most %d resolvers", maxResolvers)
		}
		return nil
	},
	"dns-propagation-timeout": func(c *Config, v string) (err error) { c.timeout, err = parseWait(v); return err },
	"dns-propagation-delay":   func(c *Config, v string) (err error) { c.delay, err = parseWait(v); return err },
	"dns-server":              func(c *Config, v string) (err error) { c.server, err = parseAddress(v); return err },
	"tsig-key-name": func(c *Config, v string) error {
		c.tsigName = dns.CanonicalName(v)
		if _, ok := dns.IsDomainName(v); !ok {
			return errors.New("must be the name of the key on the DNS server")
		}
		return nil
	},
	"tsig-algorithm": func(c *Config, v string) error {
		c.tsigAlgorithm = dns.CanonicalName(v)
		if !slices.Contains([]string{dns.HmacSHA1, dns.HmacSHA224, dns.HmacSHA256, dns.HmacSHA384, dns.HmacSHA512}, c.tsigAlgorithm) {
			return errors.New("must be hmac-sha256, hmac-sha384, hmac-sha512, hmac-sha224 or hmac-sha1")
		}
		return nil
	},
	"tsig-secret": func(c *Config, v string) error {
		c.secret = v
		if key, err := base64.StdEncoding.DecodeString(v); err != nil || len(key) == 0 {
			return errors.New("must be the base64-encoded secret of the key, without quotes")
		}
		return nil
	},
	"api-token":      func(c *Config, v string) error { c.secret = v; return checkToken(v) },
	"api-key":        func(c *Config, v string) error { c.apiKey = v; return checkToken(v) },
	"api-secret-key": func(c *Config, v string) error { c.secret = v; return checkToken(v) },
}

// commonKeys apply to every provider.
var commonKeys = []string{"dns-provider", "zones", "challenge-zones", "wildcard-namespaces", "dns-resolvers", "dns-propagation-timeout", "dns-propagation-delay"}

// Keys returns the keys of an issuer's Secret that Parse reads, sorted.
func Keys() []string { return slices.Sorted(maps.Keys(settings)) }

// Parse reads the DNS-01 keys of an issuer's Secret, and ignores the others. It returns nil if there are none.
func Parse(data map[string][]byte) (*Config, error) {
	c := &Config{timeout: defaultPropagationTimeout, tsigAlgorithm: dns.HmacSHA256, nameServerPort: dnsPort}
	present := slices.DeleteFunc(Keys(), func(key string) bool { _, ok := data[key]; return !ok })
	if len(present) == 0 {
		return nil, nil
	}
	for _, key := range present {
		if err := settings[key](c, strings.TrimSpace(string(data[key]))); err != nil {
			return nil, fmt.Errorf("%s %w", key, err)
		}
	}
	if c.Provider == "" {
		return nil, fmt.Errorf("%s applies only to DNS-01: set dns-provider, or remove the key", present[0])
	}
	p := providers[c.Provider]
	for _, key := range present {
		if !slices.Contains(slices.Concat(commonKeys, p.required, p.optional), key) {
			return nil, fmt.Errorf("%s does not apply to dns-provider %s: remove the key", key, c.Provider)
		}
	}
	for _, key := range append([]string{"zones"}, p.required...) {
		if !slices.Contains(present, key) {
			return nil, fmt.Errorf("dns-provider %s requires the key %s", c.Provider, key)
		}
	}
	if c.challengeZones == nil {
		c.challengeZones = c.Zones
	}
	return c, nil
}

// Serves reports whether a host, which may be a wildcard, is in one of the zones.
func (c *Config) Serves(host string) bool { return zoneOf(host, c.Zones) != "" }

// MaxWait returns how long Await can take.
func (c *Config) MaxWait() time.Duration { return c.timeout + c.delay }

// zoneOf returns the longest of the zones that contains a name, or "".
func zoneOf(name string, zones []string) (longest string) {
	for _, zone := range zones {
		if dns.IsSubDomain(zone+".", name+".") && len(zone) > len(longest) {
			longest = zone
		}
	}
	return longest
}

func split(list string) []string { return strings.Fields(strings.ReplaceAll(list, ",", " ")) }

func normalize(name string) string { return strings.ToLower(strings.TrimSuffix(name, ".")) }

func parseZones(list string) ([]string, error) {
	zones := split(list)
	valid := len(zones) > 0
	for i := range zones {
		zones[i] = normalize(zones[i])
		// A zone that is delegated for challenges has an underscore in its name.
		valid = valid && len(validation.IsDNS1123Subdomain(strings.ReplaceAll(zones[i], "_", "x"))) == 0
	}
	if !valid {
		return nil, errors.New("must list domains without wildcards, such as example.com")
	}
	return zones, nil
}

func parseAddress(text string) (string, error) {
	host, port, err := net.SplitHostPort(text)
	if err != nil {
		host, port = strings.Trim(text, "[]"), dnsPort
	}
	_, notIP := netip.ParseAddr(host)
	if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 || (notIP != nil && len(validation.IsDNS1123Subdomain(normalize(host))) > 0) {
		return "", errors.New("must have the form HOST or HOST:PORT")
	}
	return net.JoinHostPort(host, port), nil
}

func parseWait(text string) (time.Duration, error) {
	d, err := time.ParseDuration(text)
	if err != nil || d < 0 || d > maxWait {
		return 0, fmt.Errorf("must be a duration from 0s to %.0fm, such as 90s", maxWait.Minutes())
	}
	return d, nil
}

// checkToken rejects characters that an error message would escape, because redaction would then miss the token.
func checkToken(token string) error {
	if token == "" || strings.ContainsFunc(token, func(r rune) bool { return r <= ' ' || r >= unicode.MaxASCII || strings.ContainsRune(`"'\`, r) }) {
		return errors.New("must be the credential from the DNS provider, without quotes or spaces")
	}
	return nil
}
