package proxy_test

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/musterhq/muster/internal/model/ingressconfig"
	"github.com/musterhq/muster/internal/testing/loopaddr"
	"github.com/musterhq/muster/internal/testing/poll"
	"github.com/musterhq/muster/services/ingress/proxy"
	"github.com/musterhq/muster/services/ingress/proxy/proxytest"
)

func endpoints(rig *proxytest.Rig, name string, all ...netip.AddrPort) {
	rig.SetEndpoints("ns", name, map[string][]netip.AddrPort{"": all}, nil)
}

func tally(t *testing.T, client *http.Client, n int, fields ...string) map[string]int {
	counts := map[string]int{}
	for range n {
		counts[get(t, client, "http://a/", fields...).outcome()]++
	}
	return counts
}

func TestWeightsAndRoundRobin(t *testing.T) {
	rig, client := newRig(t, "b", "never")
	rig.Service("ns", "a", "", echo("a1"), echo("a2"))
	rig.Set("p", plain(to("/", "a", func(r *ingressconfig.Route) {
		r.Backends = append(r.Backends, service("never"), service("b"))
		r.Backends[0].Weight, r.Backends[1].Weight, r.Backends[2].Weight = 80, 0, 20
	})))
	got := tally(t, client, 100)
	if got["b"] < 17 || got["b"] > 23 || got["a1"]+got["a2"]+got["b"] != 100 || max(got["a1"]-got["a2"], got["a2"]-got["a1"]) > 1 {
		t.Error(got)
	}
}

func TestAHashMovesOnlyTheKeysOfAnEndpointThatLeaves(t *testing.T) {
	rig, client := newRig(t)
	all := []netip.AddrPort{rig.Serve(echo("0")), rig.Serve(echo("1")), rig.Serve(echo("2"))}
	rig.Set("p", plain(to("/", "a", func(r *ingressconfig.Route) {
		r.Balance.Hash = &ingressconfig.Template{Parts: []ingressconfig.Part{{Variable: "request_uri"}}}
	})))
	places := func() (s string) {
		for i := range 90 {
			s += get(t, client, fmt.Sprint("http://a/", i)).outcome()
		}
		return s
	}
	endpoints(rig, "a", all...)
	before := places()
	endpoints(rig, "a", all[1], all[0])
	after := places()
	for i := range before {
		if after[i] == '2' || (before[i] != '2' && before[i] != after[i]) || !strings.Contains(before, "2") {
			t.Fatalf("before %s\nafter  %s", before, after)
		}
	}
}

func TestACookieKeepsAClientWithItsEndpoint(t *testing.T) {
	rig, client := newRig(t, "b")
	all := map[string]netip.AddrPort{"a1": rig.Serve(echo("a1")), "a2": rig.Serve(echo("a2"))}
	endpoints(rig, "a", all["a1"], all["a2"])
	sticky := func(r *ingressconfig.Route) {
		r.Balance.Sticky = &ingressconfig.Cookie{Name: "s", MaxAge: time.Hour, SameSite: "Lax"}
	}
	rig.Set("p", plain(to("/", "a", sticky)))
	a := get(t, client, "http://a/", "Cookie: s=nonsense")
	cookie, attributes, _ := strings.Cut(a.Header.Get("Set-Cookie"), "; ")
	equal(t, "attributes", attributes, "Path=/; Max-Age=3600; HttpOnly; SameSite=Lax")

	rig.Set("p", plain(to("/", "b", sticky, func(r *ingressconfig.Route) { r.Backends = append(r.Backends, service("a")) })))
	equal(t, "with the cookie", tally(t, client, 10, "Cookie: "+cookie)[a.seen.By], 10)
	other := map[string]string{"a1": "a2", "a2": "a1"}[a.seen.By]
	endpoints(rig, "a", all[other])
	equal(t, "without the endpoint", tally(t, client, 10, "Cookie: "+cookie)[other], 10)
	if next := get(t, client, "http://a/", "Cookie: "+cookie).Header.Get("Set-Cookie"); next == "" || strings.HasPrefix(next, cookie) {
		t.Errorf("the new cookie is %q", next)
	}
}

