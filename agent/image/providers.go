package image

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/distribution/reference"
	"golang.org/x/sync/singleflight"
	authenticationv1 "k8s.io/api/authentication/v1"
	corev1 "k8s.io/api/core/v1"
	kubeletv1 "k8s.io/kubelet/config/v1"
	providerv1 "k8s.io/kubelet/pkg/apis/credentialprovider/v1"

	"github.com/musterhq/muster/agent/runtime"
)

// maxCached bounds the number of cached responses. Further responses are used only once.
const maxCached = 1000

// Accounts reads the service accounts of this node's pods, for providers with tokenAttributes. It is called
// concurrently, and limits the duration of its calls.
type Accounts interface {
	// ServiceAccount returns nil if the pod has none.
	ServiceAccount(ctx context.Context, podUID string) (*corev1.ServiceAccount, error)
	// Token returns a new token that is bound to the pod.
	Token(ctx context.Context, podUID, audience string) (authenticationv1.TokenRequestStatus, error)
}

// Providers gets registry credentials from kubelet's image credential providers, and caches them in memory.
// It is safe for concurrent use.
type Providers struct {
	// Files has the credentials that are tried before those of the providers. It may be nil, and is set before first use.
	Files *NodeCredentials

	all      []Provider
	accounts Accounts
	logger   *slog.Logger
	flights  singleflight.Group

	mu    sync.Mutex
	cache map[cacheKey]cached
}

type cacheKey struct {
	provider string
	scope    string // a repository, a registry, or empty for all images
	user     string // empty if the credentials are the node's
}

type cached struct {
	keyring Keyring
	expires time.Time
}

// NewProviders returns Providers that run the given providers in order.
func NewProviders(all []Provider, accounts Accounts, logger *slog.Logger) *Providers {
	return &Providers{all: all, accounts: accounts, logger: logger, cache: map[cacheKey]cached{}}
}

// query is a request for the credentials of one image from one provider.
type query struct {
	Provider
	image  reference.Named
	podUID string
	// account is nil unless the provider gets the pod's token.
	account     *corev1.ServiceAccount
	annotations map[string]string
}

// lookup returns a pod's credentials for an image. A provider that fails is skipped, as in kubelet. Providers
// are shared between pods, so they run until base ends.
func (p *Providers) lookup(ctx, base context.Context, podUID string, image reference.Named, notify Notify) []Credential {
	if p == nil {
		return nil
	}
	all := Keyring{}
	for _, provider := range p.all {
		if !slices.ContainsFunc(provider.MatchImages, func(pattern string) bool { return fits(pattern, image.Name()) }) {
			continue
		}
		keyring, err := p.get(ctx, base, query{Provider: provider, image: image, podUID: podUID})
		if err != nil && ctx.Err() == nil {
			p.logger.Warn("image credential provider failed", "provider", provider.Name, "image", image.Name(), "error", err)
			notify(corev1.EventTypeWarning, "CredentialProviderFailed", fmt.Sprintf("Image credential provider %s failed, so the pull may not succeed; see the agent's log", provider.Name))
		}
		for key, credentials := range keyring {
			all[key] = append(all[key], credentials...)
		}
	}
	return all.Lookup(image)
}

