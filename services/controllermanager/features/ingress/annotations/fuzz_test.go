package annotations_test

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"

	"github.com/musterhq/muster/internal/model/ingressconfig"
	"github.com/musterhq/muster/services/controllermanager/features/ingress/annotations"
)

// anyObject is the content of every Secret and ConfigMap.
type anyObject string

func (o anyObject) Secret(string) *corev1.Secret {
	return &corev1.Secret{Type: ingressconfig.HeadersSecretType, Data: map[string][]byte{"auth": []byte(o), "ca.crt": []byte(o)}}
}

func (o anyObject) ConfigMap(string) *corev1.ConfigMap {
	return &corev1.ConfigMap{Data: map[string]string{"X-Name": string(o)}}
}

// FuzzParse reads annotations from NAME=VALUE|NAME=VALUE. A name without a slash gets ingress-nginx's prefix.
func FuzzParse(f *testing.F) {
	for _, a := range annotations.Table() {
		f.Add(a.Name+"=true|"+a.Needs+"=1", "")
	}
	for _, seed := range []string{
		"allowlist-source-range=192.0.2.0/24, 2001:db8::1|denylist-source-range=192.0.2.1|satisfy=any|limit-rps=5",
		"auth-type=basic|auth-secret=shop/users|auth-realm=Shop",
		"auth-url=https://$host/check?u=$request_uri|auth-signin=https://a.example/in|auth-proxy-set-headers=h|auth-response-headers=X-A,X-B",
		"rewrite-target=https://a.example:8443/${1}/$2|proxy-body-size=8m|proxy-read-timeout=30s|proxy-next-upstream=error http_502",
		"permanent-redirect=$scheme://a.example$request_uri|proxy-cookie-path=/a '/b'|proxy-redirect-from=http://a/|proxy-redirect-to=/",
		"enable-cors=true|cors-allow-origin=https://*.a.example|mirror-target=https://a.example$request_uri|server-alias=*.a.example,b.example",
		"configuration-snippet=add_header A 'b;'; # c\nexpires 1d;|custom-headers=h|upstream-hash-by=$http_a${remote_addr}",
		ingressconfig.ResponseHeadersKey + `={"X-A": "b", "Server": ""}|` + ingressconfig.RequestHeadersKey + "=h",
		ingressconfig.RegexRedirectsKey + `=[{"regex": "/old/(.*)", "replacement": "/new/$1", "permanent": true}]`,
	} {
		f.Add(seed, "user:{SHA}2jmj7l5rSw0yVb/vlWAYkK/YBwk=")
	}
	f.Fuzz(func(t *testing.T, text, object string) {
		if !utf8.ValidString(text) {
			t.Skip()
		}
		given := map[string]string{}
		for pair := range strings.SplitSeq(text, "|") {
			name, value, _ := strings.Cut(pair, "=")
			if !strings.Contains(name, "/") {
				name = annotations.Prefix + name
			}
			given[name] = value
		}
		ing := &networkingv1.Ingress{Namespace: "shop", Annotations: given}
		s := annotations.Parse(ing, anyObject(object), true)
		for _, finding := range s.Findings {
			if len(finding.Message) > 1024 || !utf8.ValidString(finding.Message) {
				t.Errorf("the finding %q does not fit into an event", finding.Message)
			}
		}
		if !s.Closed {
			checkGuards(t, given, s)
			checkRoute(t, &s.Route)
		}
	})
}

// checkGuards fails if an Ingress is served without a restriction that it requests.
func checkGuards(t *testing.T, given map[string]string, s *annotations.Settings) {
	var access ingressconfig.Access
	if s.Route.Access != nil {
		access = *s.Route.Access
	}
	_, choosesVerification := given[annotations.Prefix+"auth-tls-verify-client"]
	for name, applies := range map[string]bool{
		"allowlist-source-range": len(access.Allow) > 0,
		"whitelist-source-range": len(access.Allow) > 0,
		"denylist-source-range":  len(access.Deny) > 0,
		"auth-type":              access.Basic != nil,
		"auth-secret":            access.Basic != nil,
		"auth-url":               access.External != nil,
		"auth-tls-secret":        s.ClientCertificate != nil || choosesVerification,
	} {
		if _, requested := given[annotations.Prefix+name]; requested && !applies {
			t.Errorf("the Ingress is served without %s", name)
		}
	}
}

// checkRoute fails if a proxy could not read a route, or would send an invalid header.
func checkRoute(t *testing.T, route *ingressconfig.Route) {
	encoded, err := json.Marshal(route)
	if err != nil {
		t.Fatal(err)
	}
	if err := json.Unmarshal(encoded, new(ingressconfig.Route)); err != nil {
		t.Errorf("the route %s is unreadable: %v", encoded, err)
	}
	for _, h := range slices.Concat(route.Filters.RequestHeaders.Set, route.Filters.ResponseHeaders.Set) {
		if err := ingressconfig.CheckHeader(h.Name, h.Value); err != nil {
			t.Error(err)
		}
	}
}
