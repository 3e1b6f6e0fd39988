package route

import (
	"encoding/binary"
	"encoding/hex"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/net/http/httpguts"

	"github.com/musterhq/muster/internal/model/ingressconfig"
	"github.com/musterhq/muster/services/ingress/upstream"
)

// Client is what all requests on a connection have in common.
type Client struct {
	address, scheme, portText string
	port                      uint16
}

// NewClient describes a client that connected to a public port.
func NewClient(address netip.Addr, port uint16, secure bool) Client {
	c := Client{address: address.Unmap().WithZone("").String(), scheme: "http", port: port, portText: strconv.Itoa(int(port))}
	if secure {
		c.scheme = "https"
	}
	return c
}

// setScheme records the scheme that the client used with a proxy in front, on that scheme's default port.
func (c *Client) setScheme(scheme string) {
	if scheme != c.scheme {
		c.scheme, c.port, c.portText = scheme, schemePorts[scheme], strconv.Itoa(int(schemePorts[scheme]))
	}
}

func isName(s string) bool {
	for i := range len(s) {
		if !unreserved(s[i]) {
			return false
		}
	}
	return s != ""
}

// hostName normalizes a Host header to the format of virtual host names.
func hostName(host string) (name string, ok bool) {
	if colon := strings.LastIndexByte(host, ':'); colon > strings.LastIndexByte(host, ']') {
		if strings.Trim(host[colon+1:], "0123456789") != "" || colon == 0 {
			return "", false
		}
		host = host[:colon]
	}
	if strings.HasPrefix(host, "[") && strings.HasSuffix(host, "]") {
		address, err := netip.ParseAddr(host[1 : len(host)-1])
		return strings.ToLower(host), err == nil && address.Is6() && address.Zone() == ""
	}
	name = strings.ToLower(strings.TrimSuffix(host, "."))
	return name, host == "" || (isName(name) && len(name) <= 253 && !strings.Contains(host, ".."))
}

// dropHopByHop removes the hop-by-hop headers (RFC 9110, section 7.6.1).
func dropHopByHop(h http.Header) {
	for _, value := range h["Connection"] {
		for name := range strings.SplitSeq(value, ",") {
			name = strings.TrimSpace(name)
			if !strings.EqualFold(name, "keep-alive") {
				h.Del(name)
			}
		}
	}
	for name := range h {
		switch name {
		case "Connection", "Keep-Alive", "Proxy-Connection", "Proxy-Authenticate", "Proxy-Authorization", "Te", "Upgrade":
			delete(h, name)
		}
	}
}

// upgradeOf returns the protocol that a request wants to upgrade to. h2c is ignored, because it would let a
// client send requests to a backend that no route has checked.
func upgradeOf(r *http.Request) string {
	wanted := r.Header["Upgrade"]
	if len(wanted) != 1 || r.ProtoMajor != 1 || r.ProtoMinor == 0 || r.ContentLength != 0 ||
		!httpguts.HeaderValuesContainsToken(r.Header["Connection"], "upgrade") || strings.Contains(strings.ToLower(wanted[0]), "h2") {
		return ""
	}
	return wanted[0]
}

// dashed normalizes a header name as CGI-style servers do, to which X_Real_IP is X-Real-IP.
func dashed(name string) string {
	if strings.IndexByte(name, '_') < 0 {
		return name
	}
	return http.CanonicalHeaderKey(strings.ReplaceAll(name, "_", "-"))
}

// withheld reports whether a client's header must not reach the backend. CGI turns Proxy into HTTP_PROXY, and
// the proxy handles Expect itself.
func withheld(name string) bool {
	switch seen := dashed(name); seen {
	case "X-Request-Id", "X-Real-Ip", "X-Forwarded-For", "X-Forwarded-Host", "X-Forwarded-Port", "X-Forwarded-Proto", "X-Forwarded-Scheme",
		"X-Scheme", "Forwarded", "X-Original-Forwarded-For", "Proxy", "Expect":
		return true
	default:
		return strings.HasPrefix(seen, "Ssl-Client-") || (seen != name && upstream.Framing(seen))
	}
}

// dropUnderscoreVariants stops a client from sending a header that a route sets or removes under another spelling.
func dropUnderscoreVariants(h http.Header, c *ingressconfig.HeaderChanges) {
	for name := range h {
		twin := func(meant string) bool {
			return !strings.EqualFold(meant, name) && strings.EqualFold(dashed(meant), dashed(name))
		}
		if slices.ContainsFunc(c.Remove, twin) || slices.ContainsFunc(c.Set, func(f ingressconfig.Header) bool { return twin(f.Name) }) {
			delete(h, name)
		}
	}
}

// setProxyHeaders replaces the client's X-Forwarded-* and related headers with the proxy's own, as
// ingress-nginx does.
func (x *Exchange) setProxyHeaders() {
	h := x.request.Header
	trailers, claimed := httpguts.HeaderValuesContainsToken(h["Te"], "trailers"), h["X-Forwarded-For"]
	dropHopByHop(h)
	maps.DeleteFunc(h, func(name string, _ []string) bool { return withheld(name) })
	if trailers {
		h["Te"] = []string{"trailers"}
	}
	if claimed != nil {
		h["X-Original-Forwarded-For"] = claimed
	}
	var id [16]byte
	binary.BigEndian.PutUint64(id[:], rand.Uint64())
	binary.BigEndian.PutUint64(id[8:], rand.Uint64())
	x.record.ID = hex.EncodeToString(id[:])
	c := x.client
	x.proxyHeaders = [...]ingressconfig.Header{
		{Name: "X-Request-Id", Value: x.record.ID}, {Name: "X-Real-Ip", Value: c.address}, {Name: "X-Forwarded-For", Value: c.address},
		{Name: "X-Forwarded-Host", Value: x.request.Host}, {Name: "X-Forwarded-Port", Value: c.portText},
		{Name: "X-Forwarded-Proto", Value: c.scheme}, {Name: "X-Forwarded-Scheme", Value: c.scheme}, {Name: "X-Scheme", Value: c.scheme},
	}
	x.out.More = x.proxyHeaders[:]
}

// fields returns the request headers for inspection or modification. The proxy's own headers are added to the
// map only now, which saves a plain request from growing the map.
func (x *Exchange) fields() http.Header {
	for _, field := range x.out.More {
		x.request.Header[field.Name] = []string{field.Value}
	}
	x.out.More = nil
	return x.request.Header
}
