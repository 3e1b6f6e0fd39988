// Package configstore is the controllers' interface to the ingress proxies. Store writes a controller's
// configuration shards, Frontends reports the addresses at which they are served, and Secrets reads the
// users' certificates that go into them.
//
// The shards' namespace is created with the first shard, and deleted with all its contents after the last. Do
// not store anything there that must outlive the shards.
package configstore

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/internal/model/ingressconfig"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/controller"
	"github.com/musterhq/muster/sdk/informer"
)

const (
	// ManagedBy, with the value Manager, labels the objects that Muster created for the proxies and may delete.
	ManagedBy = "app.kubernetes.io/managed-by"
	Manager   = "muster"

	// keyAnnotation holds the reconcile key that a shard belongs to.
	keyAnnotation = "muster.io/routes-of"
	byKey         = "key"
)

// ErrInvalidShard is wrapped by the error for a shard that cannot be stored. Retrying does not help, so the
// user must be notified.
var ErrInvalidShard = errors.New("cannot be served")

// Stored selects the Secrets that hold shards.
func Stored() controller.Selection {
	return controller.Selection{Namespace: ingressconfig.Namespace, FieldSelector: "type=" + string(ingressconfig.SecretType)}
}

// Store writes the shards of one controller.
type Store struct {
	client     *sdk.Client
	author     string
	stored     *informer.Informer[*corev1.Secret]
	namespaces *informer.Informer[*corev1.Namespace]
}

// NewStore creates the store of the named controller. Call it before the caches run.
func NewStore(client *sdk.Client, caches *controller.Caches, author string) *Store {
	s := &Store{
		client: client, author: author,
		stored: controller.SelectedCache[*corev1.Secret](caches, Stored()), namespaces: controller.Cache[*corev1.Namespace](caches),
	}
	s.stored.AddIndex(byKey, func(secret *corev1.Secret) []string {
		return []string{secret.Labels[ingressconfig.AuthorLabel] + "/" + secret.Annotations[keyAnnotation]}
	})
	return s
}

// Inputs must be added to the controller's inputs. They reconcile a key whenever one of its shards changes,
// and once at startup for each existing shard, so that leftovers are deleted. Set relies on this.
func (s *Store) Inputs() []controller.Input {
	return []controller.Input{
		controller.ForSelected(Stored(), func(secret *corev1.Secret) []controller.Request {
			if secret.Labels[ingressconfig.AuthorLabel] != s.author {
				return nil
			}
			namespace, name, _ := strings.Cut(secret.Annotations[keyAnnotation], "/")
			return []controller.Request{{Namespace: namespace, Name: name}}
		}),
		controller.Reads[*corev1.Namespace](),
	}
}

// Outputs must be added to the controller's outputs.
func (s *Store) Outputs() []string {
	return []string{controller.Shared("secrets"), controller.Shared("namespaces")}
}

// Set replaces the shards of a reconcile key. The caller chooses their names, and an empty map deletes all.
// An invalid shard is deleted, and the others are still stored.
func (s *Store) Set(ctx context.Context, key controller.Request, shards map[string]*ingressconfig.Shard) error {
	ops, invalid := s.changes(key.Namespace+"/"+key.Name, shards)
	return cmp.Or(s.write(ctx, ops, len(shards) > 0), invalid)
}

// write applies the operations. kept is set if shards remain afterwards, and need the namespace.
func (s *Store) write(ctx context.Context, ops []sdk.Operation, kept bool) error {
	if len(ops) == 0 {
		return nil
	}
	if kept {
		if err := s.makeNamespace(ctx); err != nil {
			return err
		}
	}
	for _, err := range s.client.TransactEach(ctx, ops...) {
		if err != nil && !isStaleCache(err) {
			return fmt.Errorf("store routes: %w", err)
		}
	}
	return nil
}

// Get returns a stored shard, or nil if it is missing or unreadable.
func (s *Store) Get(key controller.Request, name string) *ingressconfig.Shard {
	secret, ok := s.stored.Get(ingressconfig.Namespace, secretName(s.author, key.Namespace+"/"+key.Name, name))
	if !ok {
		return nil
	}
	shard, _ := ingressconfig.Read(secret) // the next Set replaces an unreadable shard
	return shard
}

