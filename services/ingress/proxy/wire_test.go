package proxy_test

import (
	"bufio"
	"io"
	"net"
	"net/http"
	"net/netip"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/musterhq/muster/internal/model/ingressconfig"
	"github.com/musterhq/muster/internal/testing/poll"
	"github.com/musterhq/muster/services/ingress/proxy"
	"github.com/musterhq/muster/services/ingress/proxy/proxytest"
)

func TestThePathThatIsMatchedIsThePathThatIsPassedOn(t *testing.T) {
	rig, _ := newRig(t, "admin", "open", "cafe")
	rig.Set("p", plain(to("/admin", "admin"), to("/café", "cafe"), to("/", "open")))
	for target, want := range map[string]string{
		"/a/b?x=%2f&y=/../":        "open /a/b?x=%2f&y=/../",
		"/open/../admin/x":         "admin /admin/x",
		"/open/%2e%2E/admin":       "admin /admin",
		"/admin/..":                "open /",
		"/../../admin/./":          "admin /admin/",
		"//admin///x":              "admin /admin/x",
		"/%61dmin":                 "admin /admin",
		"/administrator":           "open /administrator",
		"/caf%c3%a9/x":             "cafe /caf%c3%a9/x",
		"/café":                    "cafe /caf%C3%A9",
		"/projects/a%2Fb/x|y":      "open /projects/a%2Fb/x%7Cy",
		"/queues/%2F/q":            "open /queues/%2F/q",
		"/a;jsessionid=1":          "open /a;jsessionid=1",
		"/%252e%252e/admin":        "open /%252e%252e/admin",
		"/a%0d%0aX:%20y":           "open /a%0d%0aX:%20y",
		"http://b.test/x/../admin": "admin /admin",
		"http://b.test":            "open /",
		"/admin%2Fx":               "400",
		"/%2fadmin":                "400",
		`/admin\x`:                 "400",
		"/admin;x/y":               "400",
		"/open/..%2Fx":             "400",
		"/open/..%5cx":             "400",
		"/open/..;/x":              "400",
		"/a%00":                    "400",
		"/a%zz":                    "400",
		"/a#/../admin":             "400",
		"/a?b#c":                   "400",
		"admin":                    "400",
		"http:admin":               "400",
		"*":                        "400",
	} {
		a, _ := raw(t, rig, "GET "+target+" HTTP/1.1\r\nHost: a.test\r\n\r\n")
		got := a.seen.By + " " + a.seen.Target
		if a.StatusCode != http.StatusOK {
			got = a.Status[:3]
		}
		equal(t, target, got, want)
	}
}

// scripted gives a Service an endpoint that deals in bytes.
func scripted(t *testing.T, rig *proxytest.Rig, name string, serve func(c net.Conn, in *bufio.Reader)) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var serving sync.WaitGroup
	serving.Go(func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			serving.Go(func() {
				defer c.Close()
				serve(c, bufio.NewReader(c))
			})
		}
	})
	t.Cleanup(func() {
		l.Close()
		rig.Stop()
		serving.Wait()
	})
	rig.SetEndpoints("ns", name, map[string][]netip.AddrPort{"": {netip.MustParseAddrPort(l.Addr().String())}}, nil)
}

// verbatim answers with the bytes that made up a request, in lower case.
func verbatim(c net.Conn, in *bufio.Reader) {
	var got strings.Builder
	r, err := http.ReadRequest(bufio.NewReader(io.TeeReader(in, &got)))
	if err == nil {
		_, err = io.ReadAll(r.Body)
	}
	if err == nil {
		_, _ = io.WriteString(c, "HTTP/1.1 200 OK\r\nConnection: close\r\n\r\n"+strings.ToLower(got.String()))
	}
}

