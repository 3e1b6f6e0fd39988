// Package objects implements the Kubernetes API semantics (create, update, patch, delete, list and watch,
// with authorization, admission and validation) on the replicated state. Packages rest and rpc only translate
// requests to it.
package objects

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/fields"

	storev1 "github.com/musterhq/muster/proto/muster/store/v1"

	"github.com/musterhq/muster/internal/process/account"
	"github.com/musterhq/muster/internal/security/access"
	"github.com/musterhq/muster/services/apiserver/internal/admission"
	"github.com/musterhq/muster/services/apiserver/internal/auth"
	"github.com/musterhq/muster/services/apiserver/internal/fieldmanager"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
	"github.com/musterhq/muster/services/apiserver/internal/store/replica"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// Replica is the replicated state. It is called from any goroutine. Apply and Read block until the cluster
// responds or ctx ends.
type Replica interface {
	// Apply proposes a transaction and returns its result.
	Apply(ctx context.Context, tx *storev1.Transaction) (*storev1.Result, error)
	// ApplyAll proposes several independent transactions and returns the result of each.
	ApplyAll(ctx context.Context, txs []*storev1.Transaction) []replica.Outcome
	// Read returns a view that holds every write acknowledged before the call.
	Read(ctx context.Context) (state.View, error)
	// ReadNow is Read without contacting other members. It returns false if that is not possible.
	ReadNow() (state.View, bool)
	// Store returns the local member's state.
	Store() *state.Store
}

// readTimeout bounds a read while there is no leader. An election takes a second or two, so a cluster without
// a leader after this time has lost quorum.
const readTimeout = 10 * time.Second

// Config is what New needs.
type Config struct {
	// DeletionPause separates the two writes of MarkAndDelete.
	DeletionPause time.Duration
	// Kinds that are served.
	Kinds *registry.Table
	// Define compiles a stored CustomResourceDefinition; nil disables custom resources.
	Define func(definition []byte) ([]*registry.Kind, error)
	// Replica that holds the objects.
	Replica Replica
	// Authorizer defaults to one that uses the replica's store.
	Authorizer *auth.Authorizer
	// VirtualHandlers has a handler for each kind or subresource that is created but not stored, by
	// StoreResource: "subjectaccessreviews.authorization.k8s.io", "serviceaccounts/token".
	VirtualHandlers map[string]VirtualHandler
	// Measures has a function for each metrics kind, by StoreResource.
	Measures map[string]Measurer
	// Admission configures admission.
	Admission admission.Options
	// Witness may be nil.
	Witness Witness
	// Fields tracks managed fields; nil creates a new tracker.
	Fields *fieldmanager.Tracker
	// Accounts are charged for large objects; nil creates accounts with the default limits.
	Accounts *account.Accounts
	// Now is the clock for timestamps and expiry; nil means time.Now.
	Now func() time.Time
	// Logger logs panics; nil discards them.
	Logger *slog.Logger
}

// Service reads and changes objects. All methods may be called from any
// goroutine; all errors that a client caused implement apierrors.APIStatus.
type Service struct {
	deletionPause time.Duration

	log             *slog.Logger
	kinds           *kinds
	replica         Replica
	virtualHandlers map[string]VirtualHandler
	auth            *auth.Authorizer
	now             func() time.Time
	json            *jsonCache
	accounts        *account.Accounts

	views     views
	committer *committer
	measurers measurers

	admission *admission.Chain
	hooks     []admission.Hook
	fields    *fieldmanager.Tracker
}

// New returns a Service over cfg.
func New(cfg Config) (*Service, error) {
	if cfg.Kinds == nil || cfg.Replica == nil {
		return nil, errors.New("new object service: kinds and replica are required")
	}
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	if cfg.Authorizer == nil {
		cfg.Authorizer = auth.NewAuthorizer(cfg.Replica.Store())
	}
	cfg.Admission.Authorizer = cfg.Authorizer
	if cfg.Fields == nil {
		cfg.Fields = fieldmanager.New(cfg.Kinds.Kinds())
	}
	if cfg.Accounts == nil {
		cfg.Accounts = account.New(account.DefaultLimits(), nil)
	}
	served := newKinds(cfg)
	reads := views{replica: cfg.Replica}
	return &Service{
		log: cfg.Logger, kinds: served, replica: cfg.Replica, virtualHandlers: cfg.VirtualHandlers, measurers: cfg.Measures, now: cfg.Now, json: &jsonCache{},
		auth: cfg.Authorizer, admission: admission.New(cfg.Kinds, cfg.Admission), hooks: cfg.Admission.Hooks, deletionPause: cfg.DeletionPause,
		fields: cfg.Fields, accounts: cfg.Accounts, views: reads,
		committer: &committer{replica: cfg.Replica, views: reads, kinds: served, fields: cfg.Fields, now: cfg.Now, log: cfg.Logger, witness: cfg.Witness},
	}, nil
}

