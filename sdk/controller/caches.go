package controller

import (
	"context"
	"fmt"
	"log/slog"
	"reflect"
	"sync"

	"golang.org/x/sync/errgroup"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/informer"
)

// Caches is the set of informers that the controllers of a process share, by default one per type across
// all namespaces. It can run while another instance is the leader, so that a new leader starts with warm
// caches.
type Caches struct {
	client  *sdk.Client
	options informer.Options

	mu        sync.Mutex
	informers map[any]runnable // keyed by Go type, by Go type and Selection, or by message name for metadata
	order     []runnable
	running   bool
}

// CachesConfig configures [NewCaches].
type CachesConfig struct {
	Client *sdk.Client
	// Logger is passed to the informers. Nil disables logging.
	Logger *slog.Logger
	// TrackMutations enables CheckUnmodified. It is meant for tests.
	TrackMutations bool
	// OmitManagedFields requests all objects without metadata.managedFields. See [sdk.WatchOptions].
	OmitManagedFields bool
}

// NewCaches returns an empty set of caches.
func NewCaches(cfg CachesConfig) *Caches {
	options := informer.Options{Logger: cfg.Logger, TrackMutations: cfg.TrackMutations, OmitManagedFields: cfg.OmitManagedFields}
	return &Caches{client: cfg.Client, options: options, informers: map[any]runnable{}}
}

// Cache returns the shared informer for a type, and creates it on first use. It panics if a new type is
// requested after Run, because that informer would never be started.
func Cache[T sdk.AnyObject](c *Caches) *informer.Informer[T] {
	return shared(c, reflect.TypeFor[T](), sdk.TypeNameOf[T](), informer.New[T])
}

// Selection selects objects of a type. The zero value selects all.
type Selection struct {
	// Namespace limits the selection to one namespace. Empty means all namespaces.
	Namespace string
	// LabelSelector and FieldSelector use Kubernetes' selector syntax.
	LabelSelector, FieldSelector string
}

// SelectedCache is like [Cache] but caches only the selected objects.
func SelectedCache[T sdk.AnyObject](c *Caches, s Selection) *informer.Informer[T] {
	return shared(c, [2]any{reflect.TypeFor[T](), s}, sdk.TypeNameOf[T](), func(client *sdk.Client, o informer.Options) *informer.Informer[T] {
		o.Namespace, o.LabelSelector, o.FieldSelector = s.Namespace, s.LabelSelector, s.FieldSelector
		return informer.New[T](client, o)
	})
}

// MetadataCache is like [Cache] but caches only metadata, for a type that is known only at run time.
func MetadataCache(c *Caches, typ string) *informer.Informer[*metav1.PartialObjectMetadata] {
	return shared(c, typ, typ, func(client *sdk.Client, o informer.Options) *informer.Informer[*metav1.PartialObjectMetadata] {
		return informer.Metadata(client, typ, o)
	})
}

// shared returns the informer for key, and creates it on first use.
func shared[T sdk.AnyObject](c *Caches, key any, typ string, make func(*sdk.Client, informer.Options) *informer.Informer[T]) *informer.Informer[T] {
	c.mu.Lock()
	defer c.mu.Unlock()
	if have, ok := c.informers[key]; ok {
		return have.(*informer.Informer[T])
	}
	if c.running {
		panic(fmt.Sprintf("controller: cache for %s requested after Run", typ))
	}
	in := make(c.client, c.options)
	c.informers[key] = in
	c.order = append(c.order, in)
	return in
}

// Run keeps all caches up to date until ctx ends.
func (c *Caches) Run(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	for _, in := range c.start() {
		g.Go(func() error { return in.Run(ctx) })
	}
	// Block until ctx ends even if there are no caches.
	g.Go(func() error { <-ctx.Done(); return nil })
	return g.Wait()
}

func (c *Caches) start() []runnable {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.running = true
	return c.order
}

// WaitSynced waits until every cache has synced.
func (c *Caches) WaitSynced(ctx context.Context) error {
	c.mu.Lock()
	all := c.order
	c.mu.Unlock()
	for _, in := range all {
		if err := in.WaitSynced(ctx); err != nil {
			return err
		}
	}
	return nil
}

// CheckUnmodified returns the names of cached objects that were mutated.
func (c *Caches) CheckUnmodified() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	var out []string
	for _, in := range c.order {
		out = append(out, in.CheckUnmodified()...)
	}
	return out
}
