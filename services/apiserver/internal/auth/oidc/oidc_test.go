package oidc_test

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/musterhq/muster/internal/testing/poll"
	"github.com/musterhq/muster/services/apiserver/internal/auth/oidc"
	"github.com/musterhq/muster/services/apiserver/internal/auth/oidc/oidctest"
	"github.com/musterhq/muster/services/apiserver/internal/fairness"
)

const (
	head = oidctest.Head
	own  = "https://kubernetes.default.svc.cluster.local"
)

type fixture struct {
	*oidc.Issuers
	t    *testing.T
	file string
}

func open(t *testing.T, content string) (fixture, error) {
	file := filepath.Join(t.TempDir(), "login.yaml")
	oidctest.Write(t, file, content)
	issuers, err := oidc.Open(oidc.Config{File: file, Own: []string{own}, Logger: slog.New(slog.DiscardHandler)})
	return fixture{issuers, t, file}, err
}

func start(t *testing.T, content string) fixture {
	t.Helper()
	f, err := open(t, content)
	if err != nil {
		t.Fatal(err)
	}
	var running sync.WaitGroup
	running.Go(func() { _ = f.Run(t.Context()) })
	t.Cleanup(running.Wait)
	return f
}

// who is the token's user and groups, or why it is refused.
func (f fixture) who(ctx context.Context, token string) string {
	user, _, err := f.Verify(ctx, token)
	if err != nil {
		return "refused: " + err.Error()
	}
	return fmt.Sprint(user.Name, user.Groups)
}

func (f fixture) await(want string, got func() string) {
	f.t.Helper()
	poll.NoError(f.t, func() error {
		if last := got(); !strings.Contains(last, want) {
			return fmt.Errorf("%s, want %s", last, want)
		}
		return nil
	})
}

func (f fixture) becomes(token, want string) {
	f.t.Helper()
	f.await(want, func() string { return f.who(f.t.Context(), token) })
}

func (f fixture) metrics() string {
	registry := prometheus.NewPedanticRegistry()
	registry.MustRegister(f.Issuers)
	families, err := registry.Gather()
	out := fmt.Sprintln(err)
	for _, family := range families {
		for _, m := range family.GetMetric() {
			out += fmt.Sprintln(family.GetName(), m.GetGauge().GetValue())
		}
	}
	return out
}

func TestWrongFilesAreRefused(t *testing.T) {
	entry := func(issuer, prefix string) string {
		return head + "jwt:\n- issuer: {audiences: [muster], " + issuer + "}\n  claimMappings: {username: {claim: sub" + prefix + "}}\n"
	}
	const url, prefix = "url: 'https://login.invalid'", ", prefix: 'team:'"
	for content, want := range map[string]string{
		"":                                "the file is empty",
		"jwt: []":                         "kind: AuthenticationConfiguration",
		strings.Repeat("#", 4<<20+1):      "larger than 4 MiB",
		head + "jwts: []":                 `unknown field "jwts"`,
		entry(url, ""):                    "jwt[0].claimMappings.username.prefix: Required value",
		entry(url, ", prefix: 'system:'"): "or muster: are reserved",
		entry("url: 'http://login.invalid'", prefix):                          "URL scheme must be https",
		entry("url: '"+own+"'", prefix):                                       "must not overlap with disallowed issuers",
		entry(url+", egressSelectorType: cluster", prefix):                    "egressSelectorType: Forbidden: not supported by this version of Muster",
		entry(url, prefix) + "  userValidationRules: [{expression: 'user.'}]": "compilation failed",
		head + "anonymous: {enabled: false}":                                  "nodes probe /livez and /readyz",
		head + "anonymous: {enabled: true, conditions: [{path: /livez}]}":     "nodes probe /livez and /readyz",
	} {
		if _, err := open(t, content); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.300s\n%v, want %s", content, err, want)
		}
	}
	if _, err := open(t, "\ufeff"+strings.ReplaceAll(entry(url, prefix), "\n", "\r\n")); err != nil {
		t.Errorf("saved on Windows: %v", err)
	}
}

