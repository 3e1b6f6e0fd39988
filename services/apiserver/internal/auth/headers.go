package auth

import (
	"encoding/base64"
	"maps"
	"net/http"
	"slices"
	"strings"
)

// Browsers cannot set headers when they open a WebSocket, so they send the bearer token as an additional
// subprotocol.
const (
	protocolHeader = "Sec-Websocket-Protocol"
	tokenProtocol  = "base64url.bearer.authorization.k8s.io."
)

// socketToken returns the bearer token among a WebSocket's subprotocols.
func socketToken(header http.Header) (secret string, ok bool) {
	if !strings.EqualFold(header.Get("Upgrade"), "websocket") {
		return "", false
	}
	for _, protocol := range protocols(header) {
		if encoded, ok := strings.CutPrefix(protocol, tokenProtocol); ok {
			token, err := base64.RawURLEncoding.DecodeString(encoded)
			return string(token), err == nil && len(token) > 0
		}
	}
	return "", false
}

func protocols(header http.Header) []string {
	var out []string
	for protocol := range strings.SplitSeq(strings.Join(header[protocolHeader], ","), ",") {
		protocol = strings.TrimSpace(protocol)
		if protocol != "" {
			out = append(out, protocol)
		}
	}
	return out
}

// WithoutCredentials removes credentials and impersonation headers from a request that is proxied, so that
// the backend cannot see or reuse them.
func WithoutCredentials(header http.Header) {
	maps.DeleteFunc(header, func(name string, _ []string) bool {
		return name == "Authorization" || strings.HasPrefix(name, "Impersonate-")
	})
	kept := slices.DeleteFunc(protocols(header), func(protocol string) bool { return strings.HasPrefix(protocol, tokenProtocol) })
	delete(header, protocolHeader)
	if len(kept) > 0 {
		header.Set(protocolHeader, strings.Join(kept, ", "))
	}
}
