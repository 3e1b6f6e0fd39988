// Package gateway_test runs Gateway API's conformance suite against the cluster of KUBECONFIG. It is
// a module of its own, so that what the suite needs stays out of the others. scripts/gateway-conformance
// starts a cluster for it.
package gateway_test

import (
	"testing"

	"sigs.k8s.io/gateway-api/conformance"
)

// The suite reads from the GatewayClass which features it has to test.
func TestConformance(t *testing.T) { conformance.RunConformance(t) }
