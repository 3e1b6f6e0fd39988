// Package apicache reads the objects and credentials that a pod refers to. It caches them, so that containers can
// restart during an API outage, as with kubelet.
package apicache

import (
	"context"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	authenticationv1 "k8s.io/api/authentication/v1"
	certificatesv1 "k8s.io/api/certificates/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/agent/pod/podcertificate"
	"github.com/musterhq/muster/agent/pod/runstate"
	"github.com/musterhq/muster/agent/pod/secrets"
	"github.com/musterhq/muster/sdk"
)

const (
	// apiTimeout bounds API calls for a pod that can continue without the response.
	apiTimeout = 3 * time.Second
	// apiBackoff is how long such calls are skipped after a timeout.
	apiBackoff = 10 * time.Second
	// maxCachedBytes bounds the cache of one pod.
	maxCachedBytes = 4 << 20
)

// API is the part of the Kubernetes API that a Cache reads. A missing object is a Kubernetes NotFound error.
type API interface {
	ConfigMap(ctx context.Context, namespace, name string) (*corev1.ConfigMap, error)
	Secret(ctx context.Context, namespace, name string) (*corev1.Secret, error)
	// TrustBundles lists ClusterTrustBundles. An empty list is not an error.
	TrustBundles(ctx context.Context, which sdk.ListOptions) (*certificatesv1.ClusterTrustBundleList, error)
	RequestToken(ctx context.Context, namespace, account string,
		request *authenticationv1.TokenRequest) (*authenticationv1.TokenRequest, error)
	podcertificate.API
}

// Cache has the objects and credentials of one pod. Only TokensOutdated is safe for concurrent use.
type Cache struct {
	api API
	log *slog.Logger
	// secrets learns every Secret that is read.
	secrets *secrets.Set

	known map[string]object
	bytes int
	// settled is true once the pod can continue without the API.
	settled     bool
	preferCache bool
	retryAt     time.Time // the API is not called before this time

	certificates *podcertificate.Manager
	tokens       map[tokenKind]token
	signer       *atomic.Pointer[string]
	// signers has the IDs of the keys that signed the tokens in the pod's volumes.
	signers atomic.Pointer[[]string]
}

// object is a ConfigMap, a Secret or a list of ClusterTrustBundles.
type object interface {
	Size() int
}

// New returns an empty Cache. signer has the ID of the key that must have signed all tokens, or nil for any key.
func New(scope runstate.Scope, api API, signer *atomic.Pointer[string]) *Cache {
	c := &Cache{api: api, log: scope.Log, secrets: scope.Secrets, signer: signer, known: map[string]object{}, tokens: map[tokenKind]token{}}
	c.certificates = podcertificate.New(certificateAPI{c}, scope.Event, scope.Log)
	return c
}

// PreferCache sets whether a cached object is returned without calling the API. A waking pod must not wait for the API.
func (c *Cache) PreferCache(prefer bool) { c.preferCache = prefer }

// Settle records that the pod's volumes were written with the current tokens, so the pod can continue without the API.
func (c *Cache) Settle() {
	var signers []string
	for _, t := range c.tokens {
		signers = append(signers, signerOf(t.text))
	}
	c.signers.Store(&signers)
	c.settled = true
}

// ConfigMap implements volume.Source.
func (c *Cache) ConfigMap(ctx context.Context, namespace, name string) (*corev1.ConfigMap, error) {
	return getCached(ctx, c, "configmap "+name, func(ctx context.Context) (*corev1.ConfigMap, error) {
		return c.api.ConfigMap(ctx, namespace, name)
	})
}

// Secret implements volume.Source.
func (c *Cache) Secret(ctx context.Context, namespace, name string) (*corev1.Secret, error) {
	return getCached(ctx, c, "secret "+name, func(ctx context.Context) (*corev1.Secret, error) {
		return c.api.Secret(ctx, namespace, name)
	})
}

// RenewSecrets reads the Secrets of a pod's volumes into the cache. It fails only if the API does not respond.
func (c *Cache) RenewSecrets(ctx context.Context, pod *corev1.Pod) error {
	ctx, cancel := context.WithTimeout(ctx, apiBackoff)
	defer cancel()
	for _, v := range pod.Spec.Volumes {
		if v.Secret == nil {
			continue
		}
		secret, err := c.api.Secret(ctx, pod.Namespace, v.Secret.SecretName)
		if err == nil {
			c.remember("secret "+v.Secret.SecretName, secret)
		} else if !apierrors.IsNotFound(err) && !apierrors.IsForbidden(err) {
			return fmt.Errorf("get secret %q: %w", v.Secret.SecretName, err)
		}
	}
	return nil
}

