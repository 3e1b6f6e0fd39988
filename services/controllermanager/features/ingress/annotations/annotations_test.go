package annotations_test

import (
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"

	"github.com/musterhq/muster/services/controllermanager/features/ingress/annotations"
)

var rewrite = flag.Bool("rewrite", false, "write the table into the manual")

type nothing struct{}

func (nothing) Secret(string) *corev1.Secret       { return nil }
func (nothing) ConfigMap(string) *corev1.ConfigMap { return nil }

func parse(name, value string) *annotations.Settings {
	return annotations.Parse(&networkingv1.Ingress{Annotations: map[string]string{annotations.Prefix + name: value}}, nothing{}, false)
}

// The table is the end of its page.
func TestManualHasTheTable(t *testing.T) {
	const page, head = "../../../../../docs/reference/ingress-annotations.md", "| Annotation | Support | Notes |\n|---|---|---|\n"
	text, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	want, _, _ := strings.Cut(string(text), head)
	want += head
	for _, a := range annotations.Table() {
		mark := map[bool]string{true: " †"}[a.Guards]
		want += fmt.Sprintf("| `%s`%s | %s | %s |\n", a.Name, mark, a.Support, strings.NewReplacer("$", `\$`, "*", `\*`).Replace(a.Advice))
	}
	if *rewrite {
		if err := os.WriteFile(page, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	} else if diff := cmp.Diff(want, string(text)); diff != "" {
		t.Errorf("run this test with -rewrite:\n%s", diff)
	}
}

func TestNoAnnotationIsDropped(t *testing.T) {
	names := map[string]bool{"": true}
	for _, a := range annotations.Table() {
		if names[a.Name] || a.Advice == "" {
			t.Errorf("%s is there twice, or has no advice", a.Name)
		}
		names[a.Name] = true
		s := parse(a.Name, "(\x00"+strings.Repeat("long ", 1000))
		if len(s.Findings) == 0 || !strings.HasPrefix(s.Findings[0].Message, a.Name) || len(s.Findings[0].Message) > 1024 || s.Closed != a.Guards {
			t.Errorf("%s with a value that means nothing: closed is %v, and its author is told %.200v", a.Name, s.Closed, s.Findings)
		}
	}
	for _, a := range annotations.Table() {
		if !names[a.Needs] {
			t.Errorf("%s needs %s, which there is not", a.Name, a.Needs)
		}
	}
}

func TestSnippetsThatMayDenyClose(t *testing.T) {
	for text, closes := range map[string]bool{
		`more_set_headers "A: b; deny all";`:                          false,
		"# deny all;\nadd_header A 'b' always;\ngzip on;":             false,
		"proxy_set_header Upgrade $http_upgrade; send_timeout 1m;":    false,
		"proxy_ssl_verify off;":                                       false,
		"proxy_ssl_verify on;":                                        true,
		`proxy_set_header X-User "";`:                                 true,
		"add_header A b; deny all;":                                   true,
		"add_header A b#; deny all;":                                  true,
		`add_header A b"; deny all; add_header C d";`:                 true,
		"add_header A b;\nreturn 403":                                 true,
		"if ($request_method = POST) { add_header A b; }":             true,
		"rewrite ^/admin /login;":                                     true,
		"access_by_lua_block { ngx.exit(403) }":                       true,
		`"deny" all;`:                                                 true,
		"add_header A \"line\\\n\"; deny all; add_header B \"more\";": true,
	} {
		if s := parse("configuration-snippet", text); s.Closed != closes || len(s.Findings) != 1 {
			t.Errorf("%s: closed is %v; %v", text, s.Closed, s.Findings)
		}
	}
}

func TestClientCannotChooseTheAuthServer(t *testing.T) {
	for url, want := range map[string]string{
		"http://auth.id.svc:4180/check?to=https://$host": "fixed", "$scheme://auth$request_uri": "fixed", "http://[::1]/": "fixed",
		"https://$host/auth": "own", "https://${host}:8443": "own", "$scheme://$http_host$uri": "own",
		"http://$host.id.test/": "closed", "http://auth$args": "closed", "http://$arg_x/": "closed", "http://auth/$http_x": "closed", "/auth": "closed",
		"http://auth$uri_x": "closed", "http://a@auth/": "closed", "ftp://auth/": "closed",
	} {
		got := "fixed"
		if s := parse("auth-url", url); s.Closed {
			got = "closed"
		} else if s.AuthURLUsesHost() {
			got = "own"
		}
		if got != want {
			t.Errorf("%s is %s, want %s", url, got, want)
		}
	}
}

func TestOurOwnAnnotationsAreCheckedToo(t *testing.T) {
	for key, want := range map[string]string{
		"muster.io/certificate": "false []", "notmuster.io/a": "false []", "muster.io/certficate": "supports muster.io/certificate,",
		"ingress.muster.io/certificate": "is unknown", "muster.io/health-check-path": "on the backend's Service",
		"muster.io/auth-url": "true [{UnknownAnnotation muster.io/auth-url is unknown: use nginx.",
	} {
		s := annotations.Parse(&networkingv1.Ingress{Annotations: map[string]string{key: "a"}}, nothing{}, false)
		if got := fmt.Sprint(s.Closed, s.Findings); !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", key, got, want)
		}
	}
}

func TestCompression(t *testing.T) {
	for value, want := range map[string]*bool{"true": new(true), " false": new(false), "gzip": nil} {
		ing := &networkingv1.Ingress{Annotations: map[string]string{"muster.io/compression": value}}
		s := annotations.Parse(ing, nothing{}, false)
		if !cmp.Equal(s.Route.Compression, want) || s.Closed || (len(s.Findings) == 1) != (want == nil) {
			t.Errorf("%q: compression is %v, closed is %v; %v", value, s.Route.Compression, s.Closed, s.Findings)
		}
	}
}

func TestBounds(t *testing.T) {
	for n, want := range map[int]int{100: 100, 101: 0} {
		if got := len(parse("server-alias", strings.Repeat("a.test,", n)).Aliases); got != want {
			t.Errorf("of %d aliases %d are taken", n, got)
		}
	}
	for size, want := range map[int]bool{120 << 10: false, 130 << 10: true} {
		if s := parse("upstream-hash-by", strings.Repeat("x", size)); s.Closed != want {
			t.Errorf("%d bytes: closed is %v", size, s.Closed)
		}
	}
}

func TestResponseAnnotationsAreAppliedOrExplained(t *testing.T) {
	for _, test := range [][3]string{
		{"proxy-cookie-path", `"/" '/app'`, "{{[{/ }]} {[{/app }]}}"},
		{"proxy-cookie-path", `/ "/app`, "without quotes"},
		{"proxy-cookie-path", `/ "/; Secure"`, "set them in the backend"},
		{"default-backend", "other/pages", "in this Ingress's namespace"},
		{"default-backend", "pages.other.svc", "in this Ingress's namespace"},
	} {
		s := parse(test[0], test[1])
		if got := fmt.Sprint(s.Findings, s.Route.Relocation.CookiePath); !strings.Contains(got, test[2]) {
			t.Errorf("%s: %s gives %s", test[0], test[1], got)
		}
	}
	for from, want := range map[string]int{"default": 1, "off": 0, "~a": 1, "/a": 0} {
		given := map[string]string{annotations.Prefix + "proxy-redirect-from": from, annotations.Prefix + "proxy-redirect-to": "/b"}
		if s := annotations.Parse(&networkingv1.Ingress{Annotations: given}, nothing{}, false); len(s.Findings) != want {
			t.Errorf("a redirect from %s: %v", from, s.Findings)
		}
	}
}