func TestAmbiguousRequestsAreRefusedOrPassedOnInOneForm(t *testing.T) {
	rig, _ := newRig(t)
	scripted(t, rig, "a", verbatim)
	rig.Set("p", plain(to("/", "a")))
	const post, chunked = "POST / HTTP/1.1\r\nHost: a\r\n", "Transfer-Encoding: chunked\r\n"
	for name, c := range map[string]struct {
		request    string
		status     int
		has, lacks string
	}{
		"two lengths":           {post + "Content-Length: 1\r\nContent-Length: 2\r\n\r\nab", 400, "", ""},
		"a length twice":        {post + "Content-Length: 2\r\nContent-Length: 2\r\n\r\nab", 200, "content-length: 2\r\n\r\nab", "2\r\ncontent-length"},
		"a list of lengths":     {post + "Content-Length: 2, 2\r\n\r\nab", 400, "", ""},
		"a length with a sign":  {post + "Content-Length: +2\r\n\r\nab", 400, "", ""},
		"length and chunks":     {post + "Content-Length: 4\r\n" + chunked + "\r\n2\r\nab\r\n0\r\n\r\n", 200, "\r\n\r\n2\r\nab\r\n0\r\n\r\n", "content-length"},
		"chunks twice":          {post + chunked + chunked + "\r\n0\r\n\r\n", 501, "", ""},
		"another coding":        {post + "Transfer-Encoding: gzip, chunked\r\n\r\n0\r\n\r\n", 501, "", ""},
		"a space in a name":     {post + "Transfer-Encoding : chunked\r\n\r\n0\r\n\r\n", 400, "", ""},
		"chunks in HTTP/1.0":    {"POST / HTTP/1.0\r\n" + chunked + "Content-Length: 2\r\n\r\nab", 200, "content-length: 2", "chunked"},
		"a bad chunk size":      {post + chunked + "\r\n0x2\r\nab\r\n0\r\n\r\n", 400, "", ""},
		"a chunk too long":      {post + chunked + "\r\n1\r\nab\r\n0\r\n\r\n", 400, "", ""},
		"a chunk with bare LF":  {post + chunked + "\r\n2\nab\r\n0\r\n\r\n", 400, "", ""},
		"a chunk's extension":   {post + chunked + "\r\n2;secret=1\r\nab\r\n0\r\n\r\n", 200, "2\r\nab\r\n", "secret"},
		"a trailer":             {post + chunked + "Trailer: X-User\r\n\r\n0\r\nX-User: root\r\n\r\n", 200, "0\r\n\r\n", "x-user"},
		"a folded line":         {post + "X-A: b\r\n Transfer-Encoding: chunked\r\n\r\n", 200, "x-a: b transfer-encoding: chunked\r\n", "\ntransfer"},
		"a bare CR":             {post + "X-A: b\rX-B: c\r\n\r\n", 400, "", ""},
		"a GET with a body":     {"GET / HTTP/1.1\r\nHost: a\r\nContent-Length: 2\r\n\r\nab", 200, "content-length: 2\r\n\r\nab", "chunked"},
		"a length as an option": {post + "Connection: Content-Length, X-Real-IP, X-A\r\nX-A: b\r\nContent-Length: 2\r\n\r\nab", 200, "x-real-ip: 127.0.0.1", "x-a"},
		"two hosts":             {post + "Host: b\r\n\r\n", 400, "", ""},
		"no host":               {"GET / HTTP/1.1\r\n\r\n", 400, "", ""},
		"a host that is two":    {"GET / HTTP/1.1\r\nHost: a:80,b\r\n\r\n", 400, "", ""},
		"an absolute target":    {"GET http://u:p@b/x HTTP/1.1\r\nHost: secret\r\n\r\n", 200, "get /x http/1.1\r\nhost: b\r\n", "secret"},
		"a tunnel":              {"CONNECT a:80 HTTP/1.1\r\nHost: a:80\r\n\r\n", 405, "", ""},
		"an upgrade to h2c":     {"GET / HTTP/1.1\r\nHost: a\r\nConnection: Upgrade, HTTP2-Settings\r\nUpgrade: h2c\r\nHTTP2-Settings: \r\n\r\n", 200, "get /", "h2c"},
		"a head too large":      {post + "X-A: " + strings.Repeat("a", 40<<10) + "\r\n\r\n", 431, "", ""},
	} {
		a, _ := raw(t, rig, c.request)
		if a.StatusCode != c.status || (c.status == 200 && (!strings.Contains(a.text, c.has) || strings.Contains(a.text, c.lacks))) {
			t.Errorf("%s: %d %q", name, a.StatusCode, a.text)
		}
	}
}

func TestWhatIsLeftOfABodyIsNoRequest(t *testing.T) {
	rig, _ := newRig(t, "a")
	rig.Set("p", plain(to("/a", "a")))
	const hidden = "GET /a HTTP/1.1\r\nHost: a\r\n\r\n"
	for _, request := range []string{
		"POST /a HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\nzz\r\n" + hidden,
		"POST /none HTTP/1.1\r\nHost: a\r\nContent-Length: 28\r\n\r\n" + hidden,
	} {
		a, rest := raw(t, rig, request)
		if more, _ := io.ReadAll(rest); a.StatusCode < 400 || len(more) > 0 {
			t.Errorf("%q: %d, then %q", request, a.StatusCode, more)
		}
	}
}