// isStaleCache reports whether a write failed because the cache is behind. The key is reconciled again when
// the cache catches up.
func isStaleCache(err error) bool {
	var status apierrors.APIStatus
	if apierrors.IsNotFound(err) && errors.As(err, &status) {
		details := status.Status().Details
		return details == nil || details.Kind != "namespaces"
	}
	return apierrors.IsAlreadyExists(err)
}

// changes returns the writes that turn a key's stored shards into the given shards.
func (s *Store) changes(key string, shards map[string]*ingressconfig.Shard) (ops []sdk.Operation, invalid error) {
	left := map[string]*corev1.Secret{}
	for _, secret := range s.stored.ByIndex(byKey, s.author+"/"+key) {
		left[secret.Name] = secret
	}
	for _, name := range slices.Sorted(maps.Keys(shards)) {
		want, err := s.encode(key, name, shards[name])
		if err != nil {
			invalid = errors.Join(invalid, err)
			continue
		}
		delete(left, want.Name)
		ops = append(ops, s.writeOps(want)...)
	}
	for _, name := range slices.Sorted(maps.Keys(left)) {
		ops = append(ops, sdk.DeleteOp[*corev1.Secret](ingressconfig.Namespace, name, sdk.DeleteOptions{}))
	}
	return ops, invalid
}

func (s *Store) encode(key, name string, shard *ingressconfig.Shard) (*corev1.Secret, error) {
	secret, err := shard.Secret(secretName(s.author, key, name), s.author)
	if err != nil {
		return nil, fmt.Errorf("%s %w: %w", name, ErrInvalidShard, err)
	}
	secret.Annotations = map[string]string{keyAnnotation: key}
	return secret, nil
}

// writeOps returns the write that stores a Secret, or nothing if the Secret is up to date.
func (s *Store) writeOps(want *corev1.Secret) []sdk.Operation {
	switch have, ok := s.stored.Get(want.Namespace, want.Name); {
	case !ok:
		return []sdk.Operation{sdk.CreateOp(want)}
	case !same(have, want):
		return []sdk.Operation{sdk.UpdateOp(want)}
	}
	return nil
}

// same ignores labels and annotations that others, such as webhooks, have added.
func same(have, want *corev1.Secret) bool {
	return maps.EqualFunc(have.Data, want.Data, bytes.Equal) &&
		equality.Semantic.DeepDerivative(want.Labels, have.Labels) && equality.Semantic.DeepDerivative(want.Annotations, have.Annotations)
}

var invalidNameChars = regexp.MustCompile(`[^a-z0-9]+`)

// secretName returns a readable and unique name for a shard's Secret.
func secretName(author, key, name string) string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%q%q%q", author, key, name))
	words := invalidNameChars.ReplaceAllString(strings.ToLower(author+"-"+key+"-"+name), "-")
	return fmt.Sprintf("%s-%x", strings.TrimRight(words[:min(len(words), 60)], "-"), sum[:10])
}

func (s *Store) makeNamespace(ctx context.Context) error {
	if _, ok := s.namespaces.Get("", ingressconfig.Namespace); ok {
		return nil
	}
	_, err := sdk.Create(ctx, s.client, &corev1.Namespace{
		Name: ingressconfig.Namespace, Labels: map[string]string{ManagedBy: Manager, "pod-security.kubernetes.io/enforce": "restricted"}})
	if err != nil && !apierrors.IsAlreadyExists(err) {
		return fmt.Errorf("create the namespace of the ingress proxies: %w", err)
	}
	return nil
}

// IsRejection distinguishes a rejection that users must know about, such as by a quota or a webhook, from a
// failed call.
func IsRejection(err error) bool {
	return apierrors.IsInvalid(err) || apierrors.IsBadRequest(err) ||
		(apierrors.IsForbidden(err) && !apierrors.HasStatusCause(err, corev1.NamespaceTerminatingCause))
}
