//go:build root

package conformance

import (
	"testing"

	"github.com/musterhq/muster/agent/network/proxy"
)

// Suite describes the applier under test. Its functions are called in the node's network namespace.
type Suite struct {
	// IPv6 is true for an IPv6 applier.
	IPv6 bool
	New  func() (proxy.Applier, error)
	// Sabotage removes the applier's rules behind its back.
	Sabotage func() error
	// Foreign creates an object of the kind that the applier creates, as another program would. The applier
	// must not touch it.
	Foreign func() error
	// Leftovers lists all objects of that kind, except those of the pod network.
	Leftovers func() ([]string, error)
}

// Run runs the suite.
func Run(t *testing.T, suite Suite) {
	for _, test := range []struct {
		name string
		run  func(*rig)
	}{
		{"ClusterIP", testClusterIP},
		{"SourceAddress", testSourceAddress},
		{"ClusterIPAsSource", testClusterIPAsSource},
		{"PeerFollowsSource", testPeerFollowsSource},
		{"Hairpin", testHairpin},
		{"WithoutBridgeNetfilter", testWithoutBridgeNetfilter},
		{"NodePort", testNodePort},
		{"External", testExternal},
		{"ExternalSource", testExternalSource},
		{"SharedExternal", testSharedExternal},
		{"Sources", testSources},
		{"Local", testLocal},
		{"InternalLocal", testInternalLocal},
		{"HostPorts", testForwarded},
		{"Published", testPublished},
		{"AllPorts", testAllPorts},
		{"AllPortsFollowEndpoints", testAllPortsFollow},
		{"NoEndpoints", testNoEndpoints},
		{"UnknownPortsAndAddresses", testUnknown},
		{"FurtherRange", testFurtherRange},
		{"HostPortsStayHidden", testHostPorts},
		{"EndpointsChange", testEndpointsChange},
		{"OldConnectionsDrain", testDraining},
		{"UDPFollowsEndpoints", testUDPFollows},
		{"AttemptsFollowEndpoints", testAttemptsFollow},
		{"PortReuseAfterReset", testPortReuseAfterReset},
		{"Affinity", testAffinity},
		{"AffinityEnds", testAffinityEnds},
		{"Endpoints", testEndpoints},
		{"Repair", testRepair},
		{"Adopt", testAdopt},
		{"Cleanup", testCleanup},
		{"Thousand", testThousand},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel() // Each rig has its own network namespaces.
			test.run(newRig(t, suite))
		})
	}
}
