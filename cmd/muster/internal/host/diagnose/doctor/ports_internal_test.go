package doctor

import (
	"testing"

	corev1 "k8s.io/api/core/v1"

	nodeports "github.com/musterhq/muster/internal/model/ports"
	"github.com/musterhq/muster/services/apiserver"
)

// No Service may be led to a port that Muster listens on. That of DNS is free, since the
// cluster's DNS has an address of its own. Admission reserves the dashboard's port.
func TestPortsAreKeptFromServices(t *testing.T) {
	for port := range ports {
		if nodeports.Owner(corev1.ProtocolTCP, int32(port))+nodeports.Owner(corev1.ProtocolUDP, int32(port)) == "" && port != dnsPort && port != apiserver.PortDashboard {
			t.Errorf("a load balancer could take port %d", port)
		}
	}
}
