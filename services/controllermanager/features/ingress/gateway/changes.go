package gateway

import (
	"sync"

	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/controller"
	"github.com/musterhq/muster/services/controllermanager/features/ingress/gateway/translate"
)

// changes collects the changed objects for the next reconcile. Services, Secrets, ConfigMaps and Namespaces
// trigger a reconcile only if the translation has looked them up.
type changes struct {
	referred sync.Map // of translate.Key

	mu   sync.Mutex
	keys map[translate.Key]bool
}

func (c *changes) add(keys ...translate.Key) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.keys == nil {
		c.keys = map[translate.Key]bool{}
	}
	for _, key := range keys {
		c.keys[key] = true
	}
}

// take returns what has changed since the last call.
func (c *changes) take() (keys map[translate.Key]bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	keys, c.keys = c.keys, nil
	return keys
}

// forget starts a new translation. A change that precedes its lookup needs no further reconcile.
func (c *changes) forget() { c.referred.Clear() }

// tracking wraps get to record each lookup.
func tracking[T sdk.AnyObject](c *changes, kind string, get func(namespace, name string) (T, bool)) func(namespace, name string) T {
	return func(namespace, name string) T {
		c.referred.Store(translate.Key{Kind: kind, Namespace: namespace, Name: name}, nil)
		obj, _ := get(namespace, name)
		return obj
	}
}

// affected records a change and requests a reconcile, if the object has been looked up.
func (c *changes) affected(kind string) func(namespace, name string) []controller.Request {
	return func(namespace, name string) []controller.Request {
		key := translate.Key{Kind: kind, Namespace: namespace, Name: name}
		if _, ok := c.referred.Load(key); !ok {
			return nil
		}
		c.add(key)
		return []controller.Request{all}
	}
}

func inputOf[T sdk.AnyObject](c *changes, kind string) controller.Input {
	requests := c.affected(kind)
	return controller.For(func(obj T) []controller.Request { return requests(obj.GetNamespace(), obj.GetName()) })
}
