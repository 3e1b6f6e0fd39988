package issuer

import (
	"context"
	"crypto/tls"
	"errors"
	"net/http"
	"net/url"
	"strings"

	"github.com/mholt/acmez/v3/acme"

	"github.com/musterhq/muster/services/controllermanager/features/ingress/acme/dns01"
)

const (
	adviceReachability = "Point all A and AAAA records of the host to this object's address, and make sure that the issuer can reach port 80 there."
	adviceDNS          = "The issuer must see the TXT record in the DNS zone. With split-horizon DNS, the provider must update the issuer's view. If the record was late, an administrator can set dns-propagation-delay in SECRET."
	adviceRejectedName = "The issuer does not issue certificates for this name: remove the host, or use another issuer."
	adviceOutage       = "The issuer has an internal error or is overloaded. You do not need to change anything."
	// maxDetail limits the server's message, in bytes. An event holds 1024 bytes.
	maxDetail = 500
)

// advice maps ACME problem types to remedies. SECRET is a placeholder for the issuer's Secret.
var advice = map[string]string{
	acme.ProblemTypeConnection:              adviceReachability,
	acme.ProblemTypeDNS:                     adviceReachability,
	acme.ProblemTypeIncorrectResponse:       adviceReachability,
	acme.ProblemTypeTLS:                     adviceReachability,
	acme.ProblemTypeCAA:                     "Allow this issuer in the CAA records of the domain.",
	acme.ProblemTypeRejectedIdentifier:      adviceRejectedName,
	acme.ProblemTypeUnsupportedIdentifier:   adviceRejectedName,
	acme.ProblemTypeRateLimited:             "The issuer's rate limit was reached, and resets automatically. Use letsencrypt-staging for testing.",
	acme.ProblemTypeServerInternal:          adviceOutage,
	acme.ProblemTypeExternalAccountRequired: "An administrator must set eab-key-id and eab-hmac-key in SECRET.",
	acme.ProblemTypeInvalidContact:          "An administrator must fix the email key in SECRET.",
	acme.ProblemTypeUnsupportedContact:      "An administrator must fix the email key in SECRET.",
}

// problemOf returns the ACME problem in an error, or the zero value.
func problemOf(err error) (p acme.Problem) {
	errors.As(err, &p)
	return p
}

// Explain turns a session error into a message with a remedy for the user who requested the certificate.
func (i *Issuer) Explain(err error) string {
	message, remedy := err.Error(), ""
	p := problemOf(err)
	failed, hasStep := errors.AsType[*stepError](err)
	loginFailed := hasStep && failed.step == stepLogin
	if p.Type != "" {
		message = p.Detail
		if hasStep {
			message = failed.step + ": " + message
		}
		remedy = advice[p.Type]
		for _, sub := range p.Subproblems {
			message += "; " + sub.Detail
		}
	}
	if failure, ok := errors.AsType[*dns01.Error](err); ok {
		remedy = failure.Remedy
	}
	switch _, checked := p.Resource.(acme.Authorization); {
	case hasStep && failed.status >= http.StatusInternalServerError: // Boulder's 503 has the problem type of a rate limit.
		remedy = adviceOutage
	case remedy != "":
	case checked:
		remedy = adviceReachability
	case errors.As(err, new(*tls.CertificateVerificationError)):
		remedy = "An administrator must add the CA of the issuer's serving certificate to the ca.crt key of SECRET."
	case errors.As(err, new(*url.Error)):
		if loginFailed {
			message = "the issuer cannot be reached: " + failed.err.Error()
		}
		remedy = "The cluster's servers must be able to reach " + i.Directory + "."
	case errors.Is(err, context.DeadlineExceeded):
		remedy = "The issuer is slow to respond; the next attempt resumes the order."
	case loginFailed:
		remedy = "An administrator must check SECRET."
	}
	if remedy == adviceReachability && i.DNS != nil {
		remedy = adviceDNS
	}
	if len(message) > maxDetail {
		message = strings.ToValidUTF8(message[:maxDetail], "") + "…"
	}
	return strings.TrimSpace(strings.TrimRight(message, ". \n") + ". " + strings.ReplaceAll(remedy, "SECRET", i.where()))
}
