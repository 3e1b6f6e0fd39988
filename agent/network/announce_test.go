package network

import (
	"net/netip"
	"testing"

	"github.com/musterhq/muster/agent/network/announce"
	"github.com/musterhq/muster/internal/model/finding"
)

func TestAnnounceEventHasTheAddressInItsFinding(t *testing.T) {
	for _, problem := range []announce.Problem{
		{Address: netip.MustParseAddr("192.0.2.1"), ConflictingMAC: "02:00:00:00:00:01"},
		{Address: netip.MustParseAddr("2001:db8::1")},
	} {
		_, message := describeAnnounceProblem("n1", problem)
		attached := finding.First(finding.In(message))
		if attached.Code != finding.LoadBalancerPending || attached.Args.Host != problem.Address.String() {
			t.Errorf("%s: cause = %+v", message, attached)
		}
	}
}
