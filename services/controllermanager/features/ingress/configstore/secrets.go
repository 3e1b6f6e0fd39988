package configstore

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"sync"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/controller"
	"github.com/musterhq/muster/sdk/informer"
)

// Secrets reads users' Secrets for all ingress controllers in a process. Most Secrets in a cluster are
// irrelevant, and some, such as Helm's, are large. It therefore starts watching only at the first Get,
// watches only metadata, and caches in full only the Secrets that were requested.
type Secrets struct {
	client   *sdk.Client
	versions *informer.Informer[*metav1.PartialObjectMetadata]
	wanted   chan struct{}
	want     func()

	mu   sync.Mutex
	read map[types.NamespacedName]*corev1.Secret
}

// NewSecrets creates the reader. Get blocks until Run is called. A nil logger discards.
func NewSecrets(client *sdk.Client, log *slog.Logger) *Secrets {
	s := &Secrets{
		client: client, versions: informer.Metadata(client, sdk.TypeNameOf[*corev1.Secret](), informer.Options{Logger: log}),
		wanted: make(chan struct{}), read: map[types.NamespacedName]*corev1.Secret{},
	}
	s.want = sync.OnceFunc(func() { close(s.wanted) })
	s.versions.Trim(func(m *metav1.PartialObjectMetadata) {
		m.ObjectMeta = metav1.ObjectMeta{Namespace: m.Namespace, Name: m.Name, UID: m.UID, ResourceVersion: m.ResourceVersion}
	})
	s.versions.OnChange(func(old, _ *metav1.PartialObjectMetadata) {
		if old != nil {
			s.mu.Lock()
			defer s.mu.Unlock()
			delete(s.read, types.NamespacedName{Namespace: old.Namespace, Name: old.Name})
		}
	})
	return s
}

// Run watches from the first Get on, until ctx ends.
func (s *Secrets) Run(ctx context.Context) error {
	select {
	case <-ctx.Done():
		return nil
	case <-s.wanted:
		return s.versions.Run(ctx)
	}
}

// Input must be added to the controller's inputs. affected returns the keys to reconcile when a Secret is
// created, changed or deleted, and must not block.
func (s *Secrets) Input(affected func(namespace, name string) []controller.Request) controller.Input {
	return controller.News("secrets", func(add func(controller.Request)) func() {
		return s.versions.OnChange(func(old, now *metav1.PartialObjectMetadata) {
			now = cmp.Or(now, old)
			for _, key := range affected(now.Namespace, now.Name) {
				add(key)
			}
		})
	})
}

// Get returns a Secret, which must not be modified; nil when there is none.
func (s *Secrets) Get(ctx context.Context, namespace, name string) (*corev1.Secret, error) {
	s.want()
	if err := s.versions.WaitSynced(ctx); err != nil {
		return nil, err
	}
	known, ok := s.versions.Get(namespace, name)
	if !ok {
		return nil, nil
	}
	key := types.NamespacedName{Namespace: namespace, Name: name}
	s.mu.Lock()
	secret := s.read[key]
	s.mu.Unlock()
	if secret != nil && secret.ResourceVersion == known.ResourceVersion {
		return secret, nil
	}
	secret, err := sdk.Get[*corev1.Secret](ctx, s.client, namespace, name)
	if apierrors.IsNotFound(err) {
		return nil, nil
	} else if err != nil {
		return nil, fmt.Errorf("read secret %s: %w", key, err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, ok := s.versions.Get(namespace, name); ok { // otherwise it would never be evicted
		s.read[key] = secret
	}
	return secret, nil
}
