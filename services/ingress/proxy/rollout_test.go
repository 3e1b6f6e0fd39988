package proxy_test

import (
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/musterhq/muster/internal/model/ingressconfig"
	"github.com/musterhq/muster/internal/model/rollout"
	"github.com/musterhq/muster/internal/testing/loopaddr"
	"github.com/musterhq/muster/internal/testing/poll"
	"github.com/musterhq/muster/services/ingress/proxy/proxytest"
	"github.com/musterhq/muster/services/ingress/upstream"
)

// sides gives the Service "a" one endpoint on each side, and returns a function that sets the weight.
func sides(rig *proxytest.Rig, stable, next netip.AddrPort) func(weight int) {
	return func(weight int) {
		side := rollout.SliceSide{Revision: "a-2",
			Weight: weight, Trial: fmt.Sprint(weight), Preview: rollout.Preview{Header: "muster-preview=true", Cookie: "beta=1", Host: "next.test"}}
		traits := map[netip.AddrPort]upstream.Traits{stable: {Side: side}}
		side.New = true
		traits[next] = upstream.Traits{Side: side}
		rig.SetEndpoints("ns", "a", map[string][]netip.AddrPort{"": {stable, next}}, traits)
	}
}

// wantCounts waits for the failures and attempts of the stable and the new side.
func wantCounts(t *testing.T, rig *proxytest.Rig, query, want string) {
	t.Helper()
	poll.NoError(t, func() error {
		w := httptest.NewRecorder()
		rig.Trials().ServeHTTP(w, httptest.NewRequest(http.MethodGet, rollout.CountsPath+"?"+query, nil))
		var c rollout.Counts
		if err := json.Unmarshal(w.Body.Bytes(), &c); err != nil {
			return err
		}
		if got := fmt.Sprintf("%d/%d %d/%d", c.Stable.Failures, c.Stable.Attempts, c.New.Failures, c.New.Attempts); got != want {
			return fmt.Errorf("the counts of %s are %s, want %s", query, got, want)
		}
		return nil
	})
}

func TestPreviewSelectsTheNewSide(t *testing.T) {
	rig, client := newRig(t)
	weigh := sides(rig, rig.Serve(echo("stable")), rig.Serve(echo("new")))
	weigh(0)
	rig.Set("p", plain(to("/closed", "a", func(r *ingressconfig.Route) {
		r.Access = &ingressconfig.Access{Basic: &ingressconfig.BasicAuth{Users: map[string]string{"u": "{SHA}5en6G6MezRroT3XKqkdPOmY/BfQ="}}}
	}), to("/", "a")))
	for field, want := range map[string]string{
		"Muster-Preview: true": "new", "Cookie: a=b; beta=1": "new", "Host: Next.test:80": "new",
		"Muster-Preview: false": "stable", "Cookie: beta=2": "stable", "Host: live.test": "stable",
	} {
		equal(t, field, get(t, client, "http://a/", field).seen.By, want)
		equal(t, field+" without credentials", get(t, client, "http://a/closed", field).StatusCode, http.StatusUnauthorized)
	}
	weigh(0) // An update keeps the counts.
	wantCounts(t, rig, "namespace=ns&trial=0", "0/3 0/3")
	wantCounts(t, rig, "namespace=other&trial=0", "0/0 0/0")

	weigh(100)
	get(t, client, "http://a/", "Muster-Preview: true")
	get(t, client, "http://a/")
	wantCounts(t, rig, "namespace=ns&trial=100", "0/0 0/1")
	wantCounts(t, rig, "namespace=ns&trial=0", "0/0 0/0")
}

func TestSessionsLeaveAWithdrawnSide(t *testing.T) {
	rig, client := newRig(t)
	weigh := sides(rig, rig.Serve(echo("stable")), rig.Serve(echo("new")))
	rig.Set("p", plain(to("/", "a", func(r *ingressconfig.Route) { r.Balance.Sticky = &ingressconfig.Cookie{Name: "s"} })))
	weigh(100)
	session := "Cookie: s=" + get(t, client, "http://a/").Cookies()[0].Value
	weigh(1)
	equal(t, "with a share", get(t, client, "http://a/", session).seen.By, "new")
	weigh(0)
	preview := get(t, client, "http://a/", session, "Muster-Preview: true")
	equal(t, "preview", fmt.Sprint(preview.seen.By, preview.Cookies()), "new[]")
	moved := get(t, client, "http://a/", session)
	equal(t, "withdrawn", moved.seen.By, "stable")
	equal(t, "preview with a stable session", get(t, client, "http://a/", "Cookie: beta=1; s="+moved.Cookies()[0].Value).seen.By, "new")
}

func TestRetriesChangeSidesAndHideNoFailure(t *testing.T) {
	rig, client := newRig(t)
	var failed atomic.Int32
	failing := rig.Serve(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		failed.Add(1)
		w.WriteHeader(http.StatusInternalServerError)
	}))
	working := rig.Serve(echo("working"))
	rig.Set("p", plain(to("/", "a", func(r *ingressconfig.Route) { r.Retry = &ingressconfig.Retry{Attempts: 1, Codes: []int{500}} })))
	sides(rig, working, failing)(50)
	equal(t, "responses", tally(t, client, 20)["working"], 20)
	if n := failed.Load(); n < 8 || n > 12 {
		t.Errorf("the new side got %d of 20 requests", n)
	}
	wantCounts(t, rig, "namespace=ns&trial=50", fmt.Sprintf("0/%d %d/%[2]d", 20-failed.Load(), failed.Load()))
	equal(t, "a preview stays on its side", get(t, client, "http://a/", "Muster-Preview: true").StatusCode, 500)

	sides(rig, failing, working)(0)
	equal(t, "a withdrawn side gets no retry", get(t, client, "http://a/").StatusCode, 500)
}

