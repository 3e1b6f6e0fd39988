package annotations

import (
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/musterhq/muster/internal/model/ingressconfig"
	"github.com/musterhq/muster/internal/model/metakey"
)

const (
	musterPrefix = "muster.io/"
	// maxEdits limits the typos in a prefix or a name. Two swapped letters count as two.
	maxEdits = 3
	// maxSuspects limits the unknown annotations whose spelling is compared, because each host parses them again.
	maxSuspects = 64
)

// accessKey is an annotation without which a route can be more open.
type accessKey struct{ key, letters string }

var accessKeys = sync.OnceValue(func() (all []accessKey) {
	// These guards only break a route.
	routing := []string{"rewrite-target", "permanent-redirect", "temporal-redirect", "backend-protocol"}
	keys := []string{ingressconfig.RateLimitsKey, ingressconfig.RequestHeadersKey, Prefix + "cors-allow-origin"}
	for _, a := range Table() {
		if a.Guards && !slices.Contains(routing, a.Name) {
			keys = append(keys, Prefix+a.Name)
		}
	}
	for _, key := range keys {
		_, name, _ := strings.Cut(key, "/")
		all = append(all, accessKey{key, letters(name)})
	}
	return all
})

// accessWords are parts of invented names, under ingress-nginx's or Muster's prefix, that are meant to restrict access.
var accessWords = anyOf(`(?i)%s`, `(allow|deny|deni|block|trust)(ed)?[-_]?(ips?|addr|client|network|range|user)
	(ip|src|source)[-_]?range restrict passw login`)

// letters returns a name in lower case, without separators.
func letters(name string) string {
	return strings.Map(func(r rune) rune {
		if strings.ContainsRune("-_./", r) {
			return -1
		}
		return r
	}, strings.ToLower(name))
}

func isNear(typed, known string, edits int) bool {
	return len(typed) <= len(known)+edits && len(known) <= len(typed)+edits && metakey.EditDistance(typed, known) <= edits
}

// splitSuspect returns the name in a key that may be meant for ingress-nginx or Muster, or "". isClose is false if the
// prefix could also be another tool's, so that only the exact name of an annotation shows what was meant.
func splitSuspect(key string) (name string, isClose bool) {
	prefix, name, hasSlash := strings.Cut(strings.ToLower(key), "/")
	if !hasSlash {
		for _, known := range []string{Prefix, musterPrefix} {
			rest, found := strings.CutPrefix(letters(key), letters(known))
			if found {
				return rest, true
			}
		}
		return key, false
	}
	prefix += "/"
	switch {
	case isNear(prefix, Prefix, maxEdits), isNear(prefix, musterPrefix, 2), metakey.InDomain(key):
		return name, true
	case prefix == "kubernetes.io/", ofProxies().MatchString(prefix) && !ofOthers().MatchString(prefix):
		return name, false
	}
	return "", false
}

// meantAccessKey returns the access annotation that a name is a near miss of, or "".
func meantAccessKey(name string, isClose bool) (meant string) {
	typed := letters(name)
	least := maxEdits + 1
	for _, known := range accessKeys() {
		edits := 0
		if isClose {
			edits = min(len(known.letters)/3, least-1)
		}
		if isNear(typed, known.letters, edits) {
			meant = known.key
			least = metakey.EditDistance(typed, known.letters)
		}
	}
	return meant
}

// misspelled closes the Ingress if an unknown key seems to be meant as an access annotation, and reports whether it did.
func (s *Settings) misspelled(key string) bool {
	name, isClose := splitSuspect(key)
	if name == "" || isMusterKey(key) {
		return false
	}
	if isClose {
		s.suspects++
	}
	if s.suspects > maxSuspects {
		s.warn("UnknownAnnotation", true, fmt.Errorf("more than %d annotations are unknown, and some may restrict access", maxSuspects))
		return true
	}
	meant := meantAccessKey(name, isClose)
	_, isAlsoSet := s.given[meant] // Charts set an annotation under several prefixes.
	switch {
	case meant != "" && !isAlsoSet:
		s.HostClosed = s.HostClosed || hostGuards().MatchString(meant)
		s.warn("UnknownAnnotation", true, fmt.Errorf("%s is unknown: use %s", key, meant))
	case meant == "" && isClose && accessWords().MatchString(name):
		s.warn("UnknownAnnotation", true, fmt.Errorf("%s is unknown: check its spelling, or remove it", key))
	default:
		return false
	}
	return true
}

// Misplaced returns an annotation that would restrict access to an Ingress, or "". It has no effect on another kind of route.
func Misplaced(given map[string]string) string {
	for _, name := range []string{
		"allowlist-source-range", "whitelist-source-range", "denylist-source-range", "auth-type", "auth-secret", "auth-url", "auth-tls-secret",
	} {
		if given[Prefix+name] != "" {
			return Prefix + name
		}
	}
	if given[ingressconfig.RateLimitsKey] != "" {
		return ingressconfig.RateLimitsKey
	}
	return ""
}
