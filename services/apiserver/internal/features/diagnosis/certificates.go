package diagnosis

import (
	"crypto/x509"
	"encoding/pem"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/internal/model/routecheck"
)

// tlsSecrets reports the certificates of a route that have expired or are about to.
func (s *routeRules) tlsSecrets(route ref, names []string) {
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		r := ref{secrets, route.namespace, name}
		if cause := s.blamed[r]; cause != nil {
			s.blame(cause, route)
			continue
		}
		secret, _ := get[corev1.Secret](s.scan, r)
		if secret == nil {
			continue
		}
		block, _ := pem.Decode(secret.Data[corev1.TLSCertKey])
		if block == nil {
			continue
		}
		leaf, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			continue // The ingress controller reports it, and also a certificate for other hosts.
		}
		p := expiry(s.now, "The certificate in Secret "+name, leaf.NotBefore, leaf.NotAfter, 14*24*time.Hour)
		if fault := routecheck.CertificateFault(leaf, nil, s.now); p == nil && fault != "" {
			p = &problem{cause: finding.CertificateInvalid, health: failing, since: modified(secret),
				title: "The certificate in Secret " + name + " is not valid", explanation: "The certificate " + fault + "."}
		}
		if p != nil {
			p.subject, p.next, p.command = r, "Replace the certificate, or find out why it is not renewed.", route.explain()
			s.blame(s.report(p), route)
		}
	}
}

// certificate has the fields of cert-manager's Certificate that the rule needs.
type certificate struct {
	metav1.ObjectMeta `json:"metadata"`
	Spec              struct {
		SecretName string `json:"secretName"`
	} `json:"spec"`
	Status struct {
		Conditions []metav1.Condition `json:"conditions"`
	} `json:"status"`
}

func (s *routeRules) certificates() {
	for cert := range each[certificate](s.scan, certificates, s.namespace, healthy) {
		if c := s.unmet(cert.Status.Conditions, longGrace, "Ready"); c != nil {
			r := certificates.of(cert)
			s.blamed[ref{secrets, r.namespace, cert.Spec.SecretName}] = s.report(&problem{cause: finding.CertificateFailed, subject: r, since: c.LastTransitionTime.Time,
				title: "Certificate " + r.name + " is not ready", explanation: sentence(c.Message), next: "Check the Certificate's events and its issuer.", command: r.describe()})
		}
	}
}

// expiry returns the problem of a certificate that has expired or is about to. The notice is at most a sixth of
// the lifetime, so that a regular renewal comes first.
func expiry(now time.Time, name string, notBefore, notAfter time.Time, notice time.Duration) *problem {
	since, at := notAfter.Add(-min(notice, notAfter.Sub(notBefore)/6)), notAfter.UTC().Format("2006-01-02 15:04 MST")
	switch {
	case now.After(notAfter):
		return &problem{cause: finding.CertificateExpiring, health: failing, since: notAfter, title: name + " has expired", explanation: "Clients have rejected the certificate since " + at + "."}
	case now.After(since):
		return &problem{cause: finding.CertificateExpiring, since: since, title: name + " expires soon", explanation: "Clients will reject the certificate after " + at + "."}
	}
	return nil
}
