package auth

import (
	"context"
	"crypto/sha256"
	"crypto/x509"
	"encoding/hex"
	"errors"
	"net/http"
	"net/textproto"
	"slices"
	"strings"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"
	"google.golang.org/grpc/metadata"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/musterhq/muster/internal/security/access"
	"github.com/musterhq/muster/internal/security/pki"
	accessv1 "github.com/musterhq/muster/proto/muster/access/v1"
	"github.com/musterhq/muster/sdk"
)

// certificateCacheSize is how many client certificates are cached.
const certificateCacheSize = 1024

// ServiceAccounts verifies tokens of service accounts.
type ServiceAccounts interface {
	// Recognizes reports whether the token may be a service account token. It does not block.
	Recognizes(token string) bool
	// Verify returns the token's user, and the audiences for which the token is valid. No audiences stand for this API.
	Verify(ctx context.Context, token string, audiences []string) (access.User, []string, error)
	// Audiences returns the audiences of this API.
	Audiences() []string
}

// Issuers verifies OIDC tokens, and decides which paths allow anonymous requests.
type Issuers interface {
	// Verify returns the token's user. ours is false if the token is not a JWT. It may wait for the issuer.
	Verify(ctx context.Context, token string) (user access.User, ours bool, err error)
	// Expires returns the expiry of a verified token, if it is an OIDC token.
	Expires(token string) (time.Time, bool)
	// Anonymous reports whether a path allows anonymous requests.
	Anonymous(path string) bool
}

// AuthenticatorConfig is what NewAuthenticator needs.
type AuthenticatorConfig struct {
	Tokens *Tokens
	// Verify checks a certificate against the cluster's CA and the clock.
	Verify func(*x509.Certificate) error
	// Revoked returns an error for a verified certificate that was revoked. It is called for
	// every request and does not block; nil revokes none.
	Revoked func(*x509.Certificate) error
	// CaughtUp is called for every caller whose credentials or permissions are stored in the
	// cluster. It blocks only while the server starts; nil never waits.
	CaughtUp func(context.Context) error
	// ServiceAccounts verifies service account tokens; nil accepts none.
	ServiceAccounts ServiceAccounts
	// Issuers verifies OIDC tokens; nil accepts none.
	Issuers Issuers
	// TokenFile has static tokens.
	TokenFile TokenFile
	// NoAnonymous rejects all HTTP requests without credentials.
	NoAnonymous bool
	// Authorizer authorizes impersonation; nil denies it.
	Authorizer *Authorizer
	// Expires, if set, receives the remaining lifetime of the certificate of each request that authenticates
	// with one.
	Expires func(in time.Duration)
}

// Authenticator identifies HTTP and gRPC callers by client certificate or bearer token, and applies
// impersonation. For gRPC, the TLS handshake has verified the certificate. For HTTP it is verified here, as
// in Kubernetes: an untrusted or expired certificate gets 401 and a Status, whereas a failed handshake would
// give kubectl a TLS alert and make it retry.
type Authenticator struct {
	config AuthenticatorConfig
	// The keys are hashes of certificates, so that the caches keep nothing of a closed connection.
	verified *lru.Cache[fingerprint, struct{}]
	users    *lru.Cache[fingerprint, access.User]
	// delegations has the users of the tokens from Delegate.
	delegations delegations
}

// NewAuthenticator returns an Authenticator.
func NewAuthenticator(config AuthenticatorConfig) *Authenticator {
	a := &Authenticator{config: config}
	a.verified, _ = lru.New[fingerprint, struct{}](certificateCacheSize) // The size is valid.
	a.users, _ = lru.New[fingerprint, access.User](certificateCacheSize)
	return a
}

// Authenticate returns the caller of an HTTP request, which is the anonymous user if there are no
// credentials. An error that is an API status means that impersonation was denied, and the real caller is
// returned with it. Any other error means invalid credentials.
func (a *Authenticator) Authenticate(r *http.Request) (access.User, error) {
	user, err := a.caller(r)
	if err != nil || !Impersonates(r.Header) {
		return user, err
	}
	return a.impersonate(user, r.Header)
}

