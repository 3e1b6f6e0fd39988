// Package corefile parses custom CoreDNS configuration from the ConfigMap coredns-custom, as K3s and several
// clouds define it. Keys that end in .server hold server blocks, and keys that end in .override hold
// directives for the default block. Anything that would have no effect is an error.
package corefile

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"
)

// Namespace and Name identify the ConfigMap.
const (
	Namespace = "kube-system"
	Name      = "coredns-custom"
)

const (
	// maxBytes bounds the input, and so everything derived from it.
	maxBytes = 64 << 10
	// maxInstructions bounds a regular expression, which every node matches against queries.
	maxInstructions = 4000
	// maxZones bounds the number of zones, each of which can have its own forwarders.
	maxZones = 256
	// defaultTTL is the TTL of hosts entries.
	defaultTTL = 30 * time.Second
)

// Config is a parsed configuration. The zero Config is empty.
type Config struct {
	// Zones holds the zones by name. The zone "." covers all names that are in no other zone.
	Zones map[string]*Zone
}

// Zone configures the names under one domain. Names are in lower case and end in a dot. A query is resolved
// in this order: Rewrites, Templates, Hosts, cluster names, Forwards.
type Zone struct {
	Name      string
	Rewrites  []Rewrite
	Templates []Template
	// Hosts may include wildcards that start with "*.", which match the unlisted names of a domain.
	Hosts map[string][]netip.Addr
	// HostsOnly is true if hosts does not fall through, so that other names in the zone do not exist.
	HostsOnly bool
	HostsTTL  time.Duration
	Forwards  []*Forward
	// CacheMax caps the TTL of forwarded answers; 0 means no limit.
	CacheMax time.Duration
	// Log enables query logging.
	Log bool
}

// Error is a configuration error with its location.
type Error struct {
	Key    string
	Line   int // 0 if the error concerns the whole key
	Reason string
}

// Error implements error.
func (e *Error) Error() string {
	if e.Line == 0 {
		return fmt.Sprintf("%s: %s", e.Key, e.Reason)
	}
	return fmt.Sprintf("%s, line %d: %s", e.Key, e.Line, e.Reason)
}

// Read parses the data of the ConfigMap. Every error is an *Error.
func Read(data map[string]string) (Config, error) {
	c, size := Config{Zones: map[string]*Zone{}}, 0
	for _, key := range slices.Sorted(maps.Keys(data)) {
		size += len(data[key])
		if size > maxBytes {
			return Config{}, &Error{Key: key, Reason: fmt.Sprintf("the total size of all keys must not exceed %d bytes", maxBytes)}
		}
		if err := c.readKey(key, data[key]); err != nil {
			err.Key = key
			return Config{}, err
		}
	}
	return c, nil
}

func (c Config) readKey(key, text string) *Error {
	directives, err := parse(text)
	if err != nil {
		return err
	}
	switch {
	case strings.HasSuffix(key, ".override"):
		return c.readZone([]string{"."}, directives)
	case !strings.HasSuffix(key, ".server"):
		return &Error{Reason: "a key name must end in .server or .override"}
	}
	for _, server := range directives {
		var names []string
		for _, word := range server.words {
			name, err := zoneName(word)
			if err != nil {
				return &Error{Line: server.line, Reason: err.Error()}
			}
			names = append(names, name)
		}
		if !server.isBlock {
			return &Error{Line: server.line, Reason: `a server block must start with its zones followed by "{", such as: example.com:53 {`}
		}
		if err := c.readZone(names, server.block); err != nil {
			return err
		}
	}
	return nil
}

// zoneName parses a zone such as example.com:53.
func zoneName(word string) (string, error) {
	word = strings.TrimSuffix(strings.TrimPrefix(word, "dns://"), ",")
	name, port, found := strings.Cut(word, ":")
	if found && port != "53" {
		return "", fmt.Errorf("%s: only port 53 is supported", word)
	}
	if name == "" || name == "." {
		return "", fmt.Errorf("%s: put directives for all names in a key that ends in .override, without the enclosing server block", word)
	}
	return canonical(name)
}

// zone returns a zone, and creates it on first use.
func (c Config) zone(name string) *Zone {
	if c.Zones[name] == nil {
		c.Zones[name] = &Zone{Name: name, HostsTTL: defaultTTL}
	}
	return c.Zones[name]
}

// Of returns the most specific zone that contains a name, or the zone ".". It may return nil.
func (c Config) Of(name string) *Zone {
	for rest := name; rest != ""; _, rest, _ = strings.Cut(rest, ".") {
		if z := c.Zones[rest]; z != nil {
			return z
		}
	}
	return c.Zones["."]
}

// canonical validates a name, and returns it in lower case with a trailing dot.
func canonical(name string) (string, error) {
	name = strings.ToLower(strings.TrimSuffix(name, "."))
	if len(name) > 253 {
		return "", fmt.Errorf("%s: the name is longer than 253 characters", name)
	}
	if strings.ContainsFunc(name, func(r rune) bool { return r <= ' ' || r > '~' }) {
		return "", fmt.Errorf("%q: use the ASCII (Punycode) form of the name, xn--…", name)
	}
	for label := range strings.SplitSeq(name, ".") {
		if label == "" || len(label) > 63 || strings.ContainsAny(label, `"'\/{}*:`) {
			return "", fmt.Errorf("%q is not a valid host or domain name", name)
		}
	}
	return name + ".", nil
}
