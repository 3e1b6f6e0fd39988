package apiserver

import (
	"crypto/tls"
	"slices"
	"time"

	"github.com/musterhq/muster/services/apiserver/internal/admission"
)

// TestCluster makes a server behave like a kube-apiserver that a test suite has started without the rest of a cluster.
type TestCluster struct {
	// Certificate, if not nil, is served on the REST port instead of the server's certificate.
	Certificate *tls.Certificate
	// Issuer, if not empty, is the issuer of ServiceAccount tokens.
	Issuer string
	// TokenFile, if not empty, is the path of a CSV file with static tokens.
	TokenFile string
	// NoAnonymous rejects REST requests without credentials.
	NoAnonymous bool
	// DisabledPlugins names admission plugins; see AdmissionPlugins.
	DisabledPlugins []string
	// EmptyNamespaces creates namespaces without the default ServiceAccount and kube-root-ca.crt.
	EmptyNamespaces bool
	// DeletionPause is how long a pod without a grace period terminates. Suites rely on the time of a write to etcd.
	DeletionPause time.Duration
	// NoDNS omits the Service kube-dns.
	NoDNS bool
	// Ready, if not nil, makes REST clients wait until it is closed. A suite begins when its first health check succeeds.
	Ready <-chan struct{}
}

// AdmissionPlugins returns the admission plugins that a test cluster can disable, and those that always apply.
func AdmissionPlugins() (optional, fixed []string) { return admission.Names() }

func (t TestCluster) disables(plugin string) bool { return slices.Contains(t.DisabledPlugins, plugin) }