func TestClientCannotForgeForwardingHeaders(t *testing.T) {
	rig, client := newRig(t, "a")
	rig.Set("p", shard(ingressconfig.VirtualHost{Port: 8443, Protocol: ingressconfig.HTTPS, TLS: &ingressconfig.ServerTLS{}, Routes: []ingressconfig.Route{to("/", "a")}}))
	want := map[string]string{
		"X-Forwarded-For": "127.0.0.1", "X-Real-IP": "127.0.0.1", "X-Forwarded-Proto": "https", "X-Forwarded-Scheme": "https",
		"X-Forwarded-Host": "a.test:8443", "X-Forwarded-Port": "8443", "X-Original-Forwarded-For": "lie",
		"Forwarded": "", "X_Real_IP": "", "Proxy": "", "Ssl-Client-Verify": "", "Transfer_Encoding": "", "Api_Key": "lie",
	}
	lies := []string{"X-Request-ID: lie"}
	for name := range want {
		lies = append(lies, name+": lie")
	}
	got := get(t, client, "https://a.test:8443/", lies...).seen.Header
	for name, value := range want {
		equal(t, name, strings.Join(got.Values(name), ","), value)
	}
	if id := got.Get("X-Request-ID"); len(id) != 32 || id == get(t, client, "https://a.test:8443/").seen.Header.Get("X-Request-ID") {
		t.Errorf("the request's ID is %q", id)
	}
}

func TestAnswersOfABackendThatMisbehaves(t *testing.T) {
	const ok = "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok"
	for name, c := range map[string]struct {
		sends  string
		status int
	}{
		"a second answer":       {ok + "HTTP/1.1 418 Teapot\r\nContent-Length: 0\r\n\r\n", 200},
		"interim answers":       {"HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 103 Hints\r\n\r\n" + ok, 200},
		"no end of those":       {strings.Repeat("HTTP/1.1 100 Continue\r\n\r\n", 3000) + ok, 502},
		"two lengths":           {"HTTP/1.1 200 OK\r\nContent-Length: 2\r\nContent-Length: 1\r\n\r\nok", 502},
		"no HTTP":               {"SSH-2.0-x\r\n", 502},
		"no status":             {"HTTP/1.1 000 X\r\n\r\n", 502},
		"an upgrade not wanted": {"HTTP/1.1 101 Switching\r\nConnection: upgrade\r\nUpgrade: x\r\n\r\n", 502},
	} {
		rig, client := newRig(t)
		scripted(t, rig, "a", func(conn net.Conn, in *bufio.Reader) {
			for _, err := http.ReadRequest(in); err == nil; _, err = http.ReadRequest(in) {
				_, _ = io.WriteString(conn, c.sends)
			}
		})
		rig.Set("p", plain(to("/", "a")))
		for range 3 {
			equal(t, name, get(t, client, "http://a/").StatusCode, c.status)
		}
	}
}

func TestAnAnswerThatBreaksOffIsNotTakenForWhole(t *testing.T) {
	rig, client := newRig(t)
	scripted(t, rig, "a", func(c net.Conn, in *bufio.Reader) {
		_, _ = http.ReadRequest(in)
		_, _ = io.WriteString(c, "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nab\r\n")
	})
	rig.Set("p", plain(to("/", "a")))
	response, err := client.Get("http://a/")
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	if text, err := io.ReadAll(response.Body); err == nil {
		t.Errorf("got %q without an error", text)
	}
}

func TestHeaderTimeout(t *testing.T) {
	rig := proxytest.New(t, func(c *proxy.Config) { c.HeaderTimeout = 20 * time.Millisecond })
	rig.Set("p", shard(ingressconfig.VirtualHost{Port: 80, Protocol: ingressconfig.HTTP}, ingressconfig.VirtualHost{Port: 443, Protocol: ingressconfig.HTTPS, TLS: &ingressconfig.ServerTLS{}}))
	for _, c := range [][2]string{{"80", ""}, {"80", "GET / HTTP/1.1\r\nHost: a\r\n"}, {"443", "\x16\x03\x01"}} {
		conn := dial(t, rig, "tcp", c[0])
		_, _ = io.WriteString(conn, c[1])
		if _, err := io.ReadAll(conn); os.IsTimeout(err) {
			t.Errorf("%q: the connection stays open", c)
		}
	}
}

func TestConnectionsAreLimited(t *testing.T) {
	rig := proxytest.New(t, func(c *proxy.Config) { c.MaxConnections = 1 })
	rig.Set("p", plain())
	served := func(c net.Conn) bool {
		_, _ = io.WriteString(c, "GET / HTTP/1.1\r\nHost: a\r\n\r\n")
		_, err := c.Read(make([]byte, 1))
		return err == nil
	}
	first := dial(t, rig, "tcp", "80")
	equal(t, "the first is served", served(first), true)
	equal(t, "the second is served", served(dial(t, rig, "tcp", "80")), false)
	first.Close()
	poll.True(t, "there is room again", func() bool { return served(dial(t, rig, "tcp", "80")) })
}
