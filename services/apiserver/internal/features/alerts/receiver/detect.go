package receiver

import (
	"net/url"
	"regexp"
	"slices"
	"strings"
)

func trimmedPath(u *url.URL) string { return strings.TrimRight(u.Path, "/") }

func inDomain(u *url.URL, domain string) bool {
	return strings.HasSuffix("."+strings.ToLower(u.Hostname()), "."+domain)
}

// Detect returns the type for a new receiver that has none, or "" if its URL is invalid. Unlike Parse, it also trusts the
// paths at which a program may take the webhook format, so the result must be stored.
func Detect(spec Spec) string {
	u, err := parseURL(strings.TrimSpace(spec.URL))
	if err != nil {
		return ""
	}
	if certain := typeOf(u); certain != Webhook {
		return certain
	}
	likely := likelyType(u)
	path := trimmedPath(u)
	// A flow or a script may read either format, and only the type webhook sends both.
	programmable := workflowPath.MatchString(path) || rocketChatPath.MatchString(path)
	if programmable || (likely == Heartbeat && spec.selectsAlerts()) {
		return Webhook
	}
	return likely
}

// typeOf returns the type of a URL that can belong to only one service, and otherwise Webhook.
func typeOf(u *url.URL) string {
	for _, t := range Types() {
		if t.isCertain != nil && t.isCertain(u) {
			return t.Name
		}
	}
	return Webhook
}

// likelyType returns the type that a URL's path suggests, and otherwise Webhook.
func likelyType(u *url.URL) string {
	for _, t := range Types() {
		if t.isLikely != nil && t.isLikely(u) {
			return t.Name
		}
	}
	return Webhook
}

func isMail(u *url.URL) bool { return strings.HasPrefix(u.Scheme, "smtp") }

func domain(name string) func(*url.URL) bool {
	return func(u *url.URL) bool { return inDomain(u, name) }
}

func pathOf(patterns ...*regexp.Regexp) func(*url.URL) bool {
	return func(u *url.URL) bool {
		return slices.ContainsFunc(patterns, func(p *regexp.Regexp) bool { return p.MatchString(trimmedPath(u)) })
	}
}

func anyOf(a, b func(*url.URL) bool) func(*url.URL) bool {
	return func(u *url.URL) bool { return a(u) || b(u) }
}