func TestClientsThatHaveLostTheirEndpointAreShared(t *testing.T) {
	rig, client := newRig(t, "a")
	rig.Set("p", plain(to("/", "a", func(r *ingressconfig.Route) { r.Balance.Sticky = &ingressconfig.Cookie{Name: "s"} })))
	cookie, _, _ := strings.Cut(get(t, client, "http://a/").Header.Get("Set-Cookie"), ";")
	rig.Service("ns", "a", "", echo("a1"), echo("a2"))
	equal(t, "shares", fmt.Sprint(tally(t, client, 4, "Cookie: "+cookie)), "map[a1:2 a2:2]")
}

func TestAnEndpointThatFailsGetsNoMoreThanItsShare(t *testing.T) {
	rig, client := newRig(t)
	var asked atomic.Int32
	rig.Service("ns", "a", "", echo("a"), http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		asked.Add(1)
		w.WriteHeader(500)
	}))
	rig.Set("p", plain(to("/", "a", func(r *ingressconfig.Route) { r.Retry = &ingressconfig.Retry{Attempts: 1, Codes: []int{500}} })))
	equal(t, "answered", tally(t, client, 10)["a"], 10)
	equal(t, "failed at first", asked.Load(), 5)
}

func TestUndeliveredRequestIsRetried(t *testing.T) {
	rig, client := newRig(t)
	dead, alive := loopaddr.Refusing(t), rig.Serve(echo("a"))
	for _, http2 := range []bool{false, true} {
		rig.Set("p", plain(to("/", "a", func(r *ingressconfig.Route) { r.Backends[0].HTTP2 = http2 })))
		endpoints(rig, "a", dead)
		equal(t, "alone", get(t, client, "http://a/").outcome(), "502")
		endpoints(rig, "a")
		endpoints(rig, "a", dead, alive)
		for range 2 {
			text := strings.Repeat("x", 100<<10)
			equal(t, "the body came", ask(t, client, "POST", "http://a/", unsized(text)).seen.Body == text, true)
		}
	}
}

func TestRetries(t *testing.T) {
	rig, client := newRig(t)
	var asked atomic.Int32
	rig.Service("ns", "a", "", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if asked.Add(1) <= 2 {
			_, _ = io.Copy(io.Discard, r.Body)
			w.WriteHeader(500)
			return
		}
		echo("a").ServeHTTP(w, r)
	}))
	for name, c := range map[string]struct {
		retry        *ingressconfig.Retry
		method, body string
		want         string
	}{
		"none":            {nil, "GET", "", "500 1"},
		"enough":          {&ingressconfig.Retry{Attempts: 2, Codes: []int{500}, Backoff: time.Millisecond}, "PUT", "x", "a 3"},
		"too few":         {&ingressconfig.Retry{Attempts: 1, Codes: []int{500}}, "GET", "", "500 2"},
		"another code":    {&ingressconfig.Retry{Attempts: 2, Codes: []int{503}}, "GET", "", "500 1"},
		"POST":            {&ingressconfig.Retry{Attempts: 2, Codes: []int{500}}, "POST", "x", "500 1"},
		"POST, unsafe":    {&ingressconfig.Retry{Attempts: 2, Codes: []int{500}, Unsafe: true}, "POST", "x", "a 3"},
		"a body too long": {&ingressconfig.Retry{Attempts: 2, Codes: []int{500}}, "PUT", strings.Repeat("x", 100<<10), "500 1"},
	} {
		asked.Store(0)
		rig.Set("p", plain(to("/", "a", func(r *ingressconfig.Route) { r.Retry = c.retry })))
		a := ask(t, client, c.method, "http://a/", unsized(c.body))
		equal(t, name, fmt.Sprint(a.outcome(), " ", asked.Load()), c.want)
		if a.StatusCode == 200 {
			equal(t, name, a.seen.Body, c.body)
		}
	}
}

