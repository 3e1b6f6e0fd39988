package network

import (
	"net/netip"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/network/announce"
	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/internal/model/message/cause"
)

func TestAnnounceEventStatesTheCauseInItsMessage(t *testing.T) {
	for _, problem := range []announce.Problem{
		{Address: netip.MustParseAddr("192.0.2.1"), ConflictingMAC: "02:00:00:00:00:01"},
		{Address: netip.MustParseAddr("2001:db8::1")},
	} {
		reason, message := describeAnnounceProblem("n1", problem)
		attached := finding.First(finding.In(message))
		parsed := cause.OfAnnouncement(&corev1.Event{Reason: reason, Message: message.Error()})
		if attached != parsed || attached.Args.Host != problem.Address.String() {
			t.Errorf("%s: cause = %+v, and the message has %+v", message, attached, parsed)
		}
	}
}
