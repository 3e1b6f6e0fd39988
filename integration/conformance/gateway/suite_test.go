// Package gateway_test runs the Gateway API conformance suite against the cluster in KUBECONFIG. It is a
// separate module, to keep the suite's dependencies out of the other modules. scripts/conformance/gateway
// starts a cluster for it.
package gateway_test

import (
	"testing"

	"sigs.k8s.io/gateway-api/conformance"
)

// The suite reads from the GatewayClass which features it has to test.
func TestConformance(t *testing.T) { conformance.RunConformance(t) }
