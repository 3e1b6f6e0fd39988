package configstore

import (
	"context"
	"maps"
	"slices"
	"sync"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/ingressconfig"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/controller"
)

// ShardSet replaces Store.Set for a key with thousands of shards. It remembers the shards, and compares only
// those that were put or whose Secret has changed. Use it only while its key is being reconciled.
type ShardSet struct {
	store *Store
	key   controller.Request
	want  map[string]*corev1.Secret // by Secret name

	mu  sync.Mutex
	due map[string]bool // the Secrets that may differ from want
}

// ShardSet returns an empty set for a key.
func (s *Store) ShardSet(key controller.Request) *ShardSet {
	return &ShardSet{store: s, key: key, want: map[string]*corev1.Secret{}, due: map[string]bool{}}
}

// Input must be added to the controller's inputs, in addition to those of the Store.
func (s *ShardSet) Input() controller.Input {
	return controller.News("shelf", func(add func(controller.Request)) func() {
		return s.store.stored.OnChange(func(old, now *corev1.Secret) {
			for _, secret := range []*corev1.Secret{old, now} {
				if s.has(secret) {
					s.check(secret.Name)
					add(s.key)
				}
			}
		})
	})
}

func (s *ShardSet) keyText() string { return s.key.Namespace + "/" + s.key.Name }

func (s *ShardSet) has(secret *corev1.Secret) bool {
	return secret != nil && secret.Labels[ingressconfig.AuthorLabel] == s.store.author && secret.Annotations[keyAnnotation] == s.keyText()
}

// check makes the next Store compare these Secrets.
func (s *ShardSet) check(names ...string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, name := range names {
		s.due[name] = true
	}
}

// Clear removes all shards.
func (s *ShardSet) Clear() {
	s.check(slices.Collect(maps.Keys(s.want))...)
	clear(s.want)
}

// Put replaces the named shard. A nil or invalid shard removes it.
func (s *ShardSet) Put(name string, shard *ingressconfig.Shard) error {
	stored := secretName(s.store.author, s.keyText(), name)
	s.check(stored)
	delete(s.want, stored)
	if shard == nil {
		return nil
	}
	secret, err := s.store.encode(s.keyText(), name, shard)
	if err == nil {
		s.want[stored] = secret
	}
	return err
}

// Store makes the key's stored shards match the set.
func (s *ShardSet) Store(ctx context.Context) error {
	s.mu.Lock()
	due := slices.Sorted(maps.Keys(s.due))
	s.due = map[string]bool{}
	s.mu.Unlock()
	var writes, deletions []sdk.Operation
	for _, name := range due {
		if want := s.want[name]; want != nil {
			writes = append(writes, s.store.writeOps(want)...)
		} else if have, _ := s.store.stored.Get(ingressconfig.Namespace, name); s.has(have) {
			deletions = append(deletions, sdk.DeleteOp[*corev1.Secret](ingressconfig.Namespace, name, sdk.DeleteOptions{}))
		}
	}
	err := s.store.write(ctx, append(writes, deletions...), len(s.want) > 0)
	if err != nil {
		s.check(due...)
	}
	return err
}
