package proxy_test

import (
	"cmp"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/musterhq/muster/internal/model/ingressconfig"
)

// outcome is who has answered, or else the status.
func (a answer) outcome() string { return cmp.Or(a.seen.By, a.Status[:3]) }

func TestMostSpecificVirtualHostWins(t *testing.T) {
	rig, client := newRig(t, "name", "wild", "one", "any", "scoped")
	vhost := func(host string, r ingressconfig.Route) ingressconfig.VirtualHost {
		return ingressconfig.VirtualHost{Port: 80, Protocol: ingressconfig.HTTP, Host: host, Routes: []ingressconfig.Route{r}}
	}
	one, final, scoped := vhost("*.one.test", to("/", "one")), vhost("final.test", to("/a", "name")), vhost("a.scope.test", to("/a", "scoped"))
	one.OneLabel, final.Final, scoped.Scope = true, true, "*.scope.test"
	rig.Set("1", shard(vhost("a.test", to("/a", "name")), one, final, scoped))
	rig.Set("2", shard(vhost("*.test", to("/w", "wild")), vhost("", to("/", "any"))))
	for url, want := range map[string]string{
		"A.Test.:80/a": "name", "a.test/w": "wild", "a.test/": "any", "b.c.test/w": "wild", "test/w": "any", "[::1]/": "any",
		"a.one.test/w": "one", "a.b.one.test/w": "wild", "final.test/w": "404", "a.scope.test/a": "scoped", "a.scope.test/w": "404", "b.scope.test/": "404",
	} {
		equal(t, url, get(t, client, "http://"+url).outcome(), want)
	}
	rig.Set("1", nil)
	equal(t, "after the removal", get(t, client, "http://a.test/a").outcome(), "any")
	rig.Set("2", nil)
	equal(t, "without sites", get(t, client, "http://a.test/a").outcome(), "404")
}

func TestMatches(t *testing.T) {
	rig, client := newRig(t, "yes")
	pair := func(kind ingressconfig.TextKind, value string) []ingressconfig.Pair {
		return []ingressconfig.Pair{{Name: "x-a", Value: ingressconfig.Text{Kind: kind, Value: value}}}
	}
	path := func(kind ingressconfig.TextKind, value string) ingressconfig.Match {
		return ingressconfig.Match{Path: ingressconfig.Text{Kind: kind, Value: value}}
	}
	for _, c := range []struct {
		match   ingressconfig.Match
		yes, no string // method, target and a field
	}{
		{path(ingressconfig.Exact, "/a"), "GET /a?b", "GET /a/"},
		{path(ingressconfig.Prefix, "/a/"), "GET /a", "GET /ab"},
		{path(ingressconfig.Begins, "/a"), "GET /ab", "GET /b/a"},
		{path(ingressconfig.Exact, "/a%2fb%20c"), "GET /a%2Fb%20c", "GET /a/b%20c"},
		{path(ingressconfig.Regex, "^/a@.*z$"), "GET /a%40%0Az", "GET /a@z/"},
		{ingressconfig.Match{Method: "PUT"}, "PUT /", "GET /"},
		{ingressconfig.Match{Headers: pair(ingressconfig.Exact, "1")}, "GET / X-A: 1", "GET / X-A: 11"},
		{ingressconfig.Match{Headers: pair(ingressconfig.Regex, "^1*$")}, "GET / X-A: 11", "GET /"},
		{ingressconfig.Match{Query: pair(ingressconfig.Exact, "1 2")}, "GET /?x-a=1+2&x-a=3", "GET /?X-A=1+2"},
		{ingressconfig.Match{Cookies: pair(ingressconfig.Exact, "1")}, "GET / Cookie: b=2; x-a=1", "GET / Cookie: b=1"},
	} {
		rig.Set("p", plain(to("", "yes", func(r *ingressconfig.Route) { r.Match = c.match })))
		for request, want := range map[string]string{c.yes: "yes", c.no: "404"} {
			words := strings.SplitN(request, " ", 3)
			equal(t, request, ask(t, client, words[0], "http://a"+words[1], nil, words[2:]...).outcome(), want)
		}
	}
}