func TestTokensOfIssuers(t *testing.T) {
	team, bare, stranger := oidctest.New(t), oidctest.New(t), oidctest.New(t)
	f := start(t, head+"jwt:\n"+bare.Entry("")+team.Entry("team:")+"  claimValidationRules: [{expression: '!has(claims.gone)', message: has left}]\n")
	type claims = oidctest.Claims
	for _, c := range []struct{ token, want string }{
		{team.Token(claims{"groups": []string{"dev", "system:masters"}}), "team:alice[team:dev team:system:masters]"},
		{bare.Token(claims{"groups": "dev"}), "alice[dev]"},
		{team.Token(claims{"aud": "other"}), `expected audience "muster"`},
		{team.Token(claims{"exp": 1}), "token is expired"},
		{team.Token(claims{"gone": true}), "has left"},
		{stranger.Token(nil), "is not in the authentication configuration"},
		{bare.Token(claims{"iss": team.URL}), "failed to verify id token signature"},
		{bare.Token(claims{"groups": []string{"dev", "system:masters"}}), `has the user or group "system:masters"`},
		{bare.Token(claims{"groups": "muster:servers"}), `has the user or group "muster:servers"`},
		{bare.Token(claims{"sub": "system:kube-scheduler"}), `has the user or group "system:kube-scheduler"`},
		{bare.Token(claims{"sub": ""}), "has an empty username"},
	} {
		f.becomes(c.token, c.want)
	}
	team.NewKey()
	f.becomes(team.Token(nil), "team:alice[]")
}

func TestFailingIssuerDoesNotAffectOthers(t *testing.T) {
	t.Parallel()
	good, slow, huge, down := oidctest.New(t), oidctest.New(t), oidctest.New(t), oidctest.New(t)
	slow.BeforeKeys.Store(new(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { <-t.Context().Done() })))
	huge.BeforeKeys.Store(new(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = fmt.Fprint(w, strings.Repeat(" ", 2<<20)) })))
	nowhere := strings.Replace(down.Entry("down:"), "audiences:", "discoveryURL: '"+down.URL+"/gone', audiences:", 1)
	f := start(t, head+"jwt:\n"+nowhere+slow.Entry("slow:")+huge.Entry("huge:")+good.Entry("good:"))

	left, answer, token := make(chan struct{}), make(chan string, 1), slow.Token(nil)
	go func() { answer <- f.who(fairness.WithSeat(t.Context(), func() { close(left) }), token) }()
	<-left
	f.becomes(good.Token(nil), "good:alice")
	f.becomes(huge.Token(nil), "too large")
	f.becomes(down.Token(nil), "404 Not Found")
	if got := <-answer; !strings.HasPrefix(got, "refused") {
		t.Errorf("of the issuer that does not answer: %s", got)
	}
	f.await("muster_login_issuer_found 0", f.metrics)
}

func TestTheFileIsReloaded(t *testing.T) {
	t.Parallel()
	stays, goes, comes := oidctest.New(t), oidctest.New(t), oidctest.New(t)
	f := start(t, head+"jwt:\n"+stays.Entry("a:")+goes.Entry("b:"))
	remembered := goes.Token(nil)
	f.becomes(remembered, "b:alice")
	f.becomes(stays.Token(nil), "a:alice")
	stays.BeforeKeys.Store(new(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusBadGateway) })))

	oidctest.Write(t, f.file, head+"jwt: [oops")
	f.await("muster_login_config_in_force 0", f.metrics)
	f.becomes(goes.Token(nil), "b:alice")

	oidctest.Write(t, f.file, head+"anonymous: {enabled: true, conditions: [{path: /livez}, {path: /readyz}]}\njwt:\n"+stays.Entry("a:")+comes.Entry("c:"))
	f.becomes(comes.Token(nil), "c:alice")
	if got := f.who(t.Context(), remembered); !strings.Contains(got, "is not in the authentication configuration") {
		t.Errorf("of the issuer that was removed: %s", got)
	}
	f.becomes(stays.Token(nil), "a:alice") // by the key that it has
	f.await("muster_login_config_in_force 1", f.metrics)
	if f.Anonymous("/version") || !f.Anonymous("/livez") {
		t.Error("anonymous is not as the file says")
	}
}

// Whatever is sent as a token, nobody gets in.
func FuzzVerify(f *testing.F) {
	for _, seed := range []string{"", "..", "a.b.c.d", "e30.e30.", "x.bnVsbA.x", "x.eyJpc3MiOjF9.x", "x.eyJleHAiOjFlOTk5fQ.x"} {
		f.Add(seed)
	}
	file := filepath.Join(f.TempDir(), "login.yaml")
	oidctest.Write(f, file, head)
	issuers, err := oidc.Open(oidc.Config{File: file, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		f.Fatal(err)
	}
	f.Fuzz(func(t *testing.T, token string) {
		_, ours, err := issuers.Verify(t.Context(), token)
		if _, expires := issuers.Expires(token); (ours && err == nil) || expires {
			t.Errorf("%q is taken", token)
		}
	})
}
