package access

import (
	"crypto/x509"
	"encoding/pem"
	"errors"
	"net/http"
	"net/netip"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/musterhq/muster/internal/bounded"
	"github.com/musterhq/muster/internal/model/ingressconfig"
)

// The headers that describe a client certificate to the backend, with ingress-nginx's names.
const (
	verifyHeader  = "Ssl-Client-Verify"
	subjectHeader = "Ssl-Client-Subject-Dn"
	issuerHeader  = "Ssl-Client-Issuer-Dn"
	wholeHeader   = "Ssl-Client-Cert"
)

var certificateHeaders = []string{verifyHeader, subjectHeader, issuerHeader, wholeHeader}

// certificateCheck verifies the certificate that a client presented in its handshake.
type certificateCheck struct {
	*ingressconfig.ClientCertificate
	roots   *x509.CertPool
	subject *regexp.Regexp
}

func newCertificateCheck(want *ingressconfig.ClientCertificate) (check, error) {
	c := &certificateCheck{ClientCertificate: want, roots: x509.NewCertPool()}
	if !c.roots.AppendCertsFromPEM([]byte(want.CAs)) {
		return nil, errors.New("no CA certificate is configured")
	}
	var err error
	c.subject, err = bounded.Regexp(want.Subject, bounded.MaxInstructions)
	return c.check, err
}

func (c *certificateCheck) check(_ http.Header, r *http.Request, _ netip.Addr) *denial {
	var chain []*x509.Certificate
	if r.TLS != nil {
		chain = r.TLS.PeerCertificates
		// The connection was opened for another host, which may not have requested a certificate.
		if host, _, _ := strings.Cut(r.Host, ":"); len(chain) == 0 && r.TLS.ServerName != "" && !strings.EqualFold(strings.TrimSuffix(host, "."), r.TLS.ServerName) {
			return &denial{status: http.StatusMisdirectedRequest}
		}
	}
	verdict, subject := "NONE", ""
	if len(chain) > 0 {
		verdict, subject = c.verify(chain), chain[0].Subject.String()
	}
	switch taken := verdict == "SUCCESS" || c.Unverified || (c.Optional && len(chain) == 0); {
	case !taken && c.ErrorPage != nil:
		return redirect(c.ErrorPage, r)
	case !taken:
		return &denial{status: http.StatusBadRequest}
	case !c.subject.MatchString(subject):
		return &denial{status: http.StatusForbidden}
	}
	r.Header.Set(verifyHeader, verdict)
	if len(chain) > 0 {
		c.describe(r.Header, chain[0])
	}
	return nil
}

func (c *certificateCheck) verify(chain []*x509.Certificate) string {
	between := x509.NewCertPool()
	for _, certificate := range chain[1:] {
		between.AddCert(certificate)
	}
	chains, err := chain[0].Verify(x509.VerifyOptions{Roots: c.roots, Intermediates: between, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}})
	if err != nil {
		return "FAILED:" + printable(err.Error())
	}
	for _, link := range slices.Concat(chains...) {
		if len(c.Revoked) > 0 && slices.Contains(c.Revoked, ingressconfig.RevokedName(link.Issuer, link.SerialNumber)) {
			return "FAILED:certificate revoked"
		}
	}
	return "SUCCESS"
}

func (c *certificateCheck) describe(h http.Header, certificate *x509.Certificate) {
	h.Set(subjectHeader, printable(certificate.Subject.String()))
	h.Set(issuerHeader, printable(certificate.Issuer.String()))
	if c.PassOn {
		encoded := url.QueryEscape(string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate.Raw})))
		h.Set(wholeHeader, strings.ReplaceAll(encoded, "+", "%20"))
	}
}

var control = regexp.MustCompile(`[[:cntrl:]]`)

// printable escapes control characters as RFC 2253 does, because a certificate's creator chooses its names.
func printable(text string) string {
	return control.ReplaceAllStringFunc(text, func(c string) string { return strings.Replace(url.QueryEscape(c), "%", `\`, 1) })
}
