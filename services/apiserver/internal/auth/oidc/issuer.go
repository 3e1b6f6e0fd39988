package oidc

import (
	"context"
	"crypto/sha256"
	"crypto/tls"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"sync/atomic"
	"time"

	"k8s.io/apimachinery/pkg/util/cache"
	utilnet "k8s.io/apimachinery/pkg/util/net"
	api "k8s.io/apiserver/pkg/apis/apiserver"
	"k8s.io/apiserver/pkg/authentication/cel"
	"k8s.io/apiserver/plugin/pkg/authenticator/token/oidc"
	"k8s.io/client-go/util/cert"

	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/internal/security/access"
	"github.com/musterhq/muster/internal/transport/egress"
	"github.com/musterhq/muster/services/apiserver/internal/fairness"
)

const (
	// issuerTimeout is how long a caller waits for its token's issuer, and fetchTimeout how long the issuer
	// may take. Keys that arrive late serve the next caller.
	issuerTimeout = 5 * time.Second
	fetchTimeout  = 30 * time.Second
	// maxResponseBytes limits a discovery document or a key set.
	maxResponseBytes = 1 << 20
	// Verified tokens are cached for as long as in Kubernetes.
	cacheTTL        = 10 * time.Second
	maxCachedTokens = 4096
	// healthPollInterval is how often the library is polled for the result of discovery, because it has no
	// notification.
	healthPollInterval = 50 * time.Millisecond
)

// issuer is one entry of the file.
type issuer struct {
	config    api.JWTAuthenticator
	transport *http.Transport
	known     *cache.LRUExpireCache // access.User by the token's hash
	verifier  atomic.Pointer[oidc.AuthenticatorTokenWithHealthCheck]
	endpoints atomic.Pointer[endpoints] // nil until they are discovered
	exchanges atomic.Int32              // requests to the token endpoint in progress
	// initialized is closed when discovery has succeeded or timed out. Earlier callers wait, so that neither
	// a restart nor a reload rejects valid tokens.
	initialized chan struct{}
}

func newIssuer(config api.JWTAuthenticator) (*issuer, error) {
	trust := &tls.Config{MinVersion: tls.VersionTLS12}
	if pem := config.Issuer.CertificateAuthority; pem != "" {
		var err error
		if trust.RootCAs, err = cert.NewPoolFromBytes([]byte(pem)); err != nil {
			return nil, fmt.Errorf("certificateAuthority of %s: %w", config.Issuer.URL, err)
		}
	}
	return &issuer{
		config: config, transport: utilnet.SetTransportDefaults(&http.Transport{TLSClientConfig: trust, Proxy: egress.Proxy}),
		known: cache.NewLRUExpireCache(maxCachedTokens), initialized: make(chan struct{}),
	}, nil
}

// run starts the library's discovery of the issuer, which retries every ten seconds until it succeeds.
func (i *issuer) run(ctx context.Context, compiler cel.Compiler, logger *slog.Logger) {
	defer i.transport.CloseIdleConnections()
	verifier, err := oidc.New(ctx, oidc.Options{
		JWTAuthenticator: i.config, Compiler: compiler, SupportedSigningAlgs: oidc.AllValidSigningAlgorithms(),
		Client: &http.Client{Transport: bounded{i.transport}, Timeout: fetchTimeout},
	})
	if err == nil {
		i.verifier.Store(&verifier)
		first, cancel := context.WithTimeout(ctx, issuerTimeout)
		err = i.await(first, healthPollInterval)
		cancel()
	}
	close(i.initialized)
	if err != nil && ctx.Err() == nil {
		logger.Warn("OIDC issuer discovery failed; its tokens are rejected until discovery succeeds. "+
			"Check its url and certificateAuthority", "issuer", i.config.Issuer.URL, "error", err)
		err = i.await(ctx, time.Second)
	}
	if err == nil {
		logger.Info("OIDC issuer discovered", "issuer", i.config.Issuer.URL)
		i.discoverEndpoints(ctx, logger)
	}
	<-ctx.Done()
}

// await waits for discovery to succeed. If ctx ends first, it returns the discovery error.
func (i *issuer) await(ctx context.Context, every time.Duration) error {
	for i.health() != nil && ctx.Err() == nil {
		wait.Sleep(ctx, every)
	}
	return i.health()
}

// health is nil once the issuer's discovery document was read.
func (i *issuer) health() error {
	verifier := i.verifier.Load()
	if verifier == nil {
		return fmt.Errorf("discovery of issuer %s has not started yet", i.config.Issuer.URL)
	}
	return (*verifier).HealthCheck()
}

func (i *issuer) verify(ctx context.Context, token string, expires time.Time) (access.User, error) {
	key := sha256.Sum256([]byte(token))
	if user, ok := i.known.Get(key); ok {
		return user.(access.User), nil
	}
	fairness.ReleaseSeat(ctx) // A TokenReview must not hold its seat while it waits for the issuer.
	ctx, cancel := context.WithTimeout(ctx, issuerTimeout)
	defer cancel()
	select {
	case <-i.initialized:
	case <-ctx.Done():
	}
	if err := i.health(); err != nil {
		return access.User{}, err
	}
	response, ok, err := (*i.verifier.Load()).AuthenticateToken(ctx, token)
	if err != nil {
		return access.User{}, err
	}
	if !ok {
		return access.User{}, fmt.Errorf("the token was not issued by %s", i.config.Issuer.URL)
	}
	who := response.User
	user := access.User{Name: who.GetName(), UID: who.GetUID(), Groups: slices.Clip(who.GetGroups()), Extra: who.GetExtra()}
	if err := i.check(user); err != nil {
		return access.User{}, err
	}
	i.known.Add(key, user, min(cacheTTL, time.Until(expires)))
	return user, nil
}

// check prevents anyone who can name a user or group at the issuer from becoming an administrator or a node.
func (i *issuer) check(user access.User) error {
	if user.Name == "" {
		return fmt.Errorf("the token of issuer %s has an empty username", i.config.Issuer.URL)
	}
	for _, name := range append([]string{user.Name}, user.Groups...) {
		if reserved(name) {
			return fmt.Errorf("the token of issuer %s has the user or group %.200q, but names that begin with system: or muster: are reserved: set a prefix in claimMappings", i.config.Issuer.URL, name)
		}
	}
	return nil
}

// bounded limits the responses that the library would read in full.
type bounded struct{ next http.RoundTripper }

// RoundTrip implements http.RoundTripper.
func (b bounded) RoundTrip(r *http.Request) (*http.Response, error) {
	response, err := b.next.RoundTrip(r)
	if err == nil {
		response.Body = http.MaxBytesReader(nil, response.Body, maxResponseBytes)
	}
	return response, err
}
