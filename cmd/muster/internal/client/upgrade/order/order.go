// Package order defines the upgrade order, a signed instruction from an administrator to run a version.
// Orders are stored in ordinary objects that other users may write, so machines trust only the signature.
package order

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"
)

// Life is how long an order is valid. It limits replay.
const Life = 48 * time.Hour

// Order specifies which machines change to which version.
type Order struct {
	// Serial increases with each order. A machine ignores orders older than the newest that it has seen.
	Serial  int64     `json:"serial"`
	Expires time.Time `json:"expires"`
	Version string    `json:"version"`
	// Back rolls the machines that run Version back to their previous versions.
	Back bool `json:"back,omitempty"`
	// Aborted cancels the previous order.
	Aborted bool `json:"aborted,omitempty"`
	// Binaries are in the built-in registry, by architecture. Without one, a machine must already have the version.
	Binaries map[string]Binary `json:"binaries,omitempty"`
	Servers  []string          `json:"servers,omitempty"`
	// Nodes are the machines that have no server.
	Nodes []string `json:"nodes,omitempty"`
	// Only and Skip record the selection, so that it can be repeated.
	Only []string `json:"only,omitempty"`
	Skip []string `json:"skip,omitempty"`
	// Timeout is how long a machine has to become healthy.
	Timeout time.Duration `json:"timeout"`
	// Level is the cluster's feature level when the upgrade began.
	Level uint32 `json:"level"`
}

// Binary identifies a binary by its content.
type Binary struct {
	SHA256 string `json:"sha256"`
	Size   int64  `json:"size"`
}

// Turn is one machine's step in an order.
type Turn struct {
	Name   string
	Server bool
}

// Turns returns the machines in sequence. A node must not be newer than the servers, so nodes come last in an
// upgrade and first in a rollback.
func (o Order) Turns() []Turn {
	var servers, nodes []Turn
	for _, name := range o.Servers {
		servers = append(servers, Turn{name, true})
	}
	for _, name := range o.Nodes {
		nodes = append(nodes, Turn{name, false})
	}
	if o.Back {
		return slices.Concat(nodes, servers)
	}
	return slices.Concat(servers, nodes)
}

// Current returns an error if the order has expired or is older than the serial seen.
func (o Order) Current(seen int64, now time.Time) error {
	if o.Serial < seen {
		return errors.New("the upgrade order is older than one that this machine has already seen")
	}
	if now.After(o.Expires) {
		return fmt.Errorf("the upgrade order expired at %s: `muster upgrade resume` signs it again", o.Expires.UTC().Format(time.RFC3339))
	}
	return nil
}

var (
	versionName = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`^([0-9]|[0-9a-f]{7})[0-9A-Za-z.+~-]{0,99}$`) // a number or a commit
	})
	separators = regexp.MustCompile(`[.+~-]`)
	leadingV   = regexp.MustCompile(`^v([0-9])`)
)

// ParseVersion returns a version's directory name: v1.2.0 becomes 1.2.0.
func ParseVersion(text string) (string, error) {
	name := leadingV.ReplaceAllString(text, "$1")
	if !versionName().MatchString(name) {
		return "", fmt.Errorf("invalid version %q: use a version such as 1.2.0, as `muster version` of the new binary prints it", text)
	}
	return name, nil
}

// SameVersion reports whether a version name matches the version that a binary reports. Packages use
// different separators, and prefix an untagged commit with a date.
func SameVersion(name, reported string) bool {
	plain := func(text string) string {
		return "." + separators.ReplaceAllString(leadingV.ReplaceAllString(text, "$1"), ".")
	}
	return plain(name) == plain(reported) || (strings.HasPrefix(name, "0.0.0+") && strings.HasSuffix(plain(name), plain(reported)))
}

// DefaultTimeout is how long a machine has to become healthy when an upgrade sets no timeout.
const DefaultTimeout = 2 * time.Minute
