package access_test

import (
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/musterhq/muster/internal/model/ingressconfig"
	"github.com/musterhq/muster/services/ingress/access"
)

func wrap(t *testing.T, g *access.Guards, name string, a ingressconfig.Access) http.Handler {
	t.Helper()
	h, err := g.Wrap(ingressconfig.Source{Name: name}, &a, http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	if err != nil {
		t.Fatal(err)
	}
	return h
}

// status is the answer to a client, with a name and a password if it has them.
func status(h http.Handler, client string, credentials ...string) int {
	w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "/", nil)
	r.RemoteAddr = client
	if len(credentials) > 0 {
		r.SetBasicAuth(credentials[0], credentials[1])
	}
	h.ServeHTTP(w, r)
	return w.Code
}

const somebody = "10.0.0.1:1"

func TestAddresses(t *testing.T) {
	h := wrap(t, &access.Guards{}, "a", ingressconfig.Access{
		Allow: []netip.Prefix{netip.MustParsePrefix("10.0.0.0/8"), netip.MustParsePrefix("fe80::/10")}, Deny: []netip.Prefix{netip.MustParsePrefix("10.0.0.9/32")}, Any: true,
	})
	for client, want := range map[string]int{
		somebody: 200, "[::ffff:10.0.0.1]:1": 200, "[fe80::1%eth0]:1": 200, "10.0.0.9:1": 403, "[::ffff:10.0.0.9]:1": 403, "11.0.0.1:1": 403, "nowhere": 403,
	} {
		if got := status(h, client); got != want {
			t.Errorf("%s gets %d, want %d", client, got, want)
		}
	}
}

// The hashes were made by OpenSSL, libxcrypt and Python.
func TestHashes(t *testing.T) {
	for _, hash := range []string{
		"$apr1$abcdefgh$h9FWgUz3n9YxylKLlR5SQ/",
		"$1$abcdefgh$cHJi5PXp/ki/ktXzqlk6I1",
		"$5$abcdefgh$gruCpC7VkOTspMQTTSAR8mtlO9Upms.fwqE5y16JVM.",
		"$6$abcdefgh$ltjgWl6579NluT/Vi1nwEvcil.G5Nbc4NiXZaNGStk8PSwGfQv72N2CKPPrVACtLtip/cZ/1GM/O6IND4WQhG.",
		"$2y$04$abcdefghijklmnopqrstuu2r9OfJnfCsdneAXAGHnS4UpFFP8WIrW",
		"$6$rounds=1000$salt$HNxBeBnDfSfUrTj6KiLnmd7tGCvHEmcExh8kl/S0cZ5WrCciNZgfhbpkeFQ4JfkHX.8vPq45lY0iINnCx1Lkm.",
		"{SHA}5en6G6MezRroT3XKqkdPOmY/BfQ=",
		"{SSHA}gVK8WC9YyFT1gMsQHTGCgT3sSv5zYWx0",
		"{PLAIN}secret",
	} {
		h := wrap(t, &access.Guards{}, "a", ingressconfig.Access{Basic: &ingressconfig.BasicAuth{Users: map[string]string{"ann": hash}}})
		for _, try := range []struct {
			name, password string
			want           int
		}{{"ann", "secret", 200}, {"ann", "secret", 200}, {"ann", "Secret", 401}, {"ann", "", 401}, {"ann", hash, 401}, {"bob", "secret", 401}} {
			if got := status(h, somebody, try.name, try.password); got != try.want {
				t.Errorf("%s: %+v gets %d", hash, try, got)
			}
		}
	}
}

func TestWhatCannotBeCheckedIsRefused(t *testing.T) {
	users := func(hash string) ingressconfig.Access {
		return ingressconfig.Access{Basic: &ingressconfig.BasicAuth{Users: map[string]string{"ann": hash}}}
	}
	for name, a := range map[string]ingressconfig.Access{
		"DES":          users("abNANd1rDfiNc"),
		"no hash":      users(""),
		"dear bcrypt":  users("$2y$31$" + strings.Repeat("a", 53)),
		"many rounds":  users("$5$rounds=999999999$salt$" + strings.Repeat("a", 43)),
		"no user":      {Basic: &ingressconfig.BasicAuth{}},
		"no authority": {Certificate: &ingressconfig.ClientCertificate{}},
		"no time":      {Limits: &ingressconfig.Limits{Rates: []ingressconfig.Rate{{Requests: 1, Burst: 1}}}},
	} {
		if _, err := (&access.Guards{}).Wrap(ingressconfig.Source{}, &a, nil); err == nil {
			t.Errorf("%s: no error", name)
		}
	}
}

func TestRates(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := &access.Guards{}
		limited := ingressconfig.Access{Limits: &ingressconfig.Limits{Rates: []ingressconfig.Rate{{Requests: 1, Per: time.Minute, Burst: 8}, {Requests: 2, Per: time.Second, Burst: 5}}}}
		passes := func(what, name, client string, want int) {
			t.Helper()
			h, got := wrap(t, g, name, limited), 0 // anew each time, as after a change of the route
			for range 20 {
				if status(h, client) == http.StatusOK {
					got++
				}
			}
			if got != want {
				t.Errorf("%s: %d requests pass, want %d", what, got, want)
			}
		}
		passes("at first", "a", somebody, 5)
		passes("at once again", "a", somebody, 0)
		passes("of another client", "a", "10.0.0.2:1", 5)
		passes("for another Ingress", "b", somebody, 5)
		time.Sleep(time.Second)
		passes("a second later", "a", somebody, 2)
		time.Sleep(10 * time.Second)
		passes("what the minute has left", "a", somebody, 1)
	})
}

func TestUnreachableAuthServerDeniesAll(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }))
	defer server.Close()
	h := wrap(t, &access.Guards{}, "a", ingressconfig.Access{External: &ingressconfig.ExternalAuth{URL: ingressconfig.Template{Parts: []ingressconfig.Part{{Text: server.URL}}}}})
	if got := status(h, somebody); got != http.StatusInternalServerError {
		t.Errorf("got %d", got)
	}
}

func TestAddressesOfOnePrefixShareALimit(t *testing.T) {
	limits := &ingressconfig.Limits{Status: 429, Rates: []ingressconfig.Rate{{Requests: 1, Per: time.Hour, Burst: 1, IPv6Prefix: 64}}}
	h := wrap(t, &access.Guards{}, "a", ingressconfig.Access{Limits: limits})
	for _, c := range []struct {
		client string
		want   int
	}{{"[2001:db8::1]:1", 200}, {"[2001:db8::2]:1", 429}, {"[2001:db8:0:1::1]:1", 200}, {"10.0.0.1:1", 200}, {"10.0.0.2:1", 200}} {
		if got := status(h, c.client); got != c.want {
			t.Errorf("%s gets %d, want %d", c.client, got, c.want)
		}
	}
}