func (a *Authenticator) caller(r *http.Request) (access.User, error) {
	var authErr error
	if r.TLS != nil && len(r.TLS.PeerCertificates) > 0 {
		leaf := r.TLS.PeerCertificates[0]
		sum := sha256.Sum256(leaf.Raw)
		authErr = a.check(leaf, sum)
		if authErr == nil {
			return a.certificateUser(r.Context(), leaf, sum)
		}
	}
	if secret, ok := bearer(r.Header.Get("Authorization")); ok {
		return a.byToken(r.Context(), secret)
	}
	if secret, ok := socketToken(r.Header); ok {
		return a.byToken(r.Context(), secret)
	}
	if authErr == nil && !a.Anonymous(r.URL.Path) {
		authErr = errors.New("the authentication configuration does not allow anonymous requests to this path")
	}
	return anonymous(), authErr
}

// Anonymous reports whether a path allows anonymous requests.
func (a *Authenticator) Anonymous(path string) bool {
	return !a.config.NoAnonymous && (a.config.Issuers == nil || a.config.Issuers.Anonymous(path))
}

// fingerprint is the SHA-256 hash of a certificate.
type fingerprint = [sha256.Size]byte

// check verifies a certificate's signature once, and its validity period on every call.
func (a *Authenticator) check(leaf *x509.Certificate, sum fingerprint) error {
	now := time.Now()
	inTime := now.After(leaf.NotBefore) && now.Before(leaf.NotAfter)
	if _, known := a.verified.Get(sum); known && inTime {
		return nil
	}
	if err := a.config.Verify(leaf); err != nil {
		return err
	}
	a.verified.Add(sum, struct{}{})
	return nil
}

// ForgetCertificates clears the verification cache. Call it when the trusted CAs change.
func (a *Authenticator) ForgetCertificates() { a.verified.Purge() }

// certificateUser returns the user of a verified certificate.
func (a *Authenticator) certificateUser(ctx context.Context, leaf *x509.Certificate, sum fingerprint) (access.User, error) {
	user := a.userOf(leaf, sum)
	// Administrators and control plane components must reach a server that has no quorum.
	if role := user.Role(); role == accessv1.Role_ROLE_NODE || role == accessv1.Role_ROLE_USER {
		if err := a.caughtUp(ctx); err != nil {
			return access.User{}, err
		}
	}
	if a.config.Revoked != nil {
		if err := a.config.Revoked(leaf); err != nil {
			return access.User{}, err
		}
	}
	if a.config.Expires != nil {
		a.config.Expires(time.Until(leaf.NotAfter))
	}
	return user, nil
}

func (a *Authenticator) caughtUp(ctx context.Context) error {
	if a.config.CaughtUp == nil {
		return nil
	}
	return a.config.CaughtUp(ctx)
}

func (a *Authenticator) userOf(leaf *x509.Certificate, sum fingerprint) access.User {
	if user, ok := a.users.Get(sum); ok {
		return user
	}
	id := pki.IdentityOf(leaf)
	user := authenticated(access.User{Name: id.User, Groups: id.Groups, Extra: map[string][]string{
		credentialID: {certificateIDPrefix + hex.EncodeToString(sum[:])},
	}})
	a.users.Add(sum, user)
	return user
}

// byToken returns the user of a bearer token.
func (a *Authenticator) byToken(ctx context.Context, secret string) (access.User, error) {
	user, _, err := a.Review(ctx, secret, nil)
	return user, err
}

