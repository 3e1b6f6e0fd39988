package cause

import (
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/finding"
)

func ofRouteEvent(e *corev1.Event) finding.Finding {
	switch e.Reason {
	case "CertificateFailed", "CertificateRefused", "InvalidCertificate":
		f := finding.Finding{Code: finding.CertificateFailed, Severity: finding.Degraded}
		if secret := between(e.Message, `Secret "`, `"`); secret != "" {
			f.Subject = finding.Subject{Kind: "Secret", Name: secret}
		}
		return f
	case "Pending":
		return finding.Finding{Code: finding.RoutePending, Severity: finding.Failing}
	}
	if blocksRequests(e.Reason, e.Message) {
		return finding.Finding{Code: finding.RouteRejected, Severity: finding.Failing}
	}
	return finding.Finding{}
}

// blocksRequests reports whether a warning means that requests do not reach a backend. Some reasons also have harmless
// messages, which differ only in their endings.
func blocksRequests(reason, message string) bool {
	if strings.HasSuffix(message, "returns 503") {
		return true
	}
	switch reason {
	case "UnknownClass", "UnknownParent", "PathTaken", "HostTaken", "HostClosed", "HostTooLarge", "InvalidCanary", "Refused":
		return true
	case "InvalidPath":
		return strings.HasSuffix(message, "answer 503")
	case "InvalidAnnotation":
		return strings.HasSuffix(message, "that rule answers 503") || strings.HasSuffix(message, "ends at the proxy")
	}
	return false
}
