package routecheck

import (
	"crypto/x509"
	"time"

	"github.com/musterhq/muster/internal/model/finding"
)

// routeNotice is how long before its end a route's certificate expires soon.
const routeNotice = 14 * 24 * time.Hour

// Certificate finds that the certificate in a Secret is outside its validity period, or soon will be. If clients reject
// it now, the finding's Detail is a predicate, such as "expired on 2030-01-02".
func Certificate(secret string, leaf *x509.Certificate, now time.Time) *Cause {
	name := "The certificate in Secret " + secret
	c := Expiry(name, leaf.NotBefore, leaf.NotAfter, routeNotice, now)
	if now.Before(leaf.NotBefore) {
		predicate := "is not valid before " + leaf.NotBefore.UTC().Format(time.RFC3339)
		c = &Cause{
			Code: finding.CertificateInvalid, Severity: finding.Failing, Args: finding.Args{Detail: predicate},
			Title:       name + " is not valid",
			Explanation: "The certificate " + predicate + ".",
		}
	}
	if c != nil {
		c.Subject = finding.Subject{Kind: "Secret", Name: secret}
		c.NextStep = "Replace the certificate, or find out why it is not renewed."
	}
	return c
}

// Expiry finds a certificate that has expired or is about to. The notice is at most a sixth of
// the lifetime, so that a regular renewal comes first.
func Expiry(name string, notBefore, notAfter time.Time, notice time.Duration, now time.Time) *Cause {
	since := notAfter.Add(-min(notice, notAfter.Sub(notBefore)/6))
	at := notAfter.UTC().Format("2006-01-02 15:04 MST")
	switch {
	case now.After(notAfter):
		args := finding.Args{Detail: "expired on " + notAfter.UTC().Format(time.DateOnly)}
		return &Cause{
			Code: finding.CertificateExpiring, Severity: finding.Failing, Args: args,
			Title:       name + " has expired",
			Explanation: "Clients have rejected the certificate since " + at + ".",
			Since:       notAfter,
		}
	case now.After(since):
		return &Cause{
			Code: finding.CertificateExpiring, Severity: finding.Degraded,
			Title:       name + " expires soon",
			Explanation: "Clients will reject the certificate after " + at + ".",
			Since:       since,
		}
	}
	return nil
}
