// Package delegated implements delegated authentication and authorization for HTTP endpoints outside the API
// server. Like Kubernetes' components, it uses TokenReview and SubjectAccessReview.
package delegated

import (
	"context"
	"crypto/sha256"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"time"

	authenticationv1 "k8s.io/api/authentication/v1"
	authorizationv1 "k8s.io/api/authorization/v1"
	"k8s.io/apimachinery/pkg/util/cache"

	"github.com/musterhq/muster/internal/security/access"
	"github.com/musterhq/muster/internal/security/pki"
	accessv1 "github.com/musterhq/muster/proto/muster/access/v1"
)

// Reviews sends reviews to the API server. It must be safe for concurrent use.
type Reviews interface {
	// Token authenticates a bearer token.
	Token(ctx context.Context, review *authenticationv1.TokenReview) (*authenticationv1.TokenReview, error)
	// Access authorizes an action.
	Access(ctx context.Context, review *authorizationv1.SubjectAccessReview) (*authorizationv1.SubjectAccessReview, error)
}

// Permission is a permission on either a resource or a non-resource path.
type Permission struct {
	Resource *authorizationv1.ResourceAttributes
	Path     *authorizationv1.NonResourceAttributes
}

func (p Permission) String() string {
	if p.Path != nil {
		return p.Path.Verb + " " + p.Path.Path
	}
	return strings.TrimSpace(p.Resource.Verb + " " + p.Resource.Resource + "/" + p.Resource.Subresource + " " + p.Resource.Name)
}

// describePermissions formats alternative permissions, which differ only in their subresources. It uses
// kubelet's wording, which users search for.
func describePermissions(permissions []Permission) string {
	if path := permissions[0].Path; path != nil {
		return fmt.Sprintf("verb=%s, path=%s", path.Verb, path.Path)
	}
	var subresources []string
	for _, p := range permissions {
		subresources = append(subresources, p.Resource.Subresource)
	}
	return fmt.Sprintf("verb=%s, resource=%s, subresource(s)=%v", permissions[0].Resource.Verb, permissions[0].Resource.Resource, subresources)
}

// Config configures a Guard.
type Config struct {
	// Verify checks that a certificate was signed by the cluster's CA and is currently valid.
	Verify  func(*x509.Certificate) error
	Reviews Reviews
	// Permissions returns the permissions for a request. Any one of them is sufficient.
	Permissions func(*http.Request) []Permission
	Logger      *slog.Logger
}

// The cache TTLs of reviews, as in kubelet. A revoked token is accepted until its entry expires.
const (
	authenticatedTTL = 2 * time.Minute
	allowedTTL       = 5 * time.Minute
	deniedTTL        = 30 * time.Second
	// cacheSize bounds each cache, because callers can send arbitrary tokens.
	cacheSize = 1024
	// reviewTimeout bounds one review.
	reviewTimeout = 10 * time.Second
)

// guard authenticates and authorizes requests.
type guard struct {
	Config
	inner     http.Handler
	tokens    *cache.LRUExpireCache // token's hash → access.User, or nil for an invalid token
	decisions *cache.LRUExpireCache // string of user and permission → bool
}

// Guard returns a handler that passes authorized requests to inner. It rejects anonymous requests.
func Guard(cfg Config, inner http.Handler) http.Handler {
	return &guard{Config: cfg, inner: inner, tokens: cache.NewLRUExpireCache(cacheSize), decisions: cache.NewLRUExpireCache(cacheSize)}
}

var errUnauthenticated = errors.New("no valid client certificate or bearer token")

// ServeHTTP rejects requests with the same responses as kubelet.
func (g *guard) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	user, err := g.authenticate(r)
	if err != nil {
		g.Logger.Info("request rejected: authentication failed", "path", r.URL.Path, "from", r.RemoteAddr, "cause", err)
		http.Error(w, "Unauthorized", http.StatusUnauthorized)
		return
	}
	permissions := g.Permissions(r)
	allowed, err := g.authorize(r.Context(), user, permissions)
	if err != nil {
		g.Logger.Warn("request rejected: authorization check failed", "path", r.URL.Path, "user", user.Name, "error", err)
		http.Error(w, fmt.Sprintf("Authorization error (user=%s, %s)", user.Name, describePermissions(permissions)), http.StatusInternalServerError)
		return
	}
	if !allowed {
		http.Error(w, fmt.Sprintf("Forbidden (user=%s, %s)", user.Name, describePermissions(permissions)), http.StatusForbidden)
		return
	}
	g.inner.ServeHTTP(w, r)
}

