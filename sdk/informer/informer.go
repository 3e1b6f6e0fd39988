// Package informer maintains a watch-based cache of the objects of one type, and notifies handlers of
// changes.
//
// It guarantees the following:
//   - The cache reflects a past state of the cluster, and lags only by the latency of the watch. It keeps
//     its contents while no server is available.
//   - Handlers see each object's creation exactly once, then its updates, then its deletion, in revision
//     order and from one goroutine. After an interruption, several updates may be merged into one, and
//     missed deletions are delivered on reconnection. An object that was recreated meanwhile, with a new
//     UID, is delivered as a deletion and a creation.
//   - Handlers run after the cache has been updated.
//
// Cached objects are shared within the process. Never modify them; call DeepCopy first.
package informer

import (
	"context"
	"log/slog"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/musterhq/muster/sdk"
)

// Options configures an informer.
type Options struct {
	// Namespace limits the cache to one namespace. Empty means all namespaces.
	Namespace string
	// LabelSelector and FieldSelector use Kubernetes' selector syntax.
	LabelSelector, FieldSelector string
	// NetworkOnly caches only the pod fields that network policies use.
	NetworkOnly bool
	// PeersOf requests only a few fields of the Nodes other than the named one. See [sdk.WatchOptions].
	PeersOf string
	// OmitManagedFields requests the objects without metadata.managedFields. See [sdk.WatchOptions].
	OmitManagedFields bool
	// TrackMutations keeps each object's encoding, so that CheckUnmodified can detect mutations. It doubles
	// memory use and is meant for tests.
	TrackMutations bool
	// Logger logs watch failures. Nil disables logging.
	Logger *slog.Logger
}

// Informer is a cache of the objects of type T.
type Informer[T sdk.AnyObject] struct{ cache *cache }

// New creates an informer. Call Run to start it.
func New[T sdk.AnyObject](client *sdk.Client, opts Options) *Informer[T] {
	i := newInformer(opts, sdk.TypeNameOf[T](), func(ctx context.Context, o sdk.WatchOptions) *sdk.Watcher[T] {
		return sdk.Watch[T](ctx, client, o)
	})
	i.cache.shared = true
	return i
}

// Metadata creates a metadata-only informer for a type that is known only at run time. typ is a message
// name such as "k8s.io.api.core.v1.Pod".
func Metadata(client *sdk.Client, typ string, opts Options) *Informer[*metav1.PartialObjectMetadata] {
	return newInformer(opts, typ, sdk.MetadataOf(client, typ).Watch)
}

// Dynamic creates an informer of unstructured objects for a kind that is known only at run time. See
// [sdk.DynamicOf].
func Dynamic(client *sdk.Client, gvk schema.GroupVersionKind, opts Options) *Informer[*unstructured.Unstructured] {
	return newInformer(opts, gvk.String(), sdk.DynamicOf(client, gvk).Watch)
}

func newInformer[T sdk.AnyObject](opts Options, typ string, watch func(context.Context, sdk.WatchOptions) *sdk.Watcher[T]) *Informer[T] {
	start := func(ctx context.Context, o sdk.WatchOptions) watcher {
		w := watch(ctx, o)
		next := func() ([]event, error) {
			events, err := w.Next()
			return untyped(events), err
		}
		return watcher{next: next, stop: w.Stop}
	}
	return &Informer[T]{cache: newCache(opts, typ, start)}
}

func untyped[T sdk.AnyObject](events []sdk.Event[T]) []event {
	out := make([]event, len(events))
	for n, e := range events {
		out[n] = event{Type: e.Type, Object: e.Object, InitialEventsEnd: e.InitialEventsEnd}
	}
	return out
}

// read returns the objects that a query selects.
func read[T sdk.AnyObject](s *store, q query) []T {
	var out []T
	reserve := func(n int) { out = make([]T, 0, n) }
	add := func(obj sdk.AnyObject) { out = append(out, obj.(T)) }
	s.read(q, reserve, add)
	return out
}

// AddIndex indexes objects by the strings that values returns. Adding an existing name has no effect, so
// controllers that share an informer can each add the same index. An object on which values panics is
// missing from the index. Call it before Run.
func (i *Informer[T]) AddIndex(name string, values func(T) []string) {
	i.cache.addIndex(name, func(obj sdk.AnyObject) []string { return values(obj.(T)) })
}

// Trim sets a function that can clear unneeded fields of each object before it is cached. Trimmed objects
// are not shared with other informers. Call it before Run.
func (i *Informer[T]) Trim(trim func(T)) {
	i.cache.trim = func(obj sdk.AnyObject) { trim(obj.(T)) }
	i.cache.shared = false
}

// Preload fills the cache with objects that were saved earlier. HasSynced remains false, and the
// first list replaces them. Call it before Run.
func (i *Informer[T]) Preload(objects []T) {
	trimmed := make([]sdk.AnyObject, len(objects))
	for n, obj := range objects {
		i.cache.trim(obj)
		trimmed[n] = obj
	}
	i.cache.replace(trimmed)
}

// OnChange registers a handler for every change: old is nil for a creation, and new is nil for a deletion.
// The handler is called immediately for all cached objects. The returned function unregisters it. A slow
// handler delays the cache. A handler must not call OnChange or the returned function.
func (i *Informer[T]) OnChange(call func(old, new T)) (remove func()) {
	return i.cache.onChange(func(old, new sdk.AnyObject) {
		before, _ := old.(T)
		after, _ := new.(T)
		call(before, after)
	})
}

// Get returns a cached object, which must not be modified.
func (i *Informer[T]) Get(namespace, name string) (T, bool) {
	obj, ok := i.cache.store.get(namespace, name).(T)
	return obj, ok
}

// List returns all cached objects in no particular order. The caller may modify the slice but not the
// objects.
func (i *Informer[T]) List() []T { return read[T](i.cache.store, query{all: true}) }

// ByIndex returns the objects whose index values include value. It returns nil for an unknown index.
func (i *Informer[T]) ByIndex(name, value string) []T { return i.ByIndexAny(name, value) }

// ByIndexAny is like ByIndex for several values, and returns each object once. The lookup is atomic, so it
// does not miss an object that moves from one of the values to another.
func (i *Informer[T]) ByIndexAny(name string, values ...string) []T {
	return read[T](i.cache.store, query{index: name, values: values})
}

// Len returns the number of cached objects.
func (i *Informer[T]) Len() int { return i.cache.store.len() }

// HasSynced reports whether the initial list has been cached and delivered to the handlers.
func (i *Informer[T]) HasSynced() bool { return i.cache.hasSynced() }

// WaitSynced waits until HasSynced is true or ctx ends.
func (i *Informer[T]) WaitSynced(ctx context.Context) error { return i.cache.waitSynced(ctx) }

// CheckUnmodified returns the names of cached objects that were mutated. It requires
// Options.TrackMutations.
func (i *Informer[T]) CheckUnmodified() []string { return i.cache.store.modified() }

// Run keeps the cache up to date until ctx ends, and then returns nil. It returns an error only if the
// watch fails permanently, for example because it is forbidden or a selector is invalid. If the type is not
// served, Run keeps retrying, because a rolling upgrade may add it.
func (i *Informer[T]) Run(ctx context.Context) error { return i.cache.run(ctx) }
