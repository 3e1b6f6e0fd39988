package networkpolicy_test

import (
	"net/netip"
	"reflect"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/internal/model/networkpolicy"
)

func TestDenialHasItsFinding(t *testing.T) {
	dns := netip.MustParseAddrPort("10.96.0.10:53")
	cluster := networkpolicy.Cluster{DNS: dns.Addr()}
	why := &networkpolicy.Reason{Direction: "egress", Policies: []string{"a", "b"}}
	denial := cluster.Denial(netip.MustParseAddr("10.244.0.5"), dns, corev1.ProtocolUDP, why)

	attached := finding.First(finding.In(denial))
	want := &finding.Connection{
		Protocol: "UDP", From: "10.244.0.5", To: "10.96.0.10", ToName: "DNS", Port: 53, DNS: true, Policies: why.Policies,
	}
	if attached.Code != finding.NetworkPolicyDenies || !reflect.DeepEqual(attached.Args.Connection, want) {
		t.Errorf("%s: attached %+v", denial, attached.Args.Connection)
	}
}
