package cause

import (
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/finding"
)

// IsFailedOrder reports whether an Event is the ACME client's warning about the certificate in a Secret. The client's
// findings name no Secret, but its messages begin with the name.
func IsFailedOrder(e *corev1.Event, secret string) bool {
	found := OfEvent(e)
	isOfOrder := found.Code == finding.CertificateFailed && found.Subject.Name == ""
	return isOfOrder && strings.HasPrefix(e.Message, "Secret "+secret+": ")
}
