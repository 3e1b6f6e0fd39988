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
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime/debug"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/internal/process/wait"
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

// servedInterval is the retry interval for a type that is not served.
const servedInterval = 5 * time.Second

// Informer is a cache of the objects of type T.
type Informer[T sdk.AnyObject] struct {
	opts Options
	log  *slog.Logger

	// dispatch is held while a change is applied to the cache and the handlers, so that a newly added
	// handler sees every object exactly once.
	dispatch sync.Mutex
	handlers []*handler[T]

	typ    string
	watch  func(context.Context, sdk.WatchOptions) *sdk.Watcher[T]
	trim   func(T)
	shared bool // see sdk.WatchOptions
	store  *store[T]
	synced chan struct{}
	once   sync.Once
}

type handler[T sdk.AnyObject] struct{ call func(old, new T) }

// New creates an informer. Call Run to start it.
func New[T sdk.AnyObject](client *sdk.Client, opts Options) *Informer[T] {
	i := newInformer(opts, sdk.TypeNameOf[T](), func(ctx context.Context, o sdk.WatchOptions) *sdk.Watcher[T] {
		return sdk.Watch[T](ctx, client, o)
	})
	i.shared = true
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
	opts.Logger = cmp.Or(opts.Logger, slog.New(slog.DiscardHandler))
	return &Informer[T]{
		opts: opts, typ: typ, watch: watch, trim: func(T) {},
		log:    opts.Logger.With("component", "informer", "type", typ),
		store:  newStore[T](opts.TrackMutations),
		synced: make(chan struct{}),
	}
}

// AddIndex indexes objects by the strings that values returns. Adding an existing name has no effect, so
// controllers that share an informer can each add the same index. Call it before Run.
func (i *Informer[T]) AddIndex(name string, values func(T) []string) { i.store.addIndex(name, values) }

// Trim sets a function that can clear unneeded fields of each object before it is cached. Trimmed objects
// are not shared with other informers. Call it before Run.
func (i *Informer[T]) Trim(trim func(T)) {
	i.trim, i.shared = trim, false
}

// Preload fills the cache with objects that were saved earlier. HasSynced remains false, and the
// first list replaces them. Call it before Run.
func (i *Informer[T]) Preload(objects []T) {
	for _, obj := range objects {
		i.trim(obj)
	}
	i.replace(objects)
}

// OnChange registers a handler for every change: old is nil for a creation, and new is nil for a deletion.
// The handler is called immediately for all cached objects. The returned function unregisters it. A slow
// handler delays the cache. A handler must not call OnChange or the returned function.
func (i *Informer[T]) OnChange(call func(old, new T)) (remove func()) {
	h := &handler[T]{call: call}
	i.dispatch.Lock()
	defer i.dispatch.Unlock()
	var none T
	for _, obj := range i.store.list() {
		i.call(h, none, obj)
	}
	i.handlers = append(i.handlers, h)
	return func() {
		i.dispatch.Lock()
		defer i.dispatch.Unlock()
		i.handlers = slices.DeleteFunc(slices.Clone(i.handlers), func(o *handler[T]) bool { return o == h })
	}
}

// Get returns a cached object, which must not be modified.
func (i *Informer[T]) Get(namespace, name string) (T, bool) { return i.store.get(namespace, name) }

// List returns all cached objects in no particular order. The caller may modify the slice but not the
// objects.
func (i *Informer[T]) List() []T { return i.store.list() }

// ByIndex returns the objects whose index values include value. It returns nil for an unknown index.
func (i *Informer[T]) ByIndex(name, value string) []T { return i.store.byIndex(name, value) }

// ByIndexAny is like ByIndex for several values, and returns each object once. The lookup is atomic, so it
// does not miss an object that moves from one of the values to another.
func (i *Informer[T]) ByIndexAny(name string, values ...string) []T {
	return i.store.byIndex(name, values...)
}

// Len returns the number of cached objects.
func (i *Informer[T]) Len() int { return i.store.len() }

// HasSynced reports whether the initial list has been cached and delivered to the handlers.
func (i *Informer[T]) HasSynced() bool {
	select {
	case <-i.synced:
		return true
	default:
		return false
	}
}