func (p *Providers) get(ctx, base context.Context, q query) (Keyring, error) {
	if applies, err := p.identify(ctx, &q); err != nil || !applies {
		return nil, err
	}
	result := p.flights.DoChan(fmt.Sprint(q.key(q.image.Name())), func() (any, error) {
		if keyring, ok := p.cached(q); ok {
			return keyring, nil
		}
		return p.fetch(base, q)
	})
	select {
	case r := <-result:
		return r.Val.(Keyring), r.Err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// identify adds the pod's service account to the query. A provider does not apply to a pod that lacks a
// required service account or annotation.
func (p *Providers) identify(ctx context.Context, q *query) (applies bool, err error) {
	t := q.TokenAttributes
	if t == nil {
		return true, nil
	}
	if q.account, err = p.accounts.ServiceAccount(ctx, q.podUID); err != nil {
		return false, fmt.Errorf("get the pod's service account: %w", err)
	}
	if q.account == nil {
		return !*t.RequireServiceAccount, nil
	}
	q.annotations = map[string]string{}
	for _, key := range slices.Concat(t.RequiredServiceAccountAnnotationKeys, t.OptionalServiceAccountAnnotationKeys) {
		if value, ok := q.account.Annotations[key]; ok {
			q.annotations[key] = value
		} else if slices.Contains(t.RequiredServiceAccountAnnotationKeys, key) {
			return false, nil
		}
	}
	return true, nil
}

// perToken reports whether the credentials are valid only for one pod's token.
func (q query) perToken() bool {
	return q.account != nil && q.TokenAttributes.CacheType == kubeletv1.TokenServiceAccountTokenCacheType
}

func (q query) key(scope string) cacheKey {
	key := cacheKey{provider: q.Name, scope: scope}
	if q.account != nil {
		key.user = hash(fmt.Sprintf("%s/%s/%s %q", q.account.Namespace, q.account.Name, q.account.UID, q.annotations))
	}
	if q.perToken() {
		key.user += q.podUID
	}
	return key
}

func (q query) scopes() map[providerv1.PluginCacheKeyType]string {
	return map[providerv1.PluginCacheKeyType]string{
		providerv1.ImagePluginCacheKeyType: q.image.Name(), providerv1.RegistryPluginCacheKeyType: reference.Domain(q.image), providerv1.GlobalPluginCacheKeyType: "",
	}
}

func (p *Providers) cached(q query) (Keyring, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	maps.DeleteFunc(p.cache, func(_ cacheKey, c cached) bool { return !time.Now().Before(c.expires) })
	for _, scope := range []string{q.image.Name(), reference.Domain(q.image), ""} {
		if c, ok := p.cache[q.key(scope)]; ok {
			return c.keyring, true
		}
	}
	return nil, false
}

func (p *Providers) fetch(ctx context.Context, q query) (keyring Keyring, err error) {
	var token authenticationv1.TokenRequestStatus
	if q.account != nil {
		if token, err = p.accounts.Token(ctx, q.podUID, q.TokenAttributes.ServiceAccountTokenAudience); err != nil {
			return nil, fmt.Errorf("request a service account token: %w", err)
		}
	}
	response, err := q.run(ctx, providerv1.CredentialProviderRequest{Image: q.image.Name(), ServiceAccountToken: token.Token, ServiceAccountAnnotations: q.annotations})
	if err != nil {
		return nil, err
	}
	scope, ok := q.scopes()[response.CacheKeyType]
	if !ok {
		return nil, errors.New("the response's cacheKeyType is not Image, Registry or Global")
	}
	if keyring, err = q.keyring(response.Auth, token.Token); err != nil {
		return nil, err
	}
	lifetime := cmp.Or(response.CacheDuration, q.DefaultCacheDuration).Duration
	if q.perToken() { // kubelet replaces a token after four fifths of its lifetime.
		lifetime = min(lifetime, time.Until(token.ExpirationTimestamp.Time)/5*4)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if lifetime > 0 && len(p.cache) < maxCached {
		p.cache[q.key(scope)] = cached{keyring, time.Now().Add(lifetime)}
	}
	return keyring, nil
}

// keyring attributes the credentials to the service account, or else to the node.
func (q query) keyring(auths map[string]providerv1.AuthConfig, token string) (Keyring, error) {
	keyring := Keyring{}
	for pattern, auth := range auths {
		credential := Credential{Auth: runtime.RegistryAuth{Username: auth.Username, Password: auth.Password}}
		if a := q.account; a != nil {
			if auth.Password == token && !q.perToken() {
				return nil, errors.New("the password is the pod's token, which other pods must not use: set tokenAttributes.cacheType to Token")
			}
			credential.Secret = Source{a.Namespace, a.Name, string(a.UID), "serviceaccount " + string(a.UID)}
		}
		key := registryKey(pattern)
		keyring[key] = append(keyring[key], credential)
	}
	return keyring, nil
}