// TrustBundles implements volume.Source.
func (c *Cache) TrustBundles(ctx context.Context, p *corev1.ClusterTrustBundleProjection) ([]certificatesv1.ClusterTrustBundle, error) {
	which := sdk.ListOptions{FieldSelector: fields.OneTermEqualSelector("metadata.name", ptr.Deref(p.Name, "")).String()}
	if p.Name == nil {
		selector, err := metav1.LabelSelectorAsSelector(p.LabelSelector)
		if err != nil {
			return nil, err
		}
		if p.LabelSelector == nil {
			return nil, nil // A nil selector matches nothing, but its string would match everything.
		}
		which.FieldSelector = fields.OneTermEqualSelector("spec.signerName", ptr.Deref(p.SignerName, "")).String()
		which.LabelSelector = selector.String()
	}
	key := "clustertrustbundles " + which.FieldSelector + " " + which.LabelSelector
	list, err := getCached(ctx, c, key, func(ctx context.Context) (*certificatesv1.ClusterTrustBundleList, error) {
		return c.api.TrustBundles(ctx, which)
	})
	if err != nil {
		return nil, err
	}
	return list.Items, nil
}

// getCached reads an object from the API, and falls back to the cached copy if that fails.
func getCached[T object](ctx context.Context, c *Cache, key string, get func(context.Context) (T, error)) (T, error) {
	last, ok := c.known[key].(T)
	if ok && c.preferCache {
		return last, nil
	}
	fresh, err := callAPI(ctx, c, ok, get)
	switch {
	case err == nil:
		c.remember(key, fresh)
	case apierrors.IsNotFound(err):
		c.forget(key)
	case ok && ctx.Err() == nil:
		return last, nil
	}
	return fresh, err
}

// callAPI calls the API. If the caller has a fallback or the pod is settled, the call has a short timeout,
// and is skipped after a recent timeout.
func callAPI[T any](ctx context.Context, c *Cache, substitute bool, call func(context.Context) (T, error)) (out T, err error) {
	if !substitute && !c.settled {
		return call(ctx)
	}
	if time.Now().Before(c.retryAt) {
		return out, fmt.Errorf("the API server is not responding")
	}
	bounded, cancel := context.WithTimeout(ctx, apiTimeout)
	defer cancel()
	out, err = call(bounded)
	if err != nil && bounded.Err() != nil && ctx.Err() == nil {
		c.retryAt = time.Now().Add(apiBackoff)
	}
	return out, err
}

func (c *Cache) remember(key string, v object) {
	if secret, ok := v.(*corev1.Secret); ok {
		c.secrets.Add(secret)
	}
	c.forget(key)
	if n := v.Size(); c.bytes+n <= maxCachedBytes {
		c.known[key] = v
		c.bytes += n
	}
}

func (c *Cache) forget(key string) {
	if old, ok := c.known[key]; ok {
		c.bytes -= old.Size()
		delete(c.known, key)
	}
}

// Certificate implements volume.Source.
func (c *Cache) Certificate(ctx context.Context, pod *corev1.Pod, place string,
	p *corev1.PodCertificateProjection) (key, chain []byte, err error) {
	credential, err := c.certificates.Get(ctx, pod, place, p)
	return credential.Key, credential.Chain, err
}

// certificateAPI implements podcertificate.API without blocking a running pod on an unresponsive API server.
type certificateAPI struct{ cache *Cache }

type certificateRequest = certificatesv1.PodCertificateRequest

func (a certificateAPI) RequestCertificate(ctx context.Context, pod *corev1.Pod, p *corev1.PodCertificateProjection,
	proof []byte) (*certificateRequest, error) {
	return callAPI(ctx, a.cache, false, func(ctx context.Context) (*certificateRequest, error) {
		return a.cache.api.RequestCertificate(ctx, pod, p, proof)
	})
}

func (a certificateAPI) CertificateRequest(ctx context.Context, pod *corev1.Pod, name string) (*certificateRequest, error) {
	return callAPI(ctx, a.cache, false, func(ctx context.Context) (*certificateRequest, error) {
		return a.cache.api.CertificateRequest(ctx, pod, name)
	})
}
