package issuer

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mholt/acmez/v3/acme"
)

// played is an issuer in memory. It answers for its directory and nonces, and the function for the rest.
type played func(http.ResponseWriter, *http.Request)

func (p played) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	w.Header().Set("Replay-Nonce", "n")
	w.Header().Set("Content-Type", "application/json")
	switch r.URL.Path {
	case "/directory":
		fmt.Fprint(w, `{"newNonce": "https://ca.test/nonce", "newAccount": "https://ca.test/account", "newOrder": "https://ca.test/order", "renewalInfo": "https://ca.test/renewal"}`)
	case "/nonce":
	default:
		p(w, r)
	}
	return w.Result(), r.Context().Err()
}

func (p played) open(path string) (*Session, *ecdsa.PrivateKey) {
	s := (&Issuer{Directory: "https://ca.test" + path}).Open()
	key, _ := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	s.transport.next, s.account.PrivateKey = p, key
	return s, key
}

// refusing has a problem with the first request.
func refusing(problem string) played {
	return func(w http.ResponseWriter, _ *http.Request) {
		if problem != "" {
			w.Header().Set("Content-Type", "application/problem+json")
			w.WriteHeader(http.StatusForbidden)
		}
		fmt.Fprintf(w, `{"type": %q}`, problem)
		problem = ""
	}
}

func TestLogin(t *testing.T) {
	for problem, want := range map[string]error{
		acme.ProblemTypeAccountDoesNotExist: nil, acme.ProblemTypeExternalAccountRequired: nil, acme.ProblemTypeUnauthorized: ErrClosed,
	} {
		s, key := refusing(problem).open("/directory")
		if err := s.Login(t.Context(), key); !errors.Is(err, want) {
			t.Errorf("%s: %v", problem, err)
		}
	}
}

func TestASessionGoesOnWhileAnotherWaitsForItsDirectory(t *testing.T) {
	other := errors.New("it was not tried")
	s, key := played(func(http.ResponseWriter, *http.Request) {
		s, key := refusing("").open("/directory")
		other = s.Login(t.Context(), key)
	}).open("/slow")
	if err := s.Login(t.Context(), key); err == nil || other != nil {
		t.Errorf("without a directory: %v; the other: %v", err, other)
	}
}

func TestRenewalInfoTimeoutLeavesTimeToStoreTheCertificate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var der []byte
		s, key := played(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path != "/certificate" {
				<-r.Context().Done()
			}
			w.Header().Set("Content-Type", "application/pem-certificate-chain")
			_ = pem.Encode(w, &pem.Block{Type: "CERTIFICATE", Bytes: der})
		}).open("/directory")
		der, _ = x509.CreateCertificate(rand.Reader, &x509.Certificate{}, &x509.Certificate{}, key.Public(), key)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if chain, err := s.fetch(ctx, acme.Order{Certificate: "https://ca.test/certificate"}); len(chain) == 0 || ctx.Err() != nil {
			t.Errorf("got %d bytes, %v; the attempt: %v", len(chain), err, ctx.Err())
		}
	})
}

func TestOrderThatAnotherCertificateFinalizedIsReplaced(t *testing.T) {
	keys := map[string]*ecdsa.PrivateKey{}
	for _, name := range []string{"shared", "new"} {
		keys[name], _ = ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	}
	s, _ := played(func(w http.ResponseWriter, r *http.Request) {
		switch kind, name, _ := strings.Cut(r.URL.Path[1:], "/"); kind {
		case "order":
			w.Header().Set("Location", "https://ca.test/orders/new")
			fmt.Fprint(w, `{"status": "ready", "finalize": "https://ca.test/orders/new"}`)
		case "orders":
			fmt.Fprintf(w, `{"status": "valid", "certificate": "https://ca.test/certificate/%s"}`, name)
		case "certificate":
			der, _ := x509.CreateCertificate(rand.Reader, &x509.Certificate{}, &x509.Certificate{}, keys[name].Public(), keys[name])
			w.Header().Set("Content-Type", "application/pem-certificate-chain")
			_ = pem.Encode(w, &pem.Block{Type: "CERTIFICATE", Bytes: der})
		case "renewal":
			fmt.Fprint(w, `{"suggestedWindow": {"start": "2020-01-01T00:00:00Z", "end": "2020-01-02T00:00:00Z"}}`)
		}
	}).open("/directory")
	for owner, want := range map[string]string{"shared": "", "new": "https://ca.test/orders/new"} {
		var placed string
		order := Order{Hosts: []string{"a.test"}, URL: "https://ca.test/orders/shared", Key: keys[owner]}
		order.Placed = func(url string) error {
			placed = url
			return nil
		}
		chain, err := s.Obtain(t.Context(), order)
		if err != nil || hasOtherKey(chain, order.Key) || placed != want {
			t.Errorf("the key of the %s order: placed %q, want %q: %v", owner, placed, want, err)
		}
	}
}

// away is an issuer that takes no connection.
type away struct{}

func (away) RoundTrip(*http.Request) (*http.Response, error) { return nil, syscall.ECONNREFUSED }

func TestUnreachableIssuerIsNotBlamedOnTheAccount(t *testing.T) {
	s, key := refusing("").open("/directory")
	s.transport.next = away{}
	if message := s.issuer.Explain(s.Login(t.Context(), key)); !strings.HasPrefix(message, "the issuer cannot be reached: ") {
		t.Error(message)
	}
}

func TestServerErrorIsBlamedOnTheIssuer(t *testing.T) {
	problem := func(kind string) string { return fmt.Sprintf(`{"type": %q, "detail": "the issuer's words"}`, kind) }
	const problemType = "application/problem+json"
	for _, c := range []struct {
		status                              int
		retryAfter, contentType, body, want string
	}{
		{500, "60", problemType, problem(acme.ProblemTypeServerInternal), "the issuer's words. " + adviceOutage},
		{500, "", problemType, problem(acme.ProblemTypeServerInternal), "the issuer's words. " + adviceOutage},
		{503, "60", problemType, problem(acme.ProblemTypeRateLimited), "the issuer's words. " + adviceOutage},
		{502, "60", "text/html", "Bad Gateway", "Bad Gateway. " + adviceOutage},
		{429, "60", problemType, problem(acme.ProblemTypeRateLimited), "the issuer's words. " + advice[acme.ProblemTypeRateLimited]},
	} {
		synctest.Test(t, func(t *testing.T) {
			requests := 0
			s, key := played(func(w http.ResponseWriter, _ *http.Request) {
				requests++
				w.Header().Set("Content-Type", c.contentType)
				w.Header().Set("Retry-After", c.retryAfter)
				w.WriteHeader(c.status)
				fmt.Fprint(w, c.body)
			}).open("/directory")
			loginErr := s.Login(t.Context(), key)
			_, orderErr := s.Obtain(t.Context(), Order{Hosts: []string{"a.test"}})
			for _, err := range []error{loginErr, orderErr} {
				if message := s.issuer.Explain(err); !strings.HasSuffix(message, c.want) {
					t.Errorf("status %d: %s", c.status, message)
				}
			}
			if c.retryAfter != "" && requests != 1 {
				t.Errorf("status %d: %d requests ignore Retry-After", c.status, requests-1)
			}
		})
	}
}
