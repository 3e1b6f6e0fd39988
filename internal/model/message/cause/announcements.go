package cause

import (
	"net/netip"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/internal/model/warning"
)

// OfAnnouncement returns the finding of a Service's event from the node that announces its address, or the zero Finding.
func OfAnnouncement(e *corev1.Event) finding.Finding {
	if attached, ok := finding.Attached(e); ok {
		return finding.First(attached)
	}
	switch e.Reason {
	case "AddressConflict":
		return warning.UnusableAddress(finding.AddressConflict, addressBeforeComma(e.Message))
	case "AddressOutsideNetwork":
		return warning.UnusableAddress(finding.AddressOutsideNetwork, addressBeforeComma(e.Message))
	}
	return finding.Finding{}
}

// addressBeforeComma returns the first IP address that a comma follows, or "".
func addressBeforeComma(message string) string {
	for word := range strings.FieldsSeq(message) {
		address, found := strings.CutSuffix(word, ",")
		if _, err := netip.ParseAddr(address); found && err == nil {
			return address
		}
	}
	return ""
}
