// Package imagepull recognizes why a pull has failed. containerd and registries report that only as text.
package imagepull

import (
	"slices"
	"strings"

	"github.com/musterhq/muster/internal/model/finding"
)

// Classify returns the Fault of a failed pull with its arguments, or only a Detail if the text is unknown.
func Classify(image, text string) finding.Args {
	lower := strings.ToLower(strings.ReplaceAll(text, image, "")) // The image's name may contain any word.
	mentions := func(phrases ...string) bool {
		return slices.ContainsFunc(phrases, func(phrase string) bool { return strings.Contains(lower, phrase) })
	}
	switch {
	case mentions("dial tcp: lookup "):
		_, host, _ := strings.Cut(text, "dial tcp: lookup ")
		host, _, _ = strings.Cut(host, ":")
		host, _, _ = strings.Cut(host, " ")
		return finding.Args{Fault: finding.RegistryUnresolved, Host: host}
	case mentions("x509:"):
		start := max(strings.LastIndex(text, "x509:"), 0)
		return finding.Args{Fault: finding.RegistryUntrusted, Detail: text[start:]}
	case mentions("http response to https client", "does not look like a tls handshake"):
		return finding.Args{Fault: finding.RegistryWithoutTLS}
	case mentions("dial tcp", "i/o timeout"):
		start := strings.LastIndexByte(text, ':') + 1
		return finding.Args{Fault: finding.RegistryUnreachable, Detail: strings.TrimSpace(text[start:])}
	case mentions("toomanyrequests", "too many requests"):
		return finding.Args{Fault: finding.RegistryRateLimited}
	case mentions("no match for platform"):
		return finding.Args{Fault: finding.WrongPlatform}
	case mentions("unauthorized", "denied", "forbidden", "authorization failed"):
		return finding.Args{Fault: finding.AccessDenied}
	case mentions("not found", "manifest unknown"):
		return finding.Args{Fault: finding.ImageNotFound}
	}
	return finding.Args{Detail: text}
}