func TestTruncatedResponseCountsAsAFailure(t *testing.T) {
	rig, client := newRig(t)
	sides(rig, loopaddr.Refusing(t), rig.Serve(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Length", "10")
	})))(100)
	rig.Set("p", plain(to("/", "a")))
	if response, err := client.Post("http://a/", "", strings.NewReader("")); err == nil {
		response.Body.Close()
	}
	wantCounts(t, rig, "namespace=ns&trial=100", "0/0 1/1")
}

func TestRemovedEndpointIsNotBlamed(t *testing.T) {
	rig, client := newRig(t)
	stable, replacement := rig.Serve(echo("stable")), rig.Serve(echo("new"))
	sides(rig, stable, rig.Serve(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
		sides(rig, stable, replacement)(100)
		panic(http.ErrAbortHandler)
	})))(100)
	rig.Set("p", plain(to("/", "a")))
	equal(t, "the lost request", get(t, client, "http://a/").StatusCode, http.StatusBadGateway)
	equal(t, "the next request", get(t, client, "http://a/").seen.By, "new")
	wantCounts(t, rig, "namespace=ns&trial=100", "0/0 0/1")
}

func TestEndpointThatMaySleepIsLeftAlone(t *testing.T) {
	for _, http2 := range []bool{false, true} {
		t.Run(fmt.Sprint("HTTP/2 ", http2), func(t *testing.T) {
			t.Parallel()
			rig, client := newRig(t)
			var opened, closed atomic.Int32
			server := httptest.NewUnstartedServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
				equal(t, "path", r.URL.Path, "/")
			}))
			server.Config.Protocols = &http.Protocols{}
			server.Config.Protocols.SetHTTP1(!http2)
			server.Config.Protocols.SetUnencryptedHTTP2(http2)
			server.Config.ConnState = func(_ net.Conn, state http.ConnState) {
				if state == http.StateNew {
					opened.Add(1)
				} else if state == http.StateClosed {
					closed.Add(1)
				}
			}
			server.Start()
			defer server.Close()
			address := netip.MustParseAddrPort(server.Listener.Addr().String())
			rig.SetEndpoints("ns", "a", map[string][]netip.AddrPort{"": {address}}, map[netip.AddrPort]upstream.Traits{address: {MaySleep: true}})
			rig.Set("p", plain(to("/", "a", func(r *ingressconfig.Route) {
				r.Backends[0].HTTP2, r.Backends[0].Check = http2, &ingressconfig.Check{Path: "/health", Interval: 10 * time.Millisecond}
				// The time to wake overrides this timeout.
				r.Timeouts.Connect = time.Nanosecond
			})))
			equal(t, "status", get(t, client, "http://a/").StatusCode, http.StatusOK)
			poll.True(t, "the idle connection is closed", func() bool { return closed.Load() == 1 })
			equal(t, "connections", opened.Load(), 1)
		})
	}
}

// A TLS handshake that is delayed stands for a wake: both are part of connecting.
func TestWakeIsNeitherLatencyNorFailure(t *testing.T) {
	for _, http2 := range []bool{false, true} {
		t.Run(fmt.Sprint("HTTP/2 ", http2), func(t *testing.T) {
			t.Parallel()
			rig, client := newRig(t)
			server := httptest.NewUnstartedServer(echo("new"))
			server.EnableHTTP2, server.Config.ErrorLog = http2, log.New(io.Discard, "", 0)
			called, awake := make(chan struct{}, 8), make(chan struct{})
			server.TLS = &tls.Config{GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) {
				called <- struct{}{}
				<-awake
				return nil, nil
			}}
			server.StartTLS()
			defer server.Close()
			address := netip.MustParseAddrPort(server.Listener.Addr().String())
			side := rollout.SliceSide{Revision: "a-2", New: true, Weight: 100, Trial: "t"}
			traits := map[netip.AddrPort]upstream.Traits{address: {MaySleep: true, Side: side}}
			rig.SetEndpoints("ns", "a", map[string][]netip.AddrPort{"": {address}}, traits)
			secure := func(r *ingressconfig.Route) {
				r.Backends[0].HTTP2, r.Backends[0].TLS = http2, &ingressconfig.ClientTLS{Unverified: true}
			}
			rig.Set("p", plain(to("/impatient", "a", secure, func(r *ingressconfig.Route) { r.Timeouts.Request = 50 * time.Millisecond }),
				to("/", "a", secure)))
			var patient sync.WaitGroup
			patient.Go(func() { equal(t, "patient", get(t, client, "http://a/").StatusCode, http.StatusOK) })
			<-called
			equal(t, "impatient", get(t, client, "http://a/impatient").StatusCode, http.StatusGatewayTimeout)
			woke := time.Now()
			close(awake)
			patient.Wait()
			bound := time.Since(woke)
			wantCounts(t, rig, "namespace=ns&trial=t", "0/0 0/1")
			w := httptest.NewRecorder()
			rig.Trials().ServeHTTP(w, httptest.NewRequest(http.MethodGet, rollout.CountsPath+"?namespace=ns&trial=t", nil))
			var c rollout.Counts
			equal(t, "decoding", json.Unmarshal(w.Body.Bytes(), &c), nil)
			slow, _ := c.New.Slower(bound)
			equal(t, "slow requests", slow, 0)
		})
	}
}