func TestAKeptConnectionThatTheEndpointClosesFailsNoGET(t *testing.T) {
	rig, client := newRig(t)
	scripted(t, rig, "a", func(c net.Conn, in *bufio.Reader) {
		_, _ = http.ReadRequest(in)
		_, _ = io.WriteString(c, "HTTP/1.1 204 No Content\r\n\r\n")
		_, _ = in.ReadByte()
	})
	rig.Set("p", plain(to("/", "a")))
	equal(t, "answers", tally(t, client, 5)["204"], 5)
}

func TestTimeouts(t *testing.T) {
	rig, client := newRig(t)
	rig.Service("ns", "a", "", http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { <-t.Context().Done() }))
	const short = 10 * time.Millisecond
	for _, http2 := range []bool{false, true} {
		for _, timeouts := range []ingressconfig.Timeouts{{Request: short}, {Attempt: short}, {Read: short}, {Write: short}} {
			rig.Set("p", plain(to("/", "a", func(r *ingressconfig.Route) { r.Timeouts, r.Backends[0].HTTP2 = timeouts, http2 })))
			if timeouts.Write == 0 {
				equal(t, fmt.Sprint(timeouts, http2), get(t, client, "http://a/").StatusCode, 504)
				equal(t, fmt.Sprint(timeouts, http2), ask(t, client, "POST", "http://a/", unsized("x")).StatusCode, 504)
				continue
			}
			c := dial(t, rig, "tcp", "80")
			_, _ = io.WriteString(c, "POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 1000000000\r\n\r\n")
			go func() {
				for chunk, err := make([]byte, 64<<10), error(nil); err == nil; {
					_, err = c.Write(chunk)
				}
			}()
			line, _ := bufio.NewReader(c).ReadString('\n')
			equal(t, fmt.Sprint(timeouts, http2), line, "HTTP/1.1 504 Gateway Timeout\r\n")
			c.Close()
		}
	}
}

func TestAnAttemptThatRunsOutOfTimeIsFollowedByAnother(t *testing.T) {
	rig, client := newRig(t)
	var asked atomic.Int32
	rig.Service("ns", "a", "", http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if asked.Add(1) == 1 {
			<-r.Context().Done()
		}
	}))
	rig.Set("p", plain(to("/", "a", func(r *ingressconfig.Route) {
		r.Timeouts.Attempt, r.Retry = 50*time.Millisecond, &ingressconfig.Retry{Attempts: 1000}
	})))
	equal(t, "status", get(t, client, "http://a/").StatusCode, 200)
}

func TestAnAnswerMayEndBeforeItsRequest(t *testing.T) {
	rig, _ := newRig(t)
	scripted(t, rig, "a", func(c net.Conn, in *bufio.Reader) {
		_, _ = http.ReadRequest(in)
		_, _ = io.WriteString(c, "HTTP/1.1 403 No\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nno\r\n0\r\n\r\n")
	})
	rig.Set("p", plain(to("/", "a")))
	a, _ := raw(t, rig, "POST / HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n")
	equal(t, "status, text and whether the connection ends", fmt.Sprint(a.StatusCode, a.text, a.Close), "403notrue")
}

func TestAClientThatLeavesEndsItsRequest(t *testing.T) {
	rig, _ := newRig(t)
	events := make(chan string, 2)
	rig.Service("ns", "a", "", http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		events <- "asked"
		<-r.Context().Done()
		events <- "ended"
	}))
	rig.Set("p", plain(to("/", "a")))
	c := dial(t, rig, "tcp", "80")
	_, _ = io.WriteString(c, "GET / HTTP/1.1\r\nHost: a\r\n\r\n")
	within(t, events)
	c.Close()
	within(t, events)
}

func TestAnEndpointThatFailsItsCheckGetsNoRequests(t *testing.T) {
	rig, client := newRig(t)
	var well atomic.Bool
	rig.Service("ns", "a", "", echo("steady"), http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/health" && !well.Load() {
			w.WriteHeader(500)
		}
		echo("shaky").ServeHTTP(w, r)
	}))
	rig.Set("p", plain(to("/", "a", func(r *ingressconfig.Route) {
		r.Backends[0].Check = &ingressconfig.Check{Path: "/health", Interval: 5 * time.Millisecond}
	})))
	poll.True(t, "it is out", func() bool { return tally(t, client, 4)["steady"] == 4 })
	well.Store(true)
	poll.True(t, "it is in", func() bool { return tally(t, client, 4)["shaky"] == 2 })
}