func (g *guard) authenticate(r *http.Request) (access.User, error) {
	if r.TLS != nil && len(r.TLS.PeerCertificates) > 0 {
		leaf := r.TLS.PeerCertificates[0]
		err := g.Verify(leaf)
		if err == nil {
			id := pki.IdentityOf(leaf)
			return access.User{Name: id.User, Groups: append(id.Groups, access.Authenticated)}, nil
		}
		g.Logger.Debug("client certificate rejected", "cause", err) // A token may still be valid.
	}
	scheme, token, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	token = strings.TrimSpace(token)
	if !strings.EqualFold(scheme, "Bearer") || token == "" {
		return access.User{}, errUnauthenticated
	}
	return g.bearer(r.Context(), token)
}

func (g *guard) bearer(ctx context.Context, token string) (access.User, error) {
	hash := sha256.Sum256([]byte(token))
	if known, ok := g.tokens.Get(hash); ok {
		if user, ok := known.(access.User); ok {
			return user, nil
		}
		return access.User{}, errUnauthenticated
	}
	ctx, cancel := context.WithTimeout(ctx, reviewTimeout)
	defer cancel()
	review, err := g.Reviews.Token(ctx, &authenticationv1.TokenReview{Spec: authenticationv1.TokenReviewSpec{Token: token}})
	if err != nil {
		return access.User{}, fmt.Errorf("review token: %w", err)
	}
	if !review.Status.Authenticated {
		g.tokens.Add(hash, nil, deniedTTL)
		return access.User{}, errUnauthenticated
	}
	reviewed := review.Status.User
	user := access.User{Name: reviewed.Username, UID: reviewed.UID, Groups: reviewed.Groups, Extra: map[string][]string{}}
	for key, values := range reviewed.Extra {
		user.Extra[key] = values
	}
	g.tokens.Add(hash, user, authenticatedTTL)
	return user, nil
}

// authorize checks the permissions in order. Servers and administrators are always allowed, even while no
// server responds.
func (g *guard) authorize(ctx context.Context, user access.User, permissions []Permission) (bool, error) {
	if role := user.Role(); role == accessv1.Role_ROLE_ADMIN || role == accessv1.Role_ROLE_SERVER {
		return true, nil
	}
	for _, p := range permissions {
		if allowed, err := g.decide(ctx, user, p); allowed || err != nil {
			return allowed, err
		}
	}
	return false, nil
}

func (g *guard) decide(ctx context.Context, user access.User, p Permission) (bool, error) {
	cacheKey := fmt.Sprintf("%q %q %q %q %s", user.Name, user.UID, user.Groups, user.Extra, p)
	if known, ok := g.decisions.Get(cacheKey); ok {
		return known.(bool), nil
	}
	spec := authorizationv1.SubjectAccessReviewSpec{
		User: user.Name, UID: user.UID, Groups: user.Groups, Extra: map[string]authorizationv1.ExtraValue{},
		ResourceAttributes: p.Resource, NonResourceAttributes: p.Path,
	}
	for key, values := range user.Extra {
		spec.Extra[key] = values
	}
	ctx, cancel := context.WithTimeout(ctx, reviewTimeout)
	defer cancel()
	review, err := g.Reviews.Access(ctx, &authorizationv1.SubjectAccessReview{Spec: spec})
	if err != nil {
		return false, err
	}
	ttl := deniedTTL
	if review.Status.Allowed {
		ttl = allowedTTL
	}
	g.decisions.Add(cacheKey, review.Status.Allowed, ttl)
	return review.Status.Allowed, nil
}
