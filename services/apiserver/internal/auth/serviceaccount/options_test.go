package serviceaccount_test

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/services/apiserver/internal/auth/serviceaccount"
	"github.com/musterhq/muster/services/apiserver/internal/objects/objectstest"
)

func (r rig) server(key []byte, options serviceaccount.Options) *serviceaccount.Tokens {
	r.Helper()
	tokens, err := serviceaccount.New(serviceaccount.Config{Replica: r.replica, Keys: r.tokens(key).Keys(), Options: options})
	if err != nil {
		r.Fatal(err)
	}
	return tokens
}

func (r rig) claims(token string) (claims jwt.Claims) {
	r.Helper()
	parsed, err := jwt.ParseSigned(token, []jose.SignatureAlgorithm{jose.ES256})
	if err == nil {
		err = parsed.UnsafeClaimsWithoutVerification(&claims)
	}
	if err != nil {
		r.Fatal(err)
	}
	return claims
}

// The verifier shares only the key with the issuer, like another server, or the same server after a restart or a restore.
func TestTokensOutliveTheirOptions(t *testing.T) {
	r := newRig(t)
	key := newKey(t)
	all := []serviceaccount.Options{
		{},
		{Issuers: []string{"https://a.example"}},
		{Issuers: []string{"https://b.example", "https://a.example"}},
		{Issuers: []string{"https://c.example"}, Audiences: []string{"api", "k3s"}},
		{Audiences: []string{"other"}},
	}
	for _, before := range all {
		issuer := r.server(key, before)
		for token, want := range map[string]bool{
			r.issue(issuer, 3607, to("Pod", "pod")):                        true,
			r.issue(issuer, 3600, to("Pod", "pod"), issuer.Audiences()[0]): true,
			r.issue(issuer, 3600, to("Pod", "pod"), "vault"):               false,
			r.issue(r.server(newKey(t), before), 3607, to("Pod", "pod")):   false,
		} {
			for _, after := range all {
				verifier := r.server(key, after)
				recognized := verifier.Recognizes(token)
				_, _, err := verifier.Verify(t.Context(), token, nil)
				if (recognized && err == nil) != want {
					t.Errorf("%+v with %+v: recognized %v, error %v", r.claims(token), after, recognized, err)
				}
			}
		}
	}
}

func TestTokenGainsNoNamedAudience(t *testing.T) {
	r := newRig(t)
	key := newKey(t)
	token := r.issue(r.server(key, serviceaccount.Options{Audiences: []string{"api"}}), 3600, nil)
	vault := []string{"vault"}
	if _, _, err := r.server(key, serviceaccount.Options{Audiences: vault}).Verify(t.Context(), token, vault); err == nil {
		t.Error("a token for the API is valid for vault")
	}
}

func TestCustomIssuer(t *testing.T) {
	r := rig{t, objectstest.NewReplica()}
	r.put("serviceaccounts", &corev1.ServiceAccount{Namespace: "default", Name: "robot"})
	tokens := r.server(newKey(t), serviceaccount.Options{Issuers: []string{"https://a.example"}, KeysURI: "https://keys.example"})
	const want = "https://a.example"
	claims := r.claims(r.issue(tokens, 3600, nil))
	if claims.Issuer != want || !claims.Audience.Contains(want) {
		t.Errorf("claims %+v, want %s", claims, want)
	}
	response := httptest.NewRecorder()
	tokens.Documents("server:6443")[serviceaccount.ConfigurationPath].ServeHTTP(response, new(http.Request))
	if !strings.Contains(response.Body.String(), `"issuer":"`+want+`","jwks_uri":"https://keys.example"`) {
		t.Errorf("document %s, want %s", response.Body, want)
	}
}

func TestLifetimeOptions(t *testing.T) {
	r := newRig(t)
	for want, options := range map[time.Duration]serviceaccount.Options{
		365 * 24 * time.Hour: {Audiences: []string{"api"}},
		3607 * time.Second:   {NoExtension: true},
		time.Hour:            {MaxLifetime: time.Hour},
	} {
		claims := r.claims(r.issue(r.server(newKey(t), options), 3607, to("Pod", "pod")))
		if got := claims.Expiry.Time().Sub(claims.IssuedAt.Time()); got != want {
			t.Errorf("%+v: lifetime %v, want %v", options, got, want)
		}
	}
}

func TestInvalidOptions(t *testing.T) {
	for _, options := range []serviceaccount.Options{
		{Issuers: []string{""}}, {Issuers: []string{"a", "a"}}, {Issuers: []string{"https://a b"}}, {Issuers: []string{"kubernetes/serviceaccount"}},
		{Audiences: []string{"a", ""}}, {KeysURI: "http://a.example"}, {MaxLifetime: time.Minute},
	} {
		if options.Validate() == nil {
			t.Errorf("%+v is accepted", options)
		}
	}
}