func TestAnEndpointStaysOutWhenItsCheckChanges(t *testing.T) {
	rig, client := newRig(t)
	rig.Service("ns", "a", "", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/ill" {
			w.WriteHeader(500)
		}
	}))
	check := func(path string, interval time.Duration) {
		rig.Set("p", plain(to("/", "a", func(r *ingressconfig.Route) {
			r.Backends[0].Check = &ingressconfig.Check{Path: path, Interval: interval, Timeout: poll.Limit}
		})))
	}
	check("/ill", time.Millisecond)
	poll.True(t, "it is out", func() bool { return get(t, client, "http://a/").StatusCode == 503 })
	check("/ill", time.Hour)
	equal(t, "after the change", get(t, client, "http://a/").StatusCode, 503)
	check("/well", time.Hour)
	poll.True(t, "it is in", func() bool { return get(t, client, "http://a/").StatusCode == 200 })
}

func TestMirrorsGetCopiesAndHoldNobodyUp(t *testing.T) {
	rig, client := newRig(t, "a")
	copies := make(chan string, 100)
	rig.Service("ns", "mirror", "", http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		copies <- r.RequestURI + " " + string(body)
		<-t.Context().Done()
	}))
	rig.Set("p", plain(to("/", "a", func(r *ingressconfig.Route) {
		r.Filters.Mirrors = []ingressconfig.Mirror{{Backend: service("mirror"), Numerator: 1, Denominator: 1}, {Backend: service("mirror"), Denominator: 1}}
	})))
	equal(t, "too long to copy", ask(t, client, "POST", "http://a/long", unsized(strings.Repeat("x", 100<<10))).outcome(), "a")
	for i, body := range []io.Reader{strings.NewReader("body"), unsized("body")} {
		equal(t, "the backend's", ask(t, client, "POST", fmt.Sprint("http://a/", i), body).seen.Body, "body")
		equal(t, "the mirror's", within(t, copies), fmt.Sprint("/", i, " body"))
	}
}

func TestAnAddressMayNotLeadToLoopback(t *testing.T) {
	for allowed, want := range map[bool]string{true: "a", false: "502"} {
		rig := proxytest.New(t, func(c *proxy.Config) { c.AllowLoopback = allowed })
		port := rig.Serve(echo("a")).Port()
		for _, host := range []string{"127.0.0.1", "[::ffff:127.0.0.1]"} {
			rig.Set("p", plain(to("/", "a", func(r *ingressconfig.Route) { r.Backends[0].Address = fmt.Sprint(host, ":", port) })))
			equal(t, host, get(t, rig.Client(frontend, nil), "http://a/").outcome(), want)
		}
		if !allowed {
			rig.Set("p", plain(to("/", "a", func(r *ingressconfig.Route) { r.Backends[0].Address = fmt.Sprint("localhost:", port) })))
			equal(t, "by name", get(t, rig.Client(frontend, nil), "http://a/").outcome(), want)
		}
	}
}

func TestSlowRequestsKeepTheirConnection(t *testing.T) {
	rig, _ := newRig(t)
	rig.Service("ns", "a", "", http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		<-r.Context().Done()
	}))
	rig.Set("p", plain(to("/", "a", func(r *ingressconfig.Route) { r.Timeouts.Request = 150 * time.Millisecond })))
	c := dial(t, rig, "tcp", "80")
	in := bufio.NewReader(c)
	for range 2 {
		_, _ = io.WriteString(c, "GET / HTTP/1.1\r\nHost: a\r\n\r\n")
		response, err := http.ReadResponse(in, nil)
		equal(t, "outcome", read(t, response, err).outcome(), "504")
	}
}