// Review returns the user of a bearer token, and the audiences for which the token is valid. Empty audiences
// default to this API's. Only service account tokens can be valid for other audiences.
func (a *Authenticator) Review(ctx context.Context, secret string, audiences []string) (access.User, []string, error) {
	if err := a.caughtUp(ctx); err != nil {
		return access.User{}, nil, err
	}
	accounts := a.config.ServiceAccounts
	if accounts == nil {
		user, err := a.verifyUserToken(ctx, secret)
		return authenticated(user), audiences, err
	}
	if accounts.Recognizes(secret) {
		return accounts.Verify(ctx, secret, audiences)
	}
	if len(audiences) == 0 {
		audiences = accounts.Audiences()
	}
	matched := slices.DeleteFunc(slices.Clone(audiences), func(s string) bool { return !slices.Contains(accounts.Audiences(), s) })
	if len(matched) == 0 {
		return access.User{}, nil, errors.New("the token is not valid for any of the audiences")
	}
	user, err := a.verifyUserToken(ctx, secret)
	return authenticated(user), matched, err
}

// verifyUserToken returns the user of a token that is not a service account token.
func (a *Authenticator) verifyUserToken(ctx context.Context, secret string) (access.User, error) {
	if user, ok := a.delegations.user(secret); ok {
		return user, nil
	}
	if user, ok := a.config.TokenFile.user(ctx, secret); ok {
		return user, nil
	}
	if a.config.Issuers != nil {
		if user, ours, err := a.config.Issuers.Verify(ctx, secret); ours {
			return user, err
		}
	}
	return a.config.Tokens.verify(ctx, secret)
}

// AuthenticateRPC returns the caller of an RPC.
func (a *Authenticator) AuthenticateRPC(ctx context.Context) (access.User, error) {
	md, _ := metadata.FromIncomingContext(ctx)
	user, err := a.rpcCaller(ctx, md)
	if err != nil {
		return user, err
	}
	header := http.Header{}
	for key, values := range md {
		if strings.HasPrefix(key, "impersonate-") {
			header[textproto.CanonicalMIMEHeaderKey(key)] = values
		}
	}
	if len(header) == 0 {
		return withController(user, md), nil
	}
	return a.impersonate(user, header)
}

// withController lets only the controller manager name the controller that makes a call. Kubernetes'
// controller manager may act as any service account too.
func withController(user access.User, md metadata.MD) access.User {
	names := md.Get(sdk.ControllerHeader)
	if len(names) == 1 && user.Role() == accessv1.Role_ROLE_CONTROLLER_MANAGER && len(validation.IsDNS1123Label(names[0])) == 0 {
		user.Controller = names[0]
	}
	return user
}

func (a *Authenticator) rpcCaller(ctx context.Context, md metadata.MD) (access.User, error) {
	for _, header := range md.Get("authorization") {
		if secret, ok := bearer(header); ok {
			return a.byToken(ctx, secret)
		}
	}
	if leaf := access.PeerCertificate(ctx); leaf != nil {
		return a.certificateUser(ctx, leaf, sha256.Sum256(leaf.Raw))
	}
	if user, err := access.UserFromPeer(ctx); err != nil {
		return user, err
	}
	return anonymous(), nil
}

func (a *Authenticator) impersonate(user access.User, header http.Header) (access.User, error) {
	if a.config.Authorizer == nil {
		return access.User{}, errors.New("impersonation is not enabled")
	}
	as, err := a.config.Authorizer.Impersonate(user, header)
	if err != nil {
		return user, err
	}
	return as, nil
}

func bearer(header string) (string, bool) {
	scheme, secret, ok := strings.Cut(strings.TrimSpace(header), " ")
	secret = strings.TrimSpace(secret)
	return secret, ok && strings.EqualFold(scheme, "Bearer") && secret != ""
}

// authenticated adds the system:authenticated group.
func authenticated(user access.User) access.User {
	if !slices.Contains(user.Groups, access.Authenticated) {
		user.Groups = append(slices.Clip(user.Groups), access.Authenticated)
	}
	return user
}

func anonymous() access.User {
	return access.User{Name: access.Anonymous, Groups: []string{access.Unauthenticated}}
}
