package issuer

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
)

func described(pairs ...string) *corev1.Secret {
	s := &corev1.Secret{Data: map[string][]byte{}}
	for i := 0; i < len(pairs); i += 2 {
		s.Data[pairs[i]] = []byte(pairs[i+1])
	}
	return s
}

func TestFor(t *testing.T) {
	const url = "https://ca.test/dir"
	for _, c := range []struct {
		name   string
		secret *corev1.Secret
		want   string // the directory, or a part of the error
	}{
		{"letsencrypt", nil, builtIn["letsencrypt"]},
		{"letsencrypt-staging", described("email", "ops@example.com\n"), builtIn["letsencrypt-staging"]},
		{"letsencrypt", described("namespaces", ""), "is not allowed in namespace shop"},
		{"own", nil, "configure the issuer in Secret kube-system/acme-issuer-own"},
		{"own", described("directory", url+"\r\n", "namespaces", "blog, shop", "eab-key-id", "k", "eab-hmac-key", "a+/bcw=="), url},
		{"own", described("directory", url, "namespaces", "shopping"), "is not allowed in namespace shop"},
		{"own", described(), "the directory key (the URL of the ACME server) is missing"},
		{"own", described("directory", "http://ca.test/dir"), "directory must be a URL that begins with https://"},
		{"own", described("directory", url, "mail", "x"), "unknown key mail: valid keys are ca.crt, certificates-per-namespace, directory"},
		{"own", described("directory", url, "certificates-per-namespace", "0"), "must be a number greater than 0"},
		{"own", described("directory", url, "email", "Ops <ops@example.com>"), "email must be a single email address"},
		{"own", described("directory", url, "ca.crt", "x"), "ca.crt must be PEM-encoded certificates"},
		{"own", described("directory", url, "eab-key-id", "k"), "must be set together"},
		{"own", described("directory", url, "eab-key-id", "k", "eab-hmac-key", "!"), "must be base64-encoded"},
	} {
		i, err := For("shop", c.name, c.secret)
		if (err != nil && !strings.Contains(err.Error(), c.want)) || (err == nil && i.Directory != c.want) {
			t.Errorf("got %+v, %v; want %s", i, err, c.want)
		}
	}
}

func TestDNSIssuersServeOnlyWhatTheyName(t *testing.T) {
	for _, c := range []struct {
		keys       []string
		host, want string
	}{
		{nil, "a.test", "requires the key namespaces"},
		{[]string{"namespaces", "bank"}, "a.test", "not allowed in namespace shop"},
		{[]string{"namespaces", "bank", "wildcard-namespaces", "shop"}, "a.test", "must also be in namespaces"},
		{[]string{"namespaces", "shop"}, "x.a.test", "<nil>"},
		{[]string{"namespaces", "shop"}, "b.test", "outside the zones"},
		{[]string{"namespaces", "shop"}, "*.a.test", "to the wildcard-namespaces key"},
		{[]string{"namespaces", "shop", "wildcard-namespaces", "shop"}, "*.a.test", "<nil>"},
		{[]string{"namespaces", "shop", "wildcard-namespaces", "shop"}, "*.test", "outside the zones"},
	} {
		i, err := For("shop", "letsencrypt", described(append(c.keys, "dns-provider", "cloudflare", "api-token", "t", "zones", "a.test", "directory", "https://ca.test")...))
		if err == nil {
			err = i.CheckHost("shop", c.host)
		}
		if !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%+v: got %v", c, err)
		}
	}
}

// answer is a server that always says the same.
type answer struct {
	status           int
	retryAfter, body string
	calls            int
}

func (a *answer) RoundTrip(*http.Request) (*http.Response, error) {
	a.calls++
	return &http.Response{StatusCode: a.status, Header: http.Header{"Retry-After": {a.retryAfter}}, Body: io.NopCloser(strings.NewReader(a.body))}, nil
}

func TestRetryAfterIsHonoured(t *testing.T) {
	for _, c := range []struct {
		answer
		want time.Duration
	}{
		{answer{status: 429, retryAfter: "90"}, 90 * time.Second},
		{answer{status: 503, retryAfter: "Sat, 01 Jan 2000 02:00:00 GMT"}, 2 * time.Hour},
		{answer{status: 429, retryAfter: "-1"}, defaultRetryAfter},
		{answer{status: 429, retryAfter: "18446744073709551615"}, maxRetryAfter},
		{answer{status: 429, retryAfter: "Fri, 31 Dec 9999 00:00:00 GMT"}, maxRetryAfter},
		{answer{status: 500}, 0},
		{answer{status: 200, retryAfter: "90"}, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			tr, began := &transport{next: &c.answer}, time.Now()
			request := httptest.NewRequest(http.MethodGet, "https://ca.test/", nil)
			for _, _ = tr.RoundTrip(request); ; time.Sleep(30 * time.Second) {
				_, _ = tr.RoundTrip(request)
				if c.calls > 1 {
					break
				}
			}
			if got := time.Since(began); got != c.want {
				t.Errorf("%+v: called again after %v", c, got)
			}
		})
	}
}

func TestResponsesAreLimitedAndNeedTLS(t *testing.T) {
	server := &answer{status: 200, body: strings.Repeat("x", maxResponseBytes+1)}
	tr := &transport{next: server}
	if _, err := tr.RoundTrip(httptest.NewRequest(http.MethodGet, "http://ca.test/", nil)); err == nil || server.calls > 0 {
		t.Error("a request was sent without TLS")
	}
	resp, _ := tr.RoundTrip(httptest.NewRequest(http.MethodGet, "https://ca.test/", nil))
	if body, err := io.ReadAll(resp.Body); err == nil {
		t.Errorf("read %d bytes", len(body))
	}
}

func TestOnlyPrivateCAsGetPrivateNames(t *testing.T) {
	for directory, want := range map[string]error{
		builtIn["letsencrypt"]:                       ErrPrivateName,
		builtIn["letsencrypt-staging"]:               ErrPrivateName,
		"https://acme.zerossl.com/v2/DV90":           ErrPrivateName,
		"https://ca.example.com/acme/acme/directory": nil,
	} {
		i, err := For("shop", "any", described("directory", directory))
		if err != nil {
			t.Fatal(err)
		}
		if err := i.CheckHost("shop", "nas.lan"); !errors.Is(err, want) {
			t.Errorf("%s: got %v, want %v", directory, err, want)
		}
		if err := i.CheckHost("shop", "shop.example.com"); err != nil {
			t.Errorf("%s: %v", directory, err)
		}
	}
}
