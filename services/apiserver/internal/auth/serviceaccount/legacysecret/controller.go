// Package legacysecret populates Secrets of type kubernetes.io/service-account-token, like Kubernetes' token
// controller. The token is valid for as long as the Secret exists.
package legacysecret

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/internal/process/tick"
	"github.com/musterhq/muster/internal/security/access"
	"github.com/musterhq/muster/services/apiserver/internal/auth/serviceaccount"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// leaderPollInterval is how often a server checks whether it has become the leader.
const leaderPollInterval = 2 * time.Second

// Config is what New needs.
type Config struct {
	Objects *objects.Service
	Store   *state.Store
	Tokens  *serviceaccount.Tokens
	// RootCA returns the cluster's CA certificates in PEM.
	RootCA func() []byte
	// Renewing reports whether to reissue tokens of a key that no longer signs; nil means always. It does not
	// block.
	Renewing func() bool
	// Name of this server.
	Name string
	// Leading reports whether this server is the leader; nil means always. It does not block.
	Leading func() bool
	Logger  *slog.Logger
}

// Controller populates token Secrets. It runs in the server, which holds the signing key.
type Controller struct {
	config Config
	logger *slog.Logger
}

// New returns a Controller.
func New(config Config) (*Controller, error) {
	if config.Objects == nil || config.Store == nil || config.Tokens == nil || config.Logger == nil {
		return nil, errors.New("new token secret controller: objects, store, tokens and logger are required")
	}
	if config.Leading == nil {
		config.Leading = func() bool { return true }
	}
	if config.Renewing == nil {
		config.Renewing = func() bool { return true }
	}
	return &Controller{config: config, logger: config.Logger.With("component", "legacysecret")}, nil
}

// Run populates Secrets while this server is the leader, until ctx ends.
func (c *Controller) Run(ctx context.Context) error {
	ctx = access.AsServer(ctx, c.config.Name, "")
	for ctx.Err() == nil {
		if c.config.Leading() {
			c.lead(ctx)
		}
		tick.Wait(ctx, leaderPollInterval)
	}
	return nil
}

// lead reconciles all Secrets and then watches for changes, while the server is the leader.
func (c *Controller) lead(ctx context.Context) {
	view := c.config.Store.View()
	secrets, err := c.config.Store.Watch("secrets", "", "", view.Revision())
	if err != nil {
		return
	}
	accounts, err := c.config.Store.Watch("serviceaccounts", "", "", view.Revision())
	if err != nil {
		return
	}
	keys, rootCA, renewing := c.config.Tokens.Keys(), c.config.RootCA(), c.config.Renewing()
	c.reconcileAll(ctx, "")
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	// Start over when a key is rotated, or a Secret still has a token of the old key.
	same := func() bool {
		return keys == c.config.Tokens.Keys() && bytes.Equal(rootCA, c.config.RootCA()) && renewing == c.config.Renewing()
	}
	if renewing && len(Stale(c.config.Store.View(), c.config.Tokens)) > 0 {
		return
	}
	var both sync.WaitGroup
	for watcher, act := range map[*state.Watcher]func(state.Event){
		secrets: func(e state.Event) {
			if e.Entry != nil {
				c.reconcile(ctx, e.Entry)
			}
		},
		accounts: func(e state.Event) {
			if e.Entry == nil { // Its Secrets are deleted too.
				c.reconcileAll(ctx, e.Prev.Key.Namespace)
			}
		},
	} {
		both.Go(func() {
			defer stop() // If one watcher falls behind, restart both.
			c.follow(ctx, watcher, same, act)
		})
	}
	both.Wait()
}

// follow handles a watcher's events until it falls behind or the server loses leadership.
func (c *Controller) follow(ctx context.Context, watcher *state.Watcher, same func() bool, act func(state.Event)) {
	for ctx.Err() == nil && c.config.Leading() && same() {
		wait, cancel := context.WithTimeout(ctx, tick.Until(leaderPollInterval))
		events, err := watcher.Next(wait)
		cancel()
		if errors.Is(err, state.ErrTooOld) {
			return
		}
		for _, event := range events {
			act(event)
		}
	}
}

// reconcileAll reconciles the Secrets of a namespace, or of all namespaces for "".
func (c *Controller) reconcileAll(ctx context.Context, namespace string) {
	for e := range c.config.Store.View().List("secrets", namespace) {
		c.reconcile(ctx, e)
	}
}

// reconcile populates a Secret if it is a token Secret.
func (c *Controller) reconcile(ctx context.Context, e *state.Entry) {
	secret, ok := tokenSecret(e)
	if !ok {
		return
	}
	secret.ResourceVersion = fmt.Sprint(e.ModRevision)
	if err := c.populate(ctx, secret); err != nil && ctx.Err() == nil && !apierrors.IsConflict(err) && !apierrors.IsNotFound(err) {
		c.logger.Warn("service account token Secret could not be populated", "namespace", secret.Namespace, "name", secret.Name, "error", err)
	}
}

// populate adds the missing data, or deletes the Secret if its service account is gone. It reissues a token
// that another cluster signed, as after a restore from a backup.
func (c *Controller) populate(ctx context.Context, secret *corev1.Secret) error {
	kind, ok := c.config.Objects.Kinds().ByKind(corev1.SchemeGroupVersion.WithKind("Secret"))
	if !ok {
		return errors.New("secrets are not served")
	}
	target := objects.Target{Kind: kind, Namespace: secret.Namespace, Name: secret.Name}
	account := new(corev1.ServiceAccount)
	e, ok := c.config.Store.View().Get(state.Key{Resource: "serviceaccounts", Namespace: secret.Namespace, Name: secret.Annotations[corev1.ServiceAccountNameKey]})
	uid := types.UID(secret.Annotations[corev1.ServiceAccountUIDKey])
	if !ok || account.Unmarshal(e.Value()) != nil || (uid != "" && uid != account.UID) {
		_, err := c.config.Objects.Delete(ctx, target, metav1.DeleteOptions{Preconditions: &metav1.Preconditions{UID: &secret.UID}})
		return err
	}
	had := string(secret.Data[corev1.ServiceAccountTokenKey])
	outdated := c.config.Tokens.Outdated(had) && c.config.Renewing()
	signed := c.config.Tokens.Signed(had) && !outdated
	if uid != "" && signed && len(secret.Data[corev1.ServiceAccountNamespaceKey]) > 0 &&
		bytes.Equal(secret.Data[corev1.ServiceAccountRootCAKey], c.config.RootCA()) {
		return nil
	}
	if secret.Data == nil {
		secret.Data = map[string][]byte{}
	}
	if !signed {
		token, err := c.config.Tokens.IssueLegacy(account, secret)
		if err != nil {
			return err
		}
		secret.Data[corev1.ServiceAccountTokenKey] = []byte(token)
		delete(secret.Annotations, serviceaccount.FormerToken)
		if outdated {
			secret.Annotations[serviceaccount.FormerToken] = serviceaccount.Digest(had)
		}
	}
	secret.Data[corev1.ServiceAccountRootCAKey] = c.config.RootCA()
	secret.Data[corev1.ServiceAccountNamespaceKey] = []byte(secret.Namespace)
	secret.Annotations[corev1.ServiceAccountUIDKey] = string(account.UID)
	_, err := c.config.Objects.Update(ctx, target, secret, false)
	return err
}
