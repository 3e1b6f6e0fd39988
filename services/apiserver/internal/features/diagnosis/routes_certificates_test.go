package diagnosis_test

import (
	"testing"

	"github.com/musterhq/muster/internal/model/warning"
)

func TestAFailedOrderExplainsItsMissingSecret(t *testing.T) {
	missing := routeEvent("InvalidCertificate", `the Secret "tls" in spec.tls does not exist`, warning.CertificateFailed("tls"))
	withOrderOf := func(secret string) []string {
		failed := failedOrder("Secret " + secret + ": no DNS record")
		return []string{site()[0], site()[1], ingress("web", 80), missing, failed}
	}
	expect(t, find(parse(t, withOrderOf("tls")...)), "DEGRADED CertificateFailed … Secret tls: no DNS record.")
	if got := find(parse(t, withOrderOf("other")...)).GetProblems(); len(got) != 2 {
		t.Errorf("got %v, want a problem for each Secret", got)
	}
}
