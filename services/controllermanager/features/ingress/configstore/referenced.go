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

// Secrets reads the Secrets that routes refer to.
type Secrets = Referenced[*corev1.Secret]

// ConfigMaps reads the ConfigMaps that routes refer to.
type ConfigMaps = Referenced[*corev1.ConfigMap]

// Referenced reads users' objects of one type for all ingress controllers in a process. Most Secrets and ConfigMaps
// in a cluster are irrelevant, and some, such as Helm's, are large. It therefore starts watching only at the first
// Get, watches only metadata, and caches in full only the objects that were requested.
type Referenced[T sdk.Object] struct {
	kind     string // in lower case
	client   *sdk.Client
	versions *informer.Informer[*metav1.PartialObjectMetadata]
	wanted   chan struct{}
	want     func()

	mu   sync.Mutex
	read map[types.NamespacedName]T
}

// NewSecrets creates the reader of Secrets. A nil logger discards.
func NewSecrets(client *sdk.Client, log *slog.Logger) *Secrets {
	return newReferenced[*corev1.Secret]("secret", client, log)
}

// NewConfigMaps creates the reader of ConfigMaps. A nil logger discards.
func NewConfigMaps(client *sdk.Client, log *slog.Logger) *ConfigMaps {
	return newReferenced[*corev1.ConfigMap]("configmap", client, log)
}

func newReferenced[T sdk.Object](kind string, client *sdk.Client, log *slog.Logger) *Referenced[T] {
	s := &Referenced[T]{
		kind: kind, client: client, versions: informer.Metadata(client, sdk.TypeNameOf[T](), informer.Options{Logger: log, OmitManagedFields: true}),
		wanted: make(chan struct{}), read: map[types.NamespacedName]T{},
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
func (s *Referenced[T]) Run(ctx context.Context) error {
	select {
	case <-ctx.Done():
		return nil
	case <-s.wanted:
		return s.versions.Run(ctx)
	}
}

// Input must be added to the controller's inputs. affected returns the keys to reconcile when an object is
// created, changed or deleted, and must not block.
func (s *Referenced[T]) Input(affected func(namespace, name string) []controller.Request) controller.Input {
	return controller.News(s.kind+"s", func(add func(controller.Request)) func() {
		return s.versions.OnChange(func(old, now *metav1.PartialObjectMetadata) {
			now = cmp.Or(now, old)
			for _, key := range affected(now.Namespace, now.Name) {
				add(key)
			}
		})
	})
}

// Get returns an object, which must not be modified; nil when there is none. It blocks until Run is called.
func (s *Referenced[T]) Get(ctx context.Context, namespace, name string) (T, error) {
	var none T
	s.want()
	if err := s.versions.WaitSynced(ctx); err != nil {
		return none, err
	}
	known, ok := s.versions.Get(namespace, name)
	if !ok {
		return none, nil
	}
	key := types.NamespacedName{Namespace: namespace, Name: name}
	s.mu.Lock()
	obj, ok := s.read[key]
	s.mu.Unlock()
	if ok && obj.GetResourceVersion() == known.ResourceVersion {
		return obj, nil
	}
	obj, err := sdk.Get[T](ctx, s.client, namespace, name)
	if apierrors.IsNotFound(err) {
		return none, nil
	} else if err != nil {
		return none, fmt.Errorf("read %s %s: %w", s.kind, key, err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, ok := s.versions.Get(namespace, name); ok { // otherwise it would never be evicted
		s.read[key] = obj
	}
	return obj, nil
}
