package cli

import (
	"context"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/kubeconfig"
)

// dashboardProbeTimeout is how long each possible address of the dashboard has to respond.
const dashboardProbeTimeout = 2 * time.Second

// dashboardAddress is where a browser finds the dashboard. A published dashboard has only a URL.
type dashboardAddress struct {
	url string
	// server is the target of a tunnel, and port is its port. Each server has a different fingerprint.
	server, port string
	fingerprint  string
	unreachable  bool
}

// chooseDashboard picks the address for a login link. Only the server's own URL has a port, and it follows the
// published one.
func chooseDashboard(ctx context.Context, access kubeconfig.Access, urls []string, direct bool) dashboardAddress {
	own, err := url.Parse(urls[len(urls)-1])
	if err != nil || own.Port() == "" || (len(urls) > 1 && !direct) {
		return dashboardAddress{url: urls[0]}
	}
	at := dashboardAddress{server: own.Host, port: own.Port()}
	candidates := dashboardCandidates(access.Server, own)
	for _, address := range candidates {
		if at.fingerprint, err = dashboardFingerprint(ctx, access, address); err == nil {
			at.url, at.server = "https://"+address, address
			return at
		}
	}
	at.url, at.unreachable = "https://"+candidates[0], true
	return at
}

// dashboardCandidates returns the addresses to try, best first. The kubeconfig's host is known to be reachable,
// but may be a load balancer for the API's port only. A loopback host is a node's API proxy or a tunnel, and
// the browser may be on another machine.
func dashboardCandidates(apiURL string, own *url.URL) []string {
	api, err := url.Parse(apiURL)
	if err != nil || api.Hostname() == "" {
		return []string{own.Host}
	}
	candidates := []string{net.JoinHostPort(api.Hostname(), own.Port()), own.Host}
	if api.Hostname() == "localhost" || net.ParseIP(api.Hostname()).IsLoopback() {
		slices.Reverse(candidates)
	}
	return slices.Compact(candidates)
}

// dashboardFingerprint verifies that a server of the cluster listens at an address, and returns its
// certificate's fingerprint as browsers show it.
func dashboardFingerprint(ctx context.Context, access kubeconfig.Access, address string) (string, error) {
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(access.CAPEM())
	ctx, cancel := context.WithTimeout(ctx, dashboardProbeTimeout)
	defer cancel()
	// Every server's certificate has this name.
	dialer := tls.Dialer{Config: &tls.Config{RootCAs: roots, ServerName: "kubernetes", MinVersion: tls.VersionTLS12}}
	conn, err := dialer.DialContext(ctx, "tcp", address)
	if err != nil {
		return "", err
	}
	defer conn.Close()
	sum := sha256.Sum256(conn.(*tls.Conn).ConnectionState().PeerCertificates[0].Raw)
	return strings.ReplaceAll(fmt.Sprintf("% X", sum), " ", ":"), nil
}
