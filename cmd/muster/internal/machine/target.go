package machine

import (
	"fmt"
	"maps"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"unicode"
)

// Role says what a machine runs, as in install.sh.
type Role string

// The roles.
const (
	Both   Role = "both"
	Server Role = "server"
	Node   Role = "node"
)

// service returns the name of the role's systemd service.
func (r Role) service() string {
	return map[Role]string{Both: "muster", Server: "muster-server", Node: "muster-agent"}[r]
}

const (
	externalIPKey = "external-ip"
)

// Target is what the user has chosen for one machine. Only Destination is required.
type Target struct {
	Destination string
	Role        Role
	Name        string
	Address     netip.Addr
	// Settings are keys of the configuration file.
	Settings map[string]string
}

// ParseTarget reads DESTINATION[,KEY=VALUE]..., whose pairs override the KEY=VALUE pairs in defaults.
func ParseTarget(text string, defaults []string) (Target, error) {
	// Any other comma belongs to a value, as in tls-san=[a,b].
	separator := regexp.MustCompile(`,([a-z][a-z0-9-]*=)`)
	parts := strings.Split(separator.ReplaceAllString(text, "\x00$1"), "\x00")
	t := Target{Destination: parts[0], Settings: map[string]string{}}
	if t.Destination == "" || t.Destination[0] == '-' || strings.ContainsAny(t.Destination, ",= \t\r\n") {
		return t, fmt.Errorf("%q is not an SSH destination: write USER@HOST, and separate machines with spaces", t.Destination)
	}
	if !strings.HasPrefix(t.Destination, "ssh://") && strings.Count(t.Destination, ":") == 1 {
		return t, fmt.Errorf("%s: to give a port, write ssh://%[1]s", t.Destination)
	}
	for _, pair := range slices.Concat(defaults, parts[1:]) {
		if err := t.set(pair); err != nil {
			return t, fmt.Errorf("%s: %w", t.Destination, err)
		}
	}
	return t, nil
}

func (t *Target) set(pair string) (err error) {
	key, value, _ := strings.Cut(pair, "=")
	if value == "" || strings.ContainsFunc(pair, unicode.IsControl) {
		return fmt.Errorf("%q: write KEY=VALUE on one line", key)
	}
	switch key {
	case "join", "join-file":
		return fmt.Errorf("omit %s, because the command creates its own join tokens", key)
	case "role":
		t.Role = Role(value)
		if t.Role != Both && t.Role != Server && t.Role != Node {
			return fmt.Errorf("role %q: choose both, server or node", value)
		}
	case "name":
		t.Name = value
	case "address":
		t.Address, err = netip.ParseAddr(value)
	case "advertise-address", "node-ip":
		first, _, _ := strings.Cut(value, ",")
		t.Address, err = netip.ParseAddr(first)
		t.Settings[key] = value
	case externalIPKey:
		_, err = netip.ParseAddr(value)
		t.Settings[key] = value
	default:
		t.Settings[key] = value
	}
	if err != nil {
		return fmt.Errorf("%s: %q is not an IP address", key, value)
	}
	return nil
}

// pairs returns the settings as KEY=VALUE, sorted by key.
func (t Target) pairs() (out []string) {
	for _, key := range slices.Sorted(maps.Keys(t.Settings)) {
		out = append(out, key+"="+t.Settings[key])
	}
	return out
}