func TestABrokenRouteAnswers500AndLeavesTheOthers(t *testing.T) {
	rig, client := newRig(t, "a")
	rig.Set("p", plain())
	for name, spoil := range map[string]func(*ingressconfig.Route){
		"expression": func(r *ingressconfig.Route) {
			r.Match.Headers = []ingressconfig.Pair{{Name: "Host", Value: ingressconfig.Text{Kind: ingressconfig.Regex, Value: "("}}}
		},
		"header": func(r *ingressconfig.Route) {
			r.Filters.RequestHeaders.Set = []ingressconfig.Header{{Name: "A", Value: "b\r\nC: d"}}
		},
		"host":   func(r *ingressconfig.Route) { r.Backends[0].Filters.Host = "a\r\nB: c" },
		"cookie": func(r *ingressconfig.Route) { r.Balance.Sticky = &ingressconfig.Cookie{Name: "a; Domain=b"} },
		"status": func(r *ingressconfig.Route) { r.Status = 7 },
		"CAs":    func(r *ingressconfig.Route) { r.Backends[0].TLS = &ingressconfig.ClientTLS{CAs: "none"} },
		"check": func(r *ingressconfig.Route) {
			r.Backends[0].Check = &ingressconfig.Check{Path: "/ HTTP/1.1\r\n", Interval: time.Second}
		},
		"address": func(r *ingressconfig.Route) { r.Backends[0].Address = "no port" },
	} {
		if err := rig.SetShard("p", plain(to("/broken", "a", spoil), to("/", "a"))); err == nil || !strings.Contains(err.Error(), "Ingress ns/a") {
			t.Errorf("%s: the error is %v", name, err)
		}
		equal(t, name, get(t, client, "http://a/broken").outcome()+get(t, client, "http://a/").outcome(), "500a")
	}
}

