package apiserver

import (
	"crypto/tls"
	"time"

	"github.com/musterhq/muster/services/apiserver/internal/admission"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
)

// TestCluster makes a server behave like a kube-apiserver that a test suite has started without the rest of a cluster.
type TestCluster struct {
	// Certificate, if not nil, is served on the REST port instead of the server's certificate.
	Certificate *tls.Certificate
	// TokenFile, if not empty, is the path of a CSV file with static tokens.
	TokenFile string
	// NoAnonymous rejects REST requests without credentials.
	NoAnonymous bool
	// Plugins enables and disables admission plugins.
	Plugins admission.Selection
	// NodePorts and EventTTL, if not zero, replace the defaults.
	NodePorts registry.PortRange
	EventTTL  time.Duration
	// EmptyNamespaces creates namespaces without the default ServiceAccount and kube-root-ca.crt.
	EmptyNamespaces bool
	// DeletionPause is how long a pod without a grace period terminates. Suites rely on the time of a write to etcd.
	DeletionPause time.Duration
	// NoDNS omits the Service kube-dns.
	NoDNS bool
	// Ready, if not nil, makes REST clients wait until it is closed. A suite begins when its first health check succeeds.
	Ready <-chan struct{}
}