// Authorizer returns the authorizer of the objects.
func (s *Service) Authorizer() *auth.Authorizer { return s.auth }

// Accounts returns the users' accounts, which the endpoints charge before they decode or encode a large object.
func (s *Service) Accounts() *account.Accounts { return s.accounts }

// Kinds returns the kinds that are served now.
func (s *Service) Kinds() *registry.Table { return s.kinds.at(s.replica.Store().View()) }

// Target names the object or collection of a request.
type Target struct {
	// Kind of the object.
	Kind *registry.Kind
	// Namespace, empty for cluster-scoped kinds and for all namespaces.
	Namespace string
	// Name, empty for collections.
	Name string
	// Subresource, empty for the object itself.
	Subresource string

	seen *registry.Kind // in the client's version, if Kind is the stored one instead
	// keepVersion is set if the object is written back in the version in which it is stored.
	keepVersion bool
	// markOnly makes the first deletion of an object mark it, even if it could be removed.
	markOnly bool
	// applied is set for a server-side apply.
	applied bool
}

func (t Target) key() state.Key {
	return state.Key{Resource: t.Kind.StoreResource(), Namespace: t.Namespace, Name: t.Name}
}

// Ready returns nil if this member can make a linearizable read before ctx ends.
func (s *Service) Ready(ctx context.Context) error {
	_, err := s.views.read(ctx)
	return err
}

// authorize checks that the caller in ctx may do verb on t.
func (s *Service) authorize(ctx context.Context, verb string, t Target, selector fields.Selector) error {
	user, ok := access.UserFrom(ctx)
	if !ok {
		return apierrors.NewUnauthorized("Unauthorized")
	}
	if t.Subresource == "" && !slices.Contains(t.Kind.Verbs, verb) {
		return apierrors.NewMethodNotSupported(t.Kind.GroupResource(), verb)
	}
	scope := t.Namespace
	// A RoleBinding can grant reading its own Namespace. Writes stay cluster-scoped, because the labels confine the tenant.
	if verb == "get" && t.Kind.Resource == namespaces && t.Kind.GroupResource().Group == "" {
		scope = t.Name
	}
	return s.auth.Authorize(auth.Request{
		User: user, Verb: verb, Resource: t.Kind.GroupResource(), Subresource: t.Subresource,
		Namespace: scope, Name: t.Name, Fields: selector,
	})
}

func (s *Service) authorizeChange(ctx context.Context, verb string, t Target, old, obj registry.Object) error {
	user, ok := access.UserFrom(ctx)
	if !ok {
		return apierrors.NewUnauthorized("Unauthorized")
	}
	return s.auth.AuthorizeChange(auth.Request{
		User: user, Verb: verb, Resource: t.Kind.GroupResource(), Subresource: t.Subresource,
		Namespace: t.Namespace, Name: t.Name,
	}, old, obj)
}

// authorizeNeeds checks the additional permissions that some changes need, such as to approve certificates of
// a signer. old is nil for a new object.
func (s *Service) authorizeNeeds(ctx context.Context, t Target, old, obj registry.Object) error {
	find := t.Kind.ExtraPermission
	if sub, ok := t.Kind.Subresource(t.Subresource); ok {
		find = sub.ExtraPermission
	}
	if find == nil {
		return nil
	}
	needs := find(obj, old)
	if needs == nil {
		return nil
	}
	user, _ := access.UserFrom(ctx)
	for _, name := range needs.Names {
		if s.auth.Authorize(auth.Request{User: user, Verb: needs.Verb, Resource: needs.Resource, Name: name}) == nil {
			return nil
		}
	}
	return apierrors.NewForbidden(t.Kind.GroupResource(), t.Name, errors.New(needs.DeniedMessage))
}

// unavailable converts an error of the replicated state to an API error.
func unavailable(err error) error {
	if status := apierrors.APIStatus(nil); errors.As(err, &status) {
		return err
	}
	if errors.Is(err, context.DeadlineExceeded) {
		return apierrors.NewTimeoutError(fmt.Sprintf("the cluster did not respond in time: %v", err), 0)
	}
	if errors.Is(err, context.Canceled) {
		return err
	}
	if errors.Is(err, replica.ErrInvalid) {
		return apierrors.NewRequestEntityTooLargeError(err.Error())
	}
	if errors.Is(err, replica.ErrDiskFull) {
		return insufficientStorage(err)
	}
	return apierrors.NewServiceUnavailable(err.Error())
}

// writeError converts the error of a transaction to an API error. It is a Timeout if the transaction may have
// been applied, because other errors tell a client that nothing was written.
func writeError(err error) error {
	if errors.Is(err, replica.ErrUnknown) || (errors.Is(err, replica.ErrNoLeader) && !errors.Is(err, context.Canceled)) {
		return apierrors.NewTimeoutError(fmt.Sprintf("the cluster did not respond in time: %v", err), 0)
	}
	return unavailable(err)
}
