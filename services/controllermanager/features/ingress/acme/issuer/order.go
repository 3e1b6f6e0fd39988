package issuer

import (
	"bytes"
	"cmp"
	"context"
	"crypto"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/mholt/acmez/v3/acme"

	"github.com/musterhq/muster/internal/model/ingressconfig"
)

// token is what RFC 8555 allows. It becomes part of a path.
var token = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^[A-Za-z0-9_-]{1,256}$`)
})

// Order describes the order of one certificate.
type Order struct {
	Hosts []string
	// URL and Key come from an earlier attempt, which is resumed if the issuer still has the order.
	URL string
	Key crypto.Signer
	// Replaces is the certificate that is renewed, or nil. Issuers do not count renewals against
	// their limits.
	Replaces *x509.Certificate
	// Placed is called with a new order before the order is used.
	Placed func(url string) error
	// Serve returns once the challenges are being served. For DNS-01, Answer is the value of the TXT record,
	// and the Host of a wildcard is its parent domain.
	Serve func([]ingressconfig.Challenge) error
}

// Obtain completes an order and returns the certificate chain in PEM. Call Login first.
//
// Let's Encrypt returns an account's unfinished order for each new order with the same hosts, so the caller must not obtain
// two such certificates concurrently. The other certificate can still finalize the order between two attempts. Obtain then
// places a new order.
func (s *Session) Obtain(ctx context.Context, o Order) ([]byte, error) {
	chain, err := s.complete(ctx, o)
	if err != nil || o.URL == "" || !hasOtherKey(chain, o.Key) {
		return chain, err
	}
	o.URL = ""
	return s.complete(ctx, o)
}

// hasOtherKey is false for an invalid chain, which the caller of Obtain reports.
func hasOtherKey(chain []byte, key crypto.Signer) bool {
	block, _ := pem.Decode(chain)
	if block == nil {
		return false
	}
	leaf, err := x509.ParseCertificate(block.Bytes)
	if err != nil {
		return false
	}
	own, err := x509.MarshalPKIXPublicKey(key.Public())
	return err == nil && !bytes.Equal(own, leaf.RawSubjectPublicKeyInfo)
}

func (s *Session) complete(ctx context.Context, o Order) ([]byte, error) {
	order, err := s.resume(ctx, o)
	if err != nil {
		return nil, s.failed("place the order", err)
	}
	if order.Status == acme.StatusPending {
		if err := s.authorize(ctx, order, o); err != nil {
			return nil, err
		}
	}
	if order.Status != acme.StatusValid {
		if order, err = s.finalize(ctx, order, o); err != nil {
			return nil, s.failed("finalize the order", err)
		}
	}
	return s.fetch(ctx, order)
}

// fetch has a dedicated timeout. After the chain, acmez requests renewal information and alternate chains,
// and would use up the attempt's time if the issuer did not respond to those requests.
func (s *Session) fetch(ctx context.Context, order acme.Order) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	chains, err := s.client.GetCertificateChain(ctx, s.account, order.Certificate)
	if err != nil {
		return nil, s.failed("fetch the certificate", err)
	}
	return chains[0].ChainPEM, nil
}

// resume returns the earlier order if it can still succeed, and otherwise places a new order.
func (s *Session) resume(ctx context.Context, o Order) (acme.Order, error) {
	if o.URL != "" {
		order, err := s.client.GetOrder(ctx, s.account, acme.Order{Location: o.URL})
		switch {
		case err == nil && slices.Contains([]string{acme.StatusPending, acme.StatusReady, acme.StatusProcessing, acme.StatusValid}, order.Status):
			return order, nil
		case err != nil && !s.transport.rejected():
			return order, err
		}
	}
	order, err := s.place(ctx, o)
	if err != nil {
		return order, err
	}
	return order, o.Placed(order.Location)
}

func (s *Session) place(ctx context.Context, o Order) (acme.Order, error) {
	order := acme.Order{Profile: s.issuer.Profile}
	for _, host := range o.Hosts {
		order.Identifiers = append(order.Identifiers, acme.Identifier{Type: "dns", Value: host})
	}
	directory, err := s.client.GetDirectory(ctx)
	if err != nil {
		return order, err
	}
	if o.Replaces != nil && directory.RenewalInfo != "" {
		renewal := order
		if renewal.Replaces, err = acme.ARIUniqueIdentifier(o.Replaces); err != nil {
			return order, err
		}
		// The issuer may not know the certificate, or consider it already replaced. The error varies by issuer.
		renewal, err = s.client.NewOrder(ctx, s.account, renewal)
		if p := problemOf(err); p.Type == "" || p.Status == http.StatusTooManyRequests {
			return renewal, err
		}
	}
	return s.client.NewOrder(ctx, s.account, order)
}

// authorize completes the pending authorizations of an order.
func (s *Session) authorize(ctx context.Context, order acme.Order, o Order) error {
	if len(order.Authorizations) > len(o.Hosts) {
		return fmt.Errorf("the issuer requires %d authorizations for %d hosts", len(order.Authorizations), len(o.Hosts))
	}
	kind := acme.ChallengeTypeHTTP01
	if s.issuer.DNS != nil {
		kind = acme.ChallengeTypeDNS01
	}
	var open []acme.Authorization
	for _, url := range order.Authorizations {
		a, err := s.client.GetAuthorization(ctx, s.account, url)
		if err != nil {
			return s.failed("fetch a challenge", err)
		}
		if a.Status == acme.StatusValid {
			continue
		}
		a.Challenges = slices.DeleteFunc(a.Challenges, func(c acme.Challenge) bool { return c.Type != kind })
		if len(a.Challenges) == 0 || !slices.Contains(o.Hosts, a.IdentifierValue()) {
			return fmt.Errorf("the issuer offers no %s challenge for %s", strings.ToUpper(kind), a.IdentifierValue())
		}
		if !token().MatchString(a.Challenges[0].Token) {
			return fmt.Errorf("the issuer's token for %s is not valid base64url", a.IdentifierValue())
		}
		open = append(open, a)
	}
	size := len(o.Hosts)
	if s.issuer.DNS != nil && s.issuer.DNS.SingleValue() {
		size = 1
	}
	for batch := range slices.Chunk(open, size) {
		if err := o.Serve(answers(batch)); err != nil {
			return err
		}
		if err := s.validate(ctx, batch); err != nil {
			return err
		}
	}
	return nil
}

// answers returns what must be served. It omits the TXT records that the issuer is already validating, which
// an earlier attempt has created.
func answers(open []acme.Authorization) (out []ingressconfig.Challenge) {
	for _, a := range open {
		switch c := a.Challenges[0]; {
		case c.Type == acme.ChallengeTypeHTTP01:
			out = append(out, ingressconfig.Challenge{Host: a.Identifier.Value, Token: c.Token, Answer: c.KeyAuthorization})
		case c.Status == acme.StatusPending:
			out = append(out, ingressconfig.Challenge{Host: a.Identifier.Value, Token: c.Token, Answer: c.DNS01KeyAuthorization()})
		}
	}
	return out
}

// validate asks the issuer to validate all challenges, and waits for the results.
func (s *Session) validate(ctx context.Context, open []acme.Authorization) error {
	for _, a := range open {
		if a.Challenges[0].Status != acme.StatusPending {
			continue // an earlier attempt has requested it
		}
		if _, err := s.client.InitiateChallenge(ctx, s.account, a.Challenges[0]); err != nil {
			return s.failed("request validation of "+a.IdentifierValue(), err)
		}
	}
	for i, a := range open {
		host := a.IdentifierValue()
		var err error
		// Polling starts with a delay. The other hosts were validated during the wait for the first.
		if i > 0 {
			a, err = s.client.GetAuthorization(ctx, s.account, a.Location)
		}
		if err == nil {
			_, err = s.client.PollAuthorization(ctx, s.account, a)
		}
		if err != nil {
			return s.failed("validate "+host, err)
		}
	}
	return nil
}

func (s *Session) finalize(ctx context.Context, order acme.Order, o Order) (acme.Order, error) {
	csr, err := x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{DNSNames: o.Hosts}, o.Key)
	if err != nil {
		return order, err
	}
	// If the order is already being processed, this only waits for the result.
	order, err = s.client.FinalizeOrder(ctx, s.account, order, csr)
	if errors.As(err, new(*acme.Problem)) {
		// acmez wraps the order's error as a pointer, which may be nil.
		return order, fmt.Errorf("the issuer marked the order invalid: %w", *cmp.Or(order.Error, &acme.Problem{Detail: "no reason given"}))
	}
	return order, err
}
