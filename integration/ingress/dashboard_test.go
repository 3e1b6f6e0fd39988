package ingress_test

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"strings"
	"testing"

	"k8s.io/client-go/kubernetes"

	"github.com/musterhq/muster/integration/framework/loopback"
	clusterpki "github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/internal/testing/poll"
	"github.com/musterhq/muster/services/apiserver"
	"github.com/musterhq/muster/services/controllermanager/features/ingress/offline"
	"github.com/musterhq/muster/services/controllermanager/features/ingress/translate"
)

// The objects that a server creates for --dashboard-host translate to one route with a verified backend,
// even if another namespace owned the hostname first.
func TestPublishedDashboard(t *testing.T) {
	const host = "muster.test"
	server := loopback.Start(t, func(c *apiserver.Config) { c.DashboardHost, c.DashboardIssuer = host, "letsencrypt" })
	admin := kubernetes.NewForConfigOrDie(server.Config(clusterpki.AdminIdentity())).RESTClient()
	cluster := offline.New()
	for _, path := range []string{"/api/v1/%s/services/%s", "/api/v1/%s/secrets/%s-ca", "/apis/networking.k8s.io/v1/%s/ingresses/%s"} {
		poll.NoError(t, func() error {
			object, err := admin.Get().AbsPath(fmt.Sprintf(path, "namespaces/kube-system", "muster-dashboard")).DoRaw(t.Context())
			if err == nil {
				_, err = cluster.Add(object, "kube-system")
			}
			return err
		})
	}
	for _, namespace := range []string{"tenant", "kube-system"} {
		if _, err := cluster.Add([]byte(`{"apiVersion": "networking.k8s.io/v1", "kind": "Ingress",
			"metadata": {"name": "other", "creationTimestamp": "2000-01-01T00:00:00Z", "annotations": {"muster.io/share-hosts-with": "*"}},
			"spec": {"rules": [{"host": "`+host+`", "http": {"paths": [{"path": "/other", "backend": {"service": {"name": "web", "port": {"number": 80}}}}]}}]}}`), namespace); err != nil {
			t.Fatal(err)
		}
	}

	shard, findings := translate.Host(host, "tenant", cluster)
	var reasons []string
	for _, f := range findings {
		reasons = append(reasons, f.Ingress.Name+":"+f.Reason)
	}
	const want = "other:HostTaken other:HostTaken muster-dashboard:DefaultCertificate" // The host is private.
	if got := strings.Join(reasons, " "); got != want || shard.Owner != "kube-system" {
		t.Fatalf("the owner is %s, and the findings are %s", shard.Owner, got)
	}
	plain, secure := shard.VirtualHosts[0].Routes, shard.VirtualHosts[1].Routes
	if len(plain) != 1 || plain[0].Filters.Redirect == nil || len(secure) != 1 {
		t.Fatalf("the routes are %+v and %+v", plain, secure)
	}
	backend, roots := secure[0].Backends[0], x509.NewCertPool()
	if backend.Service != "muster-dashboard" || backend.TLS.Unverified || !roots.AppendCertsFromPEM([]byte(backend.TLS.CAs)) {
		t.Fatalf("the backend is %+v", backend)
	}
	conn, err := tls.Dial("tcp", server.REST, &tls.Config{RootCAs: roots, ServerName: backend.TLS.ServerName})
	if err != nil {
		t.Fatalf("the proxy would reject the server's certificate: %v", err)
	}
	_ = conn.Close()
}
