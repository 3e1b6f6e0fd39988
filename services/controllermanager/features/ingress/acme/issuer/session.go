package issuer

import (
	"context"
	"crypto"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"time"

	"github.com/mholt/acmez/v3/acme"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/internal/transport/egress"
)

const (
	requestTimeout = 20 * time.Second
	pollInterval   = time.Second
	userAgent      = "muster"
	// stepLogin is the step of Login's errors.
	stepLogin = "log in"
)

// ErrClosed means that the issuer has deactivated or revoked the account.
var ErrClosed = errors.New("the issuer has deactivated the account")

// stepError says in which step of a session a request to the issuer failed.
type stepError struct {
	step string
	err  error
	// status is that of the issuer's last response, or 0.
	status int
}

func (e *stepError) Error() string { return e.step + ": " + e.err.Error() }
func (e *stepError) Unwrap() error { return e.err }

// Session is a series of requests to an issuer. It is not safe for concurrent use.
type Session struct {
	issuer    *Issuer
	client    *acme.Client
	transport *transport
	account   acme.Account
	// Close closes the session's connections.
	Close func()
}

func (s *Session) failed(step string, err error) error {
	return &stepError{step: step, err: err, status: s.transport.status}
}

// Open starts a session without sending a request.
func (i *Issuer) Open() *Session {
	network := &http.Transport{Proxy: egress.Proxy, TLSClientConfig: &tls.Config{RootCAs: i.CAs}, ForceAttemptHTTP2: true}
	t := &transport{next: network}
	return &Session{issuer: i, transport: t, Close: network.CloseIdleConnections, client: &acme.Client{
		Directory: i.Directory, UserAgent: userAgent, PollInterval: pollInterval,
		HTTPClient: &http.Client{Transport: t, Timeout: requestTimeout},
	}}
}

// Limited returns until when the issuer has asked for no requests, or the zero time.
func (s *Session) Limited() time.Time { return s.transport.limited }

// connect fetches the directory on behalf of acmez, which would hold a process-wide lock while doing so. One
// unresponsive issuer would then block the sessions with all others.
func (s *Session) connect(ctx context.Context) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, s.issuer.Directory, nil)
	if err != nil {
		return err
	}
	req.Header.Set("User-Agent", userAgent)
	resp, err := s.client.HTTPClient.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("the ACME directory returned status %d", resp.StatusCode)
	}
	body, err := io.ReadAll(resp.Body)
	s.transport.known = map[string][]byte{req.URL.String(): body}
	return err
}

// Login looks up the account of a key, or registers it, which accepts the issuer's terms of service.
func (s *Session) Login(ctx context.Context, key crypto.Signer) error {
	if err := s.connect(ctx); err != nil {
		return s.failed(stepLogin, err)
	}
	want := acme.Account{PrivateKey: key}
	if s.issuer.Email != "" {
		want.Contact = []string{"mailto:" + s.issuer.Email}
	}
	account, err := s.client.GetAccount(ctx, acme.Account{PrivateKey: key})
	switch problem := problemOf(err).Type; {
	// An issuer may require the binding before the lookup. Registering again also returns an existing account.
	case problem == acme.ProblemTypeAccountDoesNotExist, problem == acme.ProblemTypeExternalAccountRequired:
		account, err = s.register(ctx, want)
	case problem == acme.ProblemTypeUnauthorized, account.Status == acme.StatusDeactivated, account.Status == acme.StatusRevoked:
		return ErrClosed
	case err == nil && want.Contact != nil && !slices.Equal(account.Contact, want.Contact):
		want.Location = account.Location
		_, err = s.client.UpdateAccount(ctx, want)
	}
	if err != nil {
		return s.failed(stepLogin, err)
	}
	s.account = account
	return nil
}

func (s *Session) register(ctx context.Context, account acme.Account) (acme.Account, error) {
	account.TermsOfServiceAgreed = true
	if s.issuer.KeyID != "" {
		if err := account.SetExternalAccountBinding(ctx, s.client, acme.EAB{KeyID: s.issuer.KeyID, MACKey: s.issuer.MACKey}); err != nil {
			return account, err
		}
	}
	return s.client.NewAccount(ctx, account)
}

// Window is the issuer's suggested renewal window (RFC 9773), and when to query again. Unknown times are zero.
type Window struct{ Start, End, Again time.Time }

// Window queries the renewal information of a certificate. It needs no Login.
func (s *Session) Window(ctx context.Context, leaf *x509.Certificate) (Window, error) {
	if err := s.connect(ctx); err != nil {
		return Window{Again: s.Limited()}, err
	}
	info, err := s.client.GetRenewalInfo(ctx, leaf)
	if errors.Is(err, acme.ErrUnsupported) {
		return Window{}, nil
	}
	return Window{info.SuggestedWindow.Start, info.SuggestedWindow.End, ptr.Deref(info.RetryAfter, s.Limited())}, err
}
