package boundary

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	networkingv1 "k8s.io/api/networking/v1"

	"github.com/musterhq/muster/internal/model/backendgrant"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/controller"
	"github.com/musterhq/muster/sdk/informer"
)

// lookup is one query of the rule. The zero value stands for the feature level and the CIDRs, on which every key depends.
type lookup struct{ kind, key string }

// Tracker remembers what the rule has read for each key of one controller.
type Tracker struct {
	cluster *Cluster
	changed func()

	mu      sync.Mutex
	readers map[lookup]map[controller.Request]bool
	read    map[controller.Request][]lookup
	// wake enqueues a key. It is nil while the controller is not running.
	wake func(controller.Request)
}

// Tracker adds a tracker, before Run is called. changed may be nil. It is called before keys are enqueued, and must not block.
func (c *Cluster) Tracker(changed func()) *Tracker {
	t := &Tracker{cluster: c, changed: changed, readers: map[lookup]map[controller.Request]bool{}, read: map[controller.Request][]lookup{}}
	c.trackers = append(c.trackers, t)
	return t
}

// Inputs must be added to the controller's inputs.
func (t *Tracker) Inputs() []controller.Input {
	return []controller.Input{
		inputOf[*corev1.Service](t), inputOf[*discoveryv1.EndpointSlice](t), inputOf[*corev1.Pod](t), inputOf[*corev1.Namespace](t),
		controller.For(func(*networkingv1.ServiceCIDR) []controller.Request { return t.affected(lookup{}) }),
		controller.News("feature level", func(add func(controller.Request)) func() {
			t.setWake(add)
			return func() { t.setWake(nil) }
		}),
	}
}

func inputOf[T sdk.Object](t *Tracker) controller.Input {
	kind := sdk.TypeNameOf[T]()
	return controller.For(func(obj T) (keys []controller.Request) {
		for _, key := range backendgrant.Keys(obj) {
			keys = append(keys, t.affected(lookup{kind, key})...)
		}
		return keys
	})
}

func (t *Tracker) setWake(wake func(controller.Request)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.wake = wake
}

func (t *Tracker) wakeAll() {
	keys := t.affected(lookup{})
	t.mu.Lock()
	wake := t.wake
	t.mu.Unlock()
	if wake == nil {
		return
	}
	for _, key := range keys {
		wake(key)
	}
}

func (t *Tracker) affected(l lookup) []controller.Request {
	t.mu.Lock()
	keys := slices.Collect(maps.Keys(t.readers[l]))
	t.mu.Unlock()
	if len(keys) > 0 && t.changed != nil {
		t.changed()
	}
	return keys
}

// Rule starts a new evaluation of a key. It returns nil if the cluster's feature level does not require grants.
func (t *Tracker) Rule(ctx context.Context, key controller.Request) (*backendgrant.Rule, error) {
	t.Forget(key)
	t.record(key, lookup{})
	isEnforced, err := t.cluster.isEnforced(ctx)
	if !isEnforced {
		return nil, err
	}
	return &backendgrant.Rule{Objects: reader{t, key}, Domain: t.cluster.network.Domain, CIDRs: t.cluster.cidrs()}, nil
}

// Forget must be called for a key that no longer has routes.
func (t *Tracker) Forget(key controller.Request) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, l := range t.read[key] {
		delete(t.readers[l], key)
		if len(t.readers[l]) == 0 {
			delete(t.readers, l)
		}
	}
	delete(t.read, key)
}

// record precedes the lookup, so that no change falls between the two.
func (t *Tracker) record(key controller.Request, l lookup) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.readers[l][key] {
		return
	}
	if t.readers[l] == nil {
		t.readers[l] = map[controller.Request]bool{}
	}
	t.readers[l][key] = true
	t.read[key] = append(t.read[key], l)
}

// reader implements backendgrant.Objects for one key.
type reader struct {
	*Tracker
	key controller.Request
}

func (r reader) Services(key string) []*corev1.Service { return find(r, r.cluster.services, key) }
func (r reader) Pods(key string) []*corev1.Pod         { return find(r, r.cluster.pods, key) }

func (r reader) Namespaces(key string) []*corev1.Namespace {
	return find(r, r.cluster.namespaces, key)
}

func (r reader) EndpointSlices(key string) []*discoveryv1.EndpointSlice {
	return find(r, r.cluster.slices, key)
}

func find[T sdk.Object](r reader, cache *informer.Informer[T], key string) []T {
	r.record(r.key, lookup{sdk.TypeNameOf[T](), key})
	found := cache.ByIndex(index, key)
	slices.SortFunc(found, func(a, b T) int {
		return cmp.Or(cmp.Compare(a.GetNamespace(), b.GetNamespace()), cmp.Compare(a.GetName(), b.GetName()))
	})
	return found
}