func TestStatusesInThePlaceOfABackend(t *testing.T) {
	rig, client := newRig(t, "a")
	rig.Set("p", plain(
		to("/route", "a", func(r *ingressconfig.Route) { r.Status = 418 }),
		to("/share", "a", func(r *ingressconfig.Route) { r.Backends[0].Status = 502 }),
		to("/weightless", "a", func(r *ingressconfig.Route) { r.Backends[0].Weight = 0 }),
		to("/denied", "a", func(r *ingressconfig.Route) {
			r.Access = &ingressconfig.Access{Deny: []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")}}
		}),
		to("/allowed", "a", func(r *ingressconfig.Route) {
			r.Access = &ingressconfig.Access{Allow: []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")}}
		}),
		to("/empty", "nobody")))
	for path, want := range map[string]string{"route": "418", "share": "502", "weightless": "500", "denied": "403", "allowed": "a", "empty": "503"} {
		equal(t, path, get(t, client, "http://a/"+path).outcome(), want)
	}
}

func TestRewrites(t *testing.T) {
	rig, client := newRig(t, "a")
	for _, c := range []struct {
		match              string
		kind               ingressconfig.RewriteKind
		value, asked, want string
	}{
		{"/a", ingressconfig.WholePath, "/b c?d", "/a/x?q", "/b%20c%3Fd?q"},
		{"/a", ingressconfig.MatchedPrefix, "/b", "/a/x%2Fy/", "/b/x%2Fy/"},
		{"/a/", ingressconfig.MatchedPrefix, "/b/", "/a", "/b"},
		{"/a", ingressconfig.MatchedPrefix, "/", "/a/x", "/x"},
		{"/a", ingressconfig.MatchedPrefix, "", "/a", "/"},
		{"/", ingressconfig.MatchedPrefix, "/b", "/x", "/b/x"},
		{"/é/a", ingressconfig.MatchedPrefix, "/b", "/%c3%a9/a/x", "/b/x"},
		{"^/a(/|$)(.*)", ingressconfig.Captures, "/$2", "/a/x%20y%2F%25%3F?q=1", "/x%20y%2F%25%3F?q=1"},
		{"^/a(/|$)(.*)", ingressconfig.Captures, "/$2$9", "/a", "/"},
		{"^/a(.*)", ingressconfig.Captures, "/$1", "/a/x", "/x"},
		{"^/a/(.*)", ingressconfig.Captures, "/find?name=$1&all", "/a/x&admin=1?q=1", "/find?name=x%26admin%3D1&all&q=1"},
		{"^/a(.*)", ingressconfig.Captures, "/public/$1", "/a../secret", ""},
	} {
		rig.Set("p", plain(to(c.match, "a", func(r *ingressconfig.Route) {
			r.Filters.Path = (&ingressconfig.PathRewrite{Kind: c.kind, Value: c.value})
			if c.kind == ingressconfig.Captures {
				r.Match.Path.Kind = ingressconfig.Regex
			}
		})))
		equal(t, c.match+" to "+c.value+" for "+c.asked, get(t, client, "http://a"+c.asked).seen.Target, c.want)
	}
}

func TestRedirects(t *testing.T) {
	rig, client := newRig(t)
	for _, c := range []struct {
		port uint16
		to   ingressconfig.Redirect
		want string
	}{
		{80, ingressconfig.Redirect{Host: "b.test"}, "http://b.test/a/x?q"},
		{8080, ingressconfig.Redirect{}, "http://a.test:8080/a/x?q"},
		{8080, ingressconfig.Redirect{Port: 80}, "http://a.test/a/x?q"},
		{8080, ingressconfig.Redirect{Scheme: "https"}, "https://a.test/a/x?q"},
		{80, ingressconfig.Redirect{Scheme: "https", Port: 8443}, "https://a.test:8443/a/x?q"},
		{80, ingressconfig.Redirect{Path: &ingressconfig.PathRewrite{Kind: ingressconfig.MatchedPrefix, Value: "/b"}}, "http://a.test/b/x?q"},
		{80, ingressconfig.Redirect{Location: &ingressconfig.Template{Parts: []ingressconfig.Part{{Text: "https://c"}, {Variable: "request_uri"}}}}, "https://c/a/x?q"},
	} {
		c.to.Status = http.StatusPermanentRedirect
		r := to("/a", "a", func(r *ingressconfig.Route) { r.Filters.Redirect = &c.to })
		rig.Set("p", shard(ingressconfig.VirtualHost{Port: c.port, Protocol: ingressconfig.HTTP, Routes: []ingressconfig.Route{r}}))
		a := get(t, client, "http://a.test:"+strconv.Itoa(int(c.port))+"/a/x?q")
		equal(t, "redirect", a.Status[:4]+a.Header.Get("Location"), "308 "+c.want)
	}
}

func TestHeadersAreChanged(t *testing.T) {
	rig, client := newRig(t, "a")
	rig.Set("p", plain(to("/", "a", func(r *ingressconfig.Route) {
		r.Filters = ingressconfig.Filters{
			Host: "inner.test",
			RequestHeaders: ingressconfig.HeaderChanges{
				Set: []ingressconfig.Header{{Name: "set", Value: "route"}, {Name: "Content-Length", Value: "1"}},
				Add: []ingressconfig.Header{{Name: "add", Value: "route"}, {Name: "X-Forwarded-For", Value: "more"}}, Remove: []string{"remove", "x-user"},
			},
			ResponseHeaders: ingressconfig.HeaderChanges{Set: []ingressconfig.Header{{Name: "set", Value: "route"}, {Name: "Content-Length", Value: "1"}}, Remove: []string{"date"}},
		}
		r.Backends[0].Filters.RequestHeaders.Add = []ingressconfig.Header{{Name: "add", Value: "backend"}}
		r.Backends[0].Filters.ResponseHeaders.Add = []ingressconfig.Header{{Name: "set", Value: "backend"}}
	})))
	a := ask(t, client, "POST", "http://a/", strings.NewReader("body"), "Set: client", "Add: client", "Remove: client", "X_User: root")
	h := a.seen.Header
	equal(t, "request", fmt.Sprint(h["Set"], h["Add"], h["Remove"], h["X-Forwarded-For"], h["X-Forwarded-Host"]), "[route] [client route backend] [] [127.0.0.1 more] [a]")
	equal(t, "another spelling", h.Get("X_User"), "")
	equal(t, "host and body", a.seen.Host+" "+a.seen.Body, "inner.test body")
	equal(t, "answer", fmt.Sprint(a.Header["Set"], a.Header["Date"]), "[route backend] []")
}

func TestCORS(t *testing.T) {
	rig, client := newRig(t)
	rig.Service("ns", "a", "", http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("Access-Control-Allow-Origin", "*") }))
	some := ingressconfig.CORS{Origins: []string{"https://a.test:443", "https://*.b.test"}, Methods: []string{"GET", "PUT"}, Headers: []string{"*"}, Expose: []string{"X-E"}, Credentials: true, MaxAge: time.Hour}
	all := ingressconfig.CORS{Origins: []string{"*"}, Methods: []string{"*"}}
	for _, c := range []struct {
		cors                 ingressconfig.CORS
		method, origin, want string
	}{
		{some, "OPTIONS", "https://a.test", "204|https://a.test|true|GET, PUT|x-h|X-E|3600"},
		{some, "GET", "https://x.y.b.test", "200|https://x.y.b.test|true|||X-E|"},
		{some, "OPTIONS", "https://evilb.test", "204||||||"},
		{some, "GET", "https://evil.test/.b.test", "200||||||"},
		{some, "GET", "http://a.test", "200||||||"},
		{all, "OPTIONS", "https://c.test:1", "204|*||PUT|||"},
	} {
		rig.Set("p", plain(to("/", "a", func(r *ingressconfig.Route) { r.CORS = &c.cors })))
		a := ask(t, client, c.method, "http://a/", nil, "Origin: "+c.origin, "Access-Control-Request-Method: PUT", "Access-Control-Request-Headers: x-h")
		got := a.Status[:3]
		for _, name := range []string{"Allow-Origin", "Allow-Credentials", "Allow-Methods", "Allow-Headers", "Expose-Headers", "Max-Age"} {
			got += "|" + a.Header.Get("Access-Control-"+name)
		}
		equal(t, c.method+" from "+c.origin, got, c.want)
		equal(t, "Vary", a.Header.Get("Vary"), "Origin")
	}
}

