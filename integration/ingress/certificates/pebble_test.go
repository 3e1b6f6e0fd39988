package certificates_test

import (
	"bytes"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/letsencrypt/pebble/v2/acme"
	"github.com/letsencrypt/pebble/v2/ca"
	"github.com/letsencrypt/pebble/v2/db"
	"github.com/letsencrypt/pebble/v2/va"
	"github.com/letsencrypt/pebble/v2/wfe"
	"github.com/miekg/dns"
)

// The external account that Pebble knows.
const (
	accountID  = "shop"
	accountKey = "c2VjcmV0LXNlY3JldC1zZWNyZXQtc2VjcmV0LXNlY3JldA"
)

// pebble is Let's Encrypt's server for tests, on loopback.
type pebble struct {
	*httptest.Server
	roots *x509.CertPool

	mu sync.Mutex
	// orders are all that were asked for, and checks counts the challenges that it was told of.
	orders []acme.Order
	checks int
	// instead answers a request in Pebble's place if it returns true. The order is that of the request.
	instead func(w http.ResponseWriter, r *http.Request, order acme.Order) bool
	// unknown are the names that have no address.
	unknown []string
	// txt responds to queries for TXT records, if it is set.
	txt dns.Handler
}

// TestMain configures Pebble, because parallel tests cannot call t.Setenv.
func TestMain(m *testing.M) {
	for name, value := range map[string]string{"PEBBLE_VA_NOSLEEP": "1", "PEBBLE_WFE_NONCEREJECT": "0", "PEBBLE_AUTHZREUSE": "100"} {
		if err := os.Setenv(name, value); err != nil {
			panic(err)
		}
	}
	http.DefaultTransport = &duck
	m.Run()
}

// newPebble starts one that looks for challenges at a port of loopback.
func newPebble(t *testing.T, port int, needsAccount bool) *pebble {
	quiet, store, p := log.New(io.Discard, "", 0), db.NewMemoryStore(), &pebble{roots: x509.NewCertPool()}
	if err := store.AddExternalAccountKeyByID(accountID, accountKey); err != nil {
		t.Fatal(err)
	}
	authority := ca.New(quiet, store, "", "ecdsa", 0, 1, map[string]ca.Profile{"default": {ValidityPeriod: 90 * 24 * 3600}})
	p.roots.AddCert(authority.GetRootCert(0).Cert)
	front := wfe.New(quiet, store, va.New(quiet, port, 0, true, p.serveDNS(t), store), authority, []string{"pebble.test"}, true, needsAccount, 0, 0)
	p.Server = httptest.NewTLSServer(p.watch(front.Handler()))
	t.Cleanup(p.Close)
	return p
}

// description is what an administrator writes of it.
func (p *pebble) description() map[string][]byte {
	return map[string][]byte{
		"directory": []byte(p.URL + wfe.DirectoryPath), "email": []byte("ops@example.com"),
		"ca.crt": pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: p.Certificate().Raw}),
	}
}

func (p *pebble) watch(next http.Handler) http.Handler {
	// Pebble's handlers lock orders and authorizations in opposite orders, so they take turns.
	var turn sync.Mutex
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var order acme.Order
		if r.URL.Path == "/order-plz" {
			order = orderIn(r)
		}
		p.mu.Lock()
		if len(order.Identifiers) > 0 {
			p.orders = append(p.orders, order)
		}
		if strings.HasPrefix(r.URL.Path, "/chalZ/") {
			p.checks++
		}
		instead := p.instead
		p.mu.Unlock()
		if instead == nil || !instead(w, r, order) {
			turn.Lock()
			defer turn.Unlock()
			next.ServeHTTP(w, r)
		}
	})
}

func orderIn(r *http.Request) (order acme.Order) {
	body, _ := io.ReadAll(r.Body)
	r.Body = io.NopCloser(bytes.NewReader(body))
	var signed struct{ Payload string }
	_ = json.Unmarshal(body, &signed)
	payload, _ := base64.RawURLEncoding.DecodeString(signed.Payload)
	_ = json.Unmarshal(payload, &order)
	return order
}

// with reads or changes it between two requests.
func (p *pebble) with(do func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	do()
}

func isFor(order acme.Order, host string) bool {
	return slices.ContainsFunc(order.Identifiers, func(i acme.Identifier) bool { return i.Value == host })
}

// ordered returns the orders for a host, if they are so many.
func (p *pebble) ordered(t *testing.T, host string, want int) (orders []acme.Order) {
	t.Helper()
	p.with(func() {
		orders = slices.DeleteFunc(slices.Clone(p.orders), func(o acme.Order) bool { return !isFor(o, host) })
	})
	if len(orders) != want {
		t.Fatalf("%d orders for %s, want %d", len(orders), host, want)
	}
	return orders
}

// serveDNS leads names to loopback, and returns its own address.
func (p *pebble) serveDNS(t *testing.T) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { listener.Close() })
	go func() {
		_ = dns.ActivateAndServe(listener, nil, dns.HandlerFunc(func(w dns.ResponseWriter, query *dns.Msg) {
			answer, q := new(dns.Msg).SetReply(query), query.Question[0]
			var txt dns.Handler
			p.with(func() { txt = p.txt })
			if txt != nil && q.Qtype == dns.TypeTXT {
				txt.ServeDNS(w, query)
				return
			}
			p.with(func() {
				if q.Qtype == dns.TypeA && !slices.Contains(p.unknown, strings.TrimSuffix(q.Name, ".")) {
					answer.Answer = []dns.RR{&dns.A{Hdr: dns.RR_Header{Name: q.Name, Rrtype: dns.TypeA, Class: dns.ClassINET}, A: net.IPv4(127, 0, 0, 1)}}
				}
			})
			_ = w.WriteMsg(answer)
		}))
	}()
	return listener.Addr().String()
}
