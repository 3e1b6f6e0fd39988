//go:build long

package ssh_test

import (
	"context"
	"crypto/tls"
	"encoding/pem"
	"flag"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/johannesboyne/gofakes3"
	"github.com/johannesboyne/gofakes3/backend/s3mem"
	"github.com/letsencrypt/pebble/v2/ca"
	"github.com/letsencrypt/pebble/v2/db"
	"github.com/letsencrypt/pebble/v2/va"
	"github.com/letsencrypt/pebble/v2/wfe"
	"github.com/miekg/dns"

	"github.com/musterhq/muster/integration/framework/machines"
	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/internal/text/shell"
)

var rclone = flag.String("rclone", "", "path of rclone, whose S3 server checks signatures (default: an S3 server in memory)")

// The providers' machine has these names. The lab has no route to the real hosts.
const (
	providersAddress = "192.168.1.200"
	letsEncrypt      = "acme-v02.api.letsencrypt.org"
	providerNames    = letsEncrypt + " s3.example.com alerts.example.com"
	domain           = "shop.example.com"
	// providedSecret is the bucket's secret key.
	providedSecret = "bucket-secret"
)

// providers are what an operator rents besides machines: Let's Encrypt, a bucket, and a receiver of alerts.
type providers struct {
	machine *machines.Machine
	// trust has the CAs of the providers' own certificate and of the certificates that they issue, in PEM.
	trust string
	// domainAddress is the DNS record of the application's domain.
	domainAddress atomic.Value
	alerts        atomic.Int64
}

// newProviders serves all providers on port 443 of one machine.
func newProviders(t *testing.T, l *lab) *providers {
	p := &providers{machine: l.site.BootBare(t, "providers", providersAddress)}
	p.machine.Must(t, "systemctl stop containerd")
	routes := http.NewServeMux()
	routes.Handle(letsEncrypt+"/", p.pebble(t))
	routes.Handle("s3.example.com/", p.bucket(t))
	routes.HandleFunc("alerts.example.com/", func(http.ResponseWriter, *http.Request) { p.alerts.Add(1) })

	authority, err := pki.NewCA("providers")
	check(t, err)
	certificate, key, err := authority.Issue(pki.ServerIdentity("providers"), strings.Fields(providerNames), 24*time.Hour)
	check(t, err)
	pair, err := tls.X509KeyPair(certificate, key)
	check(t, err)
	p.trust += string(authority.CertificatePEM())
	server := httptest.NewUnstartedServer(routes)
	_ = server.Listener.Close()
	server.Listener = p.machine.Listen(t, providersAddress+":443")
	server.TLS = &tls.Config{Certificates: []tls.Certificate{pair}}
	server.StartTLS()
	t.Cleanup(server.Close)
	p.introduce(t, l.laptop)
	return p
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// introduce lets a machine resolve and trust the providers, as it would the real ones.
func (p *providers) introduce(t *testing.T, m *machines.Machine) {
	t.Helper()
	m.Must(t, fmt.Sprintf("echo '%s %s' >>/etc/hosts; printf %%s %s >/etc/ssl/certs/ca-certificates.crt",
		providersAddress, providerNames, shell.Quote(p.trust)))
}

// point sets the DNS record of the application's domain.
func (p *providers) point(t *testing.T, address string, clients ...*machines.Machine) {
	t.Helper()
	p.domainAddress.Store(address)
	for _, m := range clients {
		m.Must(t, fmt.Sprintf(`hosts=$(grep -v %[2]s /etc/hosts); printf '%%s\n' "$hosts" '%[1]s %[2]s' >/etc/hosts`, address, domain))
	}
}

// bucket returns an S3 server with the bucket "backups".
func (p *providers) bucket(t *testing.T) http.Handler {
	if *rclone == "" {
		store := s3mem.New()
		check(t, store.CreateBucket("backups"))
		return gofakes3.New(store).Server()
	}
	dir := t.TempDir()
	check(t, os.Mkdir(filepath.Join(dir, "backups"), 0o700))
	config := filepath.Join(t.TempDir(), "rclone.conf")
	ctx, stop := context.WithCancel(context.Background()) // With -keep, the server outlives the test's context.
	server := p.machine.Command(ctx, *rclone, "serve", "s3", dir, "--config", config, "--addr", providersAddress+":9000",
		"--auth-key", "operator,"+providedSecret)
	check(t, server.Start())
	t.Cleanup(func() {
		stop()
		_ = server.Wait()
	})
	p.machine.Wait(t, "curl -s "+providersAddress+":9000")
	return p.proxy(func() string { return providersAddress + ":9000" })
}

// proxy forwards requests, with their Host header, to an address in the lab.
func (p *providers) proxy(address func() string) http.Handler {
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: "lab"})
	proxy.Transport = &http.Transport{
		DisableKeepAlives: true, DisableCompression: true,
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) { return p.machine.Dial(ctx, address()) },
	}
	return proxy
}

// pebble returns Let's Encrypt's test server, which validates challenges at port 80 of the domain's address.
func (p *providers) pebble(t *testing.T) http.Handler {
	t.Setenv("PEBBLE_VA_NOSLEEP", "1")
	t.Setenv("PEBBLE_WFE_NONCEREJECT", "0")
	challenges := httptest.NewServer(p.proxy(func() string { return p.domainAddress.Load().(string) + ":80" }))
	t.Cleanup(challenges.Close)
	quiet, store := log.New(io.Discard, "", 0), db.NewMemoryStore()
	authority := ca.New(quiet, store, "", "ecdsa", 0, 1, map[string]ca.Profile{"default": {ValidityPeriod: 90 * 24 * 3600}})
	p.trust += string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: authority.GetRootCert(0).Cert.Raw}))
	validator := va.New(quiet, challenges.Listener.Addr().(*net.TCPAddr).Port, 0, true, serveLoopbackDNS(t), store)
	front := wfe.New(quiet, store, validator, authority, []string{"letsencrypt.org"}, true, false, 0, 0)
	handler := front.Handler()
	var turn sync.Mutex // Pebble's handlers lock orders and authorizations in opposite orders.
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/directory" {
			r.URL.Path = wfe.DirectoryPath
		}
		turn.Lock()
		defer turn.Unlock()
		handler.ServeHTTP(w, r)
	})
}

// serveLoopbackDNS resolves every name to loopback, and returns its own address.
func serveLoopbackDNS(t *testing.T) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	t.Cleanup(func() { _ = listener.Close() })
	respond := func(w dns.ResponseWriter, query *dns.Msg) {
		response, question := new(dns.Msg).SetReply(query), query.Question[0]
		if question.Qtype == dns.TypeA {
			header := dns.RR_Header{Name: question.Name, Rrtype: dns.TypeA, Class: dns.ClassINET}
			response.Answer = []dns.RR{&dns.A{Hdr: header, A: net.IPv4(127, 0, 0, 1)}}
		}
		_ = w.WriteMsg(response)
	}
	go func() { _ = dns.ActivateAndServe(listener, nil, dns.HandlerFunc(respond)) }()
	return listener.Addr().String()
}