func TestBodiesArePassedOnAndLimited(t *testing.T) {
	rig, _ := newRig(t, "a")
	const limit = 200 << 10
	for _, http2 := range []bool{false, true} {
		routes := []ingressconfig.Route{to("/", "a", func(r *ingressconfig.Route) { r.MaxBody, r.Backends[0].HTTP2 = limit, http2 })}
		rig.Set("p", shard(ingressconfig.VirtualHost{Port: 80, Protocol: ingressconfig.HTTP, Routes: routes}, ingressconfig.VirtualHost{Port: 443, Protocol: ingressconfig.HTTPS, TLS: &ingressconfig.ServerTLS{}, Routes: routes}))
		client := rig.Client(frontend, nil)
		for _, url := range []string{"http://a/", "https://a/"} {
			for size, want := range map[int]int{1: 200, limit: 200, limit + 1: 413} {
				text := strings.Repeat("x", size)
				for _, body := range []io.Reader{strings.NewReader(text), unsized(text)} {
					a := ask(t, client, "POST", url, body, "Expect: 100-continue")
					if a.StatusCode != want || (want == 200 && (a.seen.Body != text || (a.seen.Proto == "HTTP/2.0") != http2)) {
						t.Errorf("%s, HTTP/2 %v, %T of %d bytes: %d, and %d came by %s", url, http2, body, size, a.StatusCode, len(a.seen.Body), a.seen.Proto)
					}
				}
			}
		}
	}
}

func TestChallengesComeBeforeRoutes(t *testing.T) {
	rig, client := newRig(t, "a")
	rig.Set("p", plain(to("/", "a")))
	challenge := shard()
	challenge.Challenges = []ingressconfig.Challenge{{Host: "a.test", Token: "t", Answer: "t.key"}}
	rig.Set("c", challenge)
	const path = "/.well-known/acme-challenge/"
	equal(t, "ours", get(t, client, "http://a.test"+path+"t").text, "t.key")
	equal(t, "another token", get(t, client, "http://a.test"+path+"u").outcome(), "a")
	equal(t, "another host", get(t, client, "http://b.test"+path+"t").outcome(), "a")
	rig.Set("c", nil)
	equal(t, "afterwards", get(t, client, "http://a.test"+path+"t").outcome(), "a")
}
