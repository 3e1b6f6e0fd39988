package cli

import (
	"crypto/tls"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/kubeconfig"
	"github.com/musterhq/muster/internal/security/pki"
)

func TestDashboardCandidates(t *testing.T) {
	for api, want := range map[string]string{
		"https://api.example.com:6443": "api.example.com:6441 10.0.0.1:6441",
		"https://[2001:db8::1]:6443":   "[2001:db8::1]:6441 10.0.0.1:6441",
		"https://10.0.0.1:6443":        "10.0.0.1:6441",
		"https://127.0.0.1:6440":       "10.0.0.1:6441 127.0.0.1:6441",
		"https://localhost:7443":       "10.0.0.1:6441 localhost:6441",
		"":                             "10.0.0.1:6441",
	} {
		if got := strings.Join(dashboardCandidates(api, &url.URL{Host: "10.0.0.1:6441"}), " "); got != want {
			t.Errorf("%s: %s, want %s", api, got, want)
		}
	}
}

func TestDashboardPrefersIngressAddress(t *testing.T) {
	urls := []string{"https://muster.example.com", "https://127.0.0.1:0"}
	if at := chooseDashboard(t.Context(), kubeconfig.Access{}, urls, false); at != (dashboardAddress{url: urls[0]}) {
		t.Errorf("chose %+v", at)
	}
	if at := chooseDashboard(t.Context(), kubeconfig.Access{}, urls, true); at.url != urls[1] || !at.unreachable {
		t.Errorf("with --direct, chose %+v", at)
	}
}

func TestDashboardTunnelTargetsServerWithFingerprint(t *testing.T) {
	ca, err := pki.NewCA("test")
	if err != nil {
		t.Fatal(err)
	}
	pair, err := ca.IssuePair(pki.ServerIdentity("s1"), pki.ServerAddresses(), time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	server := httptest.NewUnstartedServer(http.NotFoundHandler())
	server.TLS = pair.ServerTLS(tls.NoClientCert)
	server.StartTLS()
	defer server.Close()
	address := server.Listener.Addr().String()
	_, port, _ := net.SplitHostPort(address)
	access := kubeconfig.Access{Server: "https://127.0.0.1:6443", CA: ca.CertificatePEM()}
	if at := chooseDashboard(t.Context(), access, []string{"https://127.0.0.2:" + port}, true); at.unreachable || at.server != address {
		t.Errorf("chose %+v, want %s", at, address)
	}
}
