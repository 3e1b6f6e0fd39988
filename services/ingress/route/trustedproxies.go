package route

import (
	"net/http"
	"net/netip"
	"slices"
	"strings"
)

// Trusted lists the addresses of the proxies whose forwarding headers are trusted.
type Trusted []netip.Prefix

// Has reports whether an address is trusted.
func (t Trusted) Has(a netip.Addr) bool {
	return slices.ContainsFunc(t, func(p netip.Prefix) bool { return p.Contains(a) })
}

// Behind returns the client that a trusted proxy reports, and records its address in the request for
// allow lists and limits.
func (t Trusted) Behind(c *Client, r *http.Request) *Client {
	if len(t) == 0 {
		return c
	}
	peer, _ := netip.ParseAddr(c.address) // NewClient wrote it
	if !t.Has(peer) {
		return c
	}
	behind := *c
	if address := t.origin(peer, r.Header); address != peer {
		behind.address, r.RemoteAddr = address.String(), netip.AddrPortFrom(address, 0).String()
	}
	// Of several values, only the last is certain to come from the trusted proxy.
	schemes := strings.Join(r.Header["X-Forwarded-Proto"], ",")
	switch strings.ToLower(strings.TrimSpace(schemes[strings.LastIndexByte(schemes, ',')+1:])) {
	case "https", "wss":
		behind.setScheme("https")
	case "http", "ws":
		behind.setScheme("http")
	}
	return &behind
}

// origin reads X-Forwarded-For from its end, up to the first address that is not trusted. The
// client may have forged everything before that address.
func (t Trusted) origin(peer netip.Addr, h http.Header) netip.Addr {
	address, rest := peer, strings.Join(h["X-Forwarded-For"], ",")
	for rest != "" && t.Has(address) {
		comma := strings.LastIndexByte(rest, ',')
		hop := strings.TrimSpace(rest[comma+1:])
		rest = rest[:max(comma, 0)]
		if hop == "" {
			continue // as in any list of HTTP (RFC 9110, section 5.6.1.2)
		}
		next, ok := parseHop(hop)
		if !ok {
			break
		}
		address = next
	}
	return address
}

// parseHop also accepts a port and brackets, which some load balancers add.
func parseHop(text string) (netip.Addr, bool) {
	address, err := netip.ParseAddr(strings.TrimSuffix(strings.TrimPrefix(text, "["), "]"))
	if err != nil {
		withPort, _ := netip.ParseAddrPort(text)
		address = withPort.Addr()
	}
	return address.Unmap().WithZone(""), address.IsValid()
}
