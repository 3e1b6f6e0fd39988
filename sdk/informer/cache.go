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
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/sdk"
)

// servedInterval is the retry interval for a type that is not served.
const servedInterval = 5 * time.Second

// cache implements an Informer. It has no type parameter, because Go compiles a generic type's methods again in
// every package that uses the type.
type cache struct {
	opts Options
	log  *slog.Logger

	// dispatch is held while a change is applied to the cache and the handlers, so that a newly added
	// handler sees every object exactly once.
	dispatch sync.Mutex
	handlers []*handler

	typ    string
	watch  func(context.Context, sdk.WatchOptions) watcher
	trim   func(sdk.AnyObject)
	shared bool // see sdk.WatchOptions
	store  *store
	synced chan struct{}
	once   sync.Once
}

type event = sdk.Event[sdk.AnyObject]

// watcher is an sdk.Watcher of any type.
type watcher struct {
	next func() ([]event, error)
	stop func()
}

type handler struct{ call func(old, new sdk.AnyObject) }

func newCache(opts Options, typ string, watch func(context.Context, sdk.WatchOptions) watcher) *cache {
	log := cmp.Or(opts.Logger, slog.New(slog.DiscardHandler))
	return &cache{
		opts:   opts,
		log:    log.With("component", "informer", "type", typ),
		typ:    typ,
		watch:  watch,
		trim:   func(sdk.AnyObject) {},
		store:  newStore(opts.TrackMutations),
		synced: make(chan struct{}),
	}
}

func (c *cache) onChange(call func(old, new sdk.AnyObject)) (remove func()) {
	h := &handler{call: call}
	c.dispatch.Lock()
	defer c.dispatch.Unlock()
	for _, obj := range read[sdk.AnyObject](c.store, query{all: true}) {
		c.call(h, nil, obj)
	}
	c.handlers = append(c.handlers, h)
	return func() {
		c.dispatch.Lock()
		defer c.dispatch.Unlock()
		c.handlers = slices.DeleteFunc(slices.Clone(c.handlers), func(o *handler) bool { return o == h })
	}
}

// addIndex recovers from the panics of values, so that one object cannot stop the cache.
func (c *cache) addIndex(name string, values func(sdk.AnyObject) []string) {
	c.store.addIndex(name, func(obj sdk.AnyObject) []string {
		defer func() {
			if cause := recover(); cause != nil {
				c.log.Error("informer index function panicked", "index", name, "namespace", obj.GetNamespace(), "name", obj.GetName(),
					"panic", cause, "stack", string(debug.Stack()))
			}
		}()
		return values(obj)
	})
}

func (c *cache) hasSynced() bool {
	select {
	case <-c.synced:
		return true
	default:
		return false
	}
}

func (c *cache) waitSynced(ctx context.Context) error {
	select {
	case <-c.synced:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (c *cache) run(ctx context.Context) error {
	unserved := false
	for failures := 0; ; {
		listed, err := c.listAndWatch(ctx)
		if ctx.Err() != nil {
			return nil
		}
		if listed {
			failures, unserved = 0, false
		}
		if sdk.IsNotServed(err) {
			switch {
			case unserved:
			case c.hasSynced():
				c.log.Info("the servers no longer serve this type, retrying; its CRD was deleted, or a server runs an older version", "error", err)
			default:
				c.log.Warn("the servers do not serve this type, retrying; upgrade them if they run an older version", "error", err)
			}
			unserved = true
			if !wait.Sleep(ctx, servedInterval) {
				return nil
			}
			continue
		}
		if isPermanent(err) {
			return fmt.Errorf("watch %s: %w", c.typ, err)
		}
		if sdk.IsExpired(err) && listed {
			c.log.Info("watch fell behind, listing again", "error", err)
			continue
		}
		failures++
		c.log.Warn("watch interrupted", "error", err, "failures", failures)
		if !wait.Sleep(ctx, backoff(failures, err)) {
			return nil
		}
	}
}

// listAndWatch lists and then watches until the watch ends. listed reports whether the list completed.
func (c *cache) listAndWatch(ctx context.Context) (listed bool, err error) {
	w := c.watch(ctx, sdk.WatchOptions{
		Namespace: c.opts.Namespace, LabelSelector: c.opts.LabelSelector, FieldSelector: c.opts.FieldSelector,
		SendInitialEvents: true, NetworkOnly: c.opts.NetworkOnly, OmitManagedFields: c.opts.OmitManagedFields, Shared: c.shared,
		PeersOf: c.opts.PeersOf,
	})
	defer w.stop()
	var initial []sdk.AnyObject
	for {
		events, err := w.next()
		if err != nil {
			return listed, err
		}
		n := 0
		for ; n < len(events) && !listed; n++ {
			switch ev := events[n]; ev.Type {
			case sdk.Added, sdk.Modified:
				c.trim(ev.Object)
				initial = append(initial, ev.Object)
			case sdk.Bookmark:
				listed = ev.InitialEventsEnd
				if listed {
					c.replace(initial)
					initial = nil
					c.once.Do(func() { close(c.synced) })
				}
			}
		}
		c.apply(events[n:])
	}
}

func (c *cache) apply(events []event) {
	c.dispatch.Lock()
	defer c.dispatch.Unlock()
	for _, ev := range events {
		switch ev.Type {
		case sdk.Added, sdk.Modified:
			c.trim(ev.Object)
			c.put(ev.Object)
		case sdk.Deleted:
			c.remove(ev.Object)
		}
	}
}

// replace replaces the cache's contents and notifies handlers of the differences. Deletions come first, so
// that handlers release resources before they are reused.
func (c *cache) replace(objects []sdk.AnyObject) {
	c.dispatch.Lock()
	defer c.dispatch.Unlock()
	if !c.store.reserve(len(objects)) {
		c.removeAllBut(objects)
	}
	for _, obj := range objects {
		c.put(obj)
	}
}

func (c *cache) removeAllBut(objects []sdk.AnyObject) {
	now := make(map[objectKey]types.UID, len(objects))
	for _, obj := range objects {
		now[keyOf(obj)] = obj.GetUID()
	}
	for _, old := range read[sdk.AnyObject](c.store, query{all: true}) {
		if uid, ok := now[keyOf(old)]; !ok || uid != old.GetUID() {
			c.remove(old)
		}
	}
}

func (c *cache) put(obj sdk.AnyObject) {
	old := c.store.get(obj.GetNamespace(), obj.GetName())
	if old != nil && old.GetUID() != obj.GetUID() {
		c.remove(old)
	} else if old != nil && old.GetResourceVersion() == obj.GetResourceVersion() && obj.GetResourceVersion() != "" {
		return
	}
	old = c.store.put(obj)
	c.notify(old, obj)
}

// remove deletes an object and passes its last state, from the deletion event, to the handlers.
func (c *cache) remove(last sdk.AnyObject) {
	if !c.store.remove(last) {
		return
	}
	c.notify(last, nil)
}

func (c *cache) notify(old, new sdk.AnyObject) {
	for _, h := range c.handlers {
		c.call(h, old, new)
	}
}

// call recovers from a handler's panic, so that the cache and the other handlers keep running.
func (c *cache) call(h *handler, old, new sdk.AnyObject) {
	defer func() {
		if cause := recover(); cause != nil {
			c.log.Error("informer handler panicked", "panic", cause, "stack", string(debug.Stack()))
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
