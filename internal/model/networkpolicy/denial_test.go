package networkpolicy_test

import (
	"net/netip"
	"reflect"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/internal/model/message/cause"
	"github.com/musterhq/muster/internal/model/networkpolicy"
)

func TestDenialHasTheFindingThatOlderServersParse(t *testing.T) {
	dns := netip.MustParseAddrPort("10.96.0.10:53")
	cluster := networkpolicy.Cluster{DNS: dns.Addr()}
	why := &networkpolicy.Reason{Direction: "egress", Policies: []string{"a", "b"}}
	denial := cluster.Denial(netip.MustParseAddr("10.244.0.5"), dns, corev1.ProtocolUDP, why)

	event := &corev1.Event{InvolvedObject: corev1.ObjectReference{Kind: "Pod"}, Reason: networkpolicy.DenialReason, Message: denial.Error()}
	attached := finding.First(finding.In(denial))
	if parsed := cause.OfEvent(event); attached.Code != finding.NetworkPolicyDenies || !reflect.DeepEqual(attached, parsed) {
		t.Errorf("%s: attached %+v, but parsed %+v", denial, attached.Args.Connection, parsed.Args.Connection)
	}
}
