package dns01

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
)

const token = "01234567-89ab-cdef-0123-456789abcdef"

// api replaces the default transport, which all HTTP providers use, so that no request leaves the process.
type api func(request string) (status int, body string)

func (a api) RoundTrip(r *http.Request) (*http.Response, error) {
	var sent []byte
	if r.Body != nil {
		sent, _ = io.ReadAll(r.Body)
	}
	status, body := a(strings.Join([]string{r.Method, r.URL.String(), r.Header.Get("Authorization"), string(sent)}, " "))
	if status == 0 {
		return nil, errors.New("connection refused")
	}
	w := httptest.NewRecorder()
	w.WriteHeader(status)
	_, _ = w.WriteString(body)
	return w.Result(), nil
}

func (a api) install(t *testing.T) {
	original := http.DefaultTransport
	http.DefaultTransport = a
	t.Cleanup(func() { http.DefaultTransport = original })
}

func httpProvider(t *testing.T, name string) *Config {
	if name == "porkbun" {
		return configure(t, "dns-provider=porkbun", "zones=a.test", "api-key=pk1_key", "api-secret-key="+token)
	}
	return configure(t, "dns-provider="+name, "zones=a.test", "api-token="+token+"\n")
}

func succeed(request string) (int, string) {
	switch {
	case strings.Contains(request, "duckdns.org/update"):
		return 200, "OK\n"
	case strings.Contains(request, "porkbun.com"):
		return 200, `{"status": "SUCCESS"}`
	case strings.Contains(request, "/zones?"):
		return 200, `{"result": [{"id": "z", "name": "a.test"}]}`
	case strings.Contains(request, "/dns_records?"):
		return 200, `{"result": [{"id": "other", "type": "TXT", "content": "\"one more\""}, {"id": "r", "type": "TXT", "content": "\"one\""}]}`
	}
	return 200, `{"result": {"id": "r", "type": "TXT", "name": "_acme-challenge.a.test", "content": "\"one\""}}`
}

func TestHTTPProviders(t *testing.T) {
	for _, c := range []struct {
		name           string
		record         Record
		create, remove []string // parts of the last request
	}{
		{"cloudflare", challenge, []string{"POST https://api.cloudflare.com/client/v4/zones/z/dns_records Bearer " + token + " ", `"name":"_acme-challenge"`, `\"one\"`}, []string{"DELETE ", "/zones/z/dns_records/r "}},
		{"porkbun", challenge, []string{"/dns/create/a.test ", `"apikey":"pk1_key"`, `"secretapikey":"` + token, `"content":"one"`}, []string{"/deleteByNameType/a.test/TXT/_acme-challenge "}},
		{"duckdns", Record{"me.duckdns.org", "_acme-challenge.x.me.duckdns.org", "one"}, []string{"?domains=me.duckdns.org&token=" + token + "&txt=one"}, []string{"clear=true", "txt=one"}},
	} {
		var last string
		api(func(request string) (int, string) { last = request; return succeed(request) }).install(t)
		check := func(err error, parts []string) {
			for _, part := range parts {
				if err != nil || !strings.Contains(last, part) {
					t.Errorf("%s: %v; the request %s must contain %s", c.name, err, last, part)
				}
			}
		}
		check(httpProvider(t, c.name).Create(t.Context(), c.record), c.create)
		check(httpProvider(t, c.name).Remove(t.Context(), c.record), c.remove)
	}
}

func TestErrorsOmitCredentials(t *testing.T) {
	for _, name := range []string{"cloudflare", "porkbun", "duckdns"} {
		for status, remedy := range map[int]string{0: "must be able to reach the DNS provider", 403: "the credentials may update the DNS zone a.test"} {
			api(func(string) (int, string) {
				return status, `{"errors": [{"message": "invalid ` + token + strings.Repeat(" padding", 1000) + `"}]}`
			}).install(t)
			err := httpProvider(t, name).Create(t.Context(), challenge)
			expect(t, err, remedy)
			if err == nil || strings.Contains(err.Error(), token[:8]) || len(err.Error()) > 2*maxErrorBytes {
				t.Errorf("%s: %v", name, err)
			}
		}
	}
}

func TestAFailedCloudflareLookupIsNotARemoval(t *testing.T) {
	api(func(request string) (int, string) {
		if strings.Contains(request, "/dns_records?") {
			return 429, `{}`
		}
		return succeed(request)
	}).install(t)
	expect(t, httpProvider(t, "cloudflare").Remove(t.Context(), challenge), "status 429")
}

func TestAProviderThatIgnoresTheContextTimesOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		api(func(string) (int, string) { <-t.Context().Done(); return 0, "" }).install(t)
		expect(t, httpProvider(t, "porkbun").Create(t.Context(), challenge), "deadline exceeded")
	})
}