// WaitSynced waits until HasSynced is true or ctx ends.
func (i *Informer[T]) WaitSynced(ctx context.Context) error {
	select {
	case <-i.synced:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// CheckUnmodified returns the names of cached objects that were mutated. It requires
// Options.TrackMutations.
func (i *Informer[T]) CheckUnmodified() []string { return i.store.modified() }

// Run keeps the cache up to date until ctx ends, and then returns nil. It returns an error only if the
// watch fails permanently, for example because it is forbidden or a selector is invalid. If the type is not
// served, Run keeps retrying, because a rolling upgrade may add it.
func (i *Informer[T]) Run(ctx context.Context) error {
	unserved := false
	for failures := 0; ; {
		listed, err := i.listAndWatch(ctx)
		if ctx.Err() != nil {
			return nil
		}
		if listed {
			failures, unserved = 0, false
		}
		if sdk.IsNotServed(err) {
			switch {
			case unserved:
			case i.HasSynced():
				i.log.Info("the servers no longer serve this type, retrying; its CRD was deleted, or a server runs an older version", "error", err)
			default:
				i.log.Warn("the servers do not serve this type, retrying; upgrade them if they run an older version", "error", err)
			}
			unserved = true
			if !wait.Sleep(ctx, servedInterval) {
				return nil
			}
			continue
		}
		if isPermanent(err) {
			return fmt.Errorf("watch %s: %w", i.typ, err)
		}
		if sdk.IsExpired(err) && listed {
			i.log.Info("watch fell behind, listing again", "error", err)
			continue
		}
		failures++
		i.log.Warn("watch interrupted", "error", err, "failures", failures)
		if !wait.Sleep(ctx, backoff(failures, err)) {
			return nil
		}
	}
}

// listAndWatch lists and then watches until the watch ends. listed reports whether the list completed.
func (i *Informer[T]) listAndWatch(ctx context.Context) (listed bool, err error) {
	w := i.watch(ctx, sdk.WatchOptions{
		Namespace: i.opts.Namespace, LabelSelector: i.opts.LabelSelector, FieldSelector: i.opts.FieldSelector,
		SendInitialEvents: true, NetworkOnly: i.opts.NetworkOnly, OmitManagedFields: i.opts.OmitManagedFields, Shared: i.shared,
		PeersOf: i.opts.PeersOf,
	})
	defer w.Stop()
	var initial []T
	for {
		events, err := w.Next()
		if err != nil {
			return listed, err
		}
		n := 0
		for ; n < len(events) && !listed; n++ {
			switch ev := events[n]; ev.Type {
			case sdk.Added, sdk.Modified:
				i.trim(ev.Object)
				initial = append(initial, ev.Object)
			case sdk.Bookmark:
				if listed = ev.InitialEventsEnd; listed {
					i.replace(initial)
					initial = nil
					i.once.Do(func() { close(i.synced) })
				}
			}
		}
		i.apply(events[n:])
	}
}

func (i *Informer[T]) apply(events []sdk.Event[T]) {
	i.dispatch.Lock()
	defer i.dispatch.Unlock()
	for _, ev := range events {
		switch ev.Type {
		case sdk.Added, sdk.Modified:
			i.trim(ev.Object)
			i.put(ev.Object)
		case sdk.Deleted:
			i.remove(ev.Object)
		}
	}
}

// replace replaces the cache's contents and notifies handlers of the differences. Deletions come first, so
// that handlers release resources before they are reused.
func (i *Informer[T]) replace(objects []T) {
	i.dispatch.Lock()
	defer i.dispatch.Unlock()
	if !i.store.reserve(len(objects)) {
		i.removeAllBut(objects)
	}
	for _, obj := range objects {
		i.put(obj)
	}
}

func (i *Informer[T]) removeAllBut(objects []T) {
	now := make(map[objectKey]types.UID, len(objects))
	for _, obj := range objects {
		now[keyOf(obj)] = obj.GetUID()
	}
	for _, old := range i.store.list() {
		if uid, ok := now[keyOf(old)]; !ok || uid != old.GetUID() {
			i.remove(old)
		}
	}
}

func (i *Informer[T]) put(obj T) {
	old, was := i.store.get(obj.GetNamespace(), obj.GetName())
	if was && old.GetUID() != obj.GetUID() {
		i.remove(old)
	} else if was && old.GetResourceVersion() == obj.GetResourceVersion() && obj.GetResourceVersion() != "" {
		return
	}
	old = i.store.put(obj)
	i.notify(old, obj)
}

// remove deletes an object and passes its last state, from the deletion event, to the handlers.
func (i *Informer[T]) remove(last T) {
	if !i.store.remove(last) {
		return
	}
	var none T
	i.notify(last, none)
}

func (i *Informer[T]) notify(old, new T) {
	for _, h := range i.handlers {
		i.call(h, old, new)
	}
}

// call recovers from a handler's panic, so that the cache and the other handlers keep running.
func (i *Informer[T]) call(h *handler[T], old, new T) {
	defer func() {
		if cause := recover(); cause != nil {
			i.log.Error("informer handler panicked", "panic", cause, "stack", string(debug.Stack()))
		}
	}()
	h.call(old, new)
}

// isPermanent reports whether retrying after err is pointless.
func isPermanent(err error) bool {
	switch {
	case apierrors.IsForbidden(err), apierrors.IsBadRequest(err), apierrors.IsNotFound(err),
		apierrors.IsInvalid(err), apierrors.IsMethodNotSupported(err):
		return true
	}
	if typed := apierrors.APIStatus(nil); errors.As(err, &typed) {
		return false
	}
	switch status.Code(err) {
	case codes.Unimplemented, codes.PermissionDenied, codes.InvalidArgument, codes.Canceled:
		return true
	}
	return false
}

// backoff grows from 20 ms to 5 s, with 50% jitter. An overloaded server can request a longer delay.
func backoff(failures int, err error) time.Duration {
	seconds, _ := apierrors.SuggestsClientDelay(err)
	return max(wait.Jitter(wait.Exponential(20*time.Millisecond, 5*time.Second, failures)), wait.Spread(time.Duration(seconds)*time.Second))
}
