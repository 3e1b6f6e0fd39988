package view

import (
	"cmp"
	"context"
	"iter"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/musterhq/muster/internal/model/composerole"
	"github.com/musterhq/muster/internal/security/access"
	"github.com/musterhq/muster/services/apiserver/internal/auth"
	"github.com/musterhq/muster/services/apiserver/internal/features/diagnosis/uptime"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// snapshot is the cluster as one caller sees it during one refresh.
type snapshot struct {
	now time.Time
	// view is not filtered by the caller's permissions.
	view state.View
	// name is set if the call selects one name, for which a role's resourceNames may allow a list.
	name string

	user       access.User
	authorizer *auth.Authorizer
	table      *registry.Table
	caches     map[string]*cache
	kinds      map[string]*registry.Kind
	decisions  map[[2]string]bool                   // by resource and namespace
	podCounts  map[string]map[workloadKey]podCounts // by namespace
	livePods   map[string]map[workloadKey]livePods  // by namespace
	roles      map[string]*composerole.Namespace    // by namespace
	// uptime summarizes the record of outages and restarts on first use.
	uptime func() uptime.Summary
	// requests assesses the requests through the ingress on first use. It may be nil.
	requests assessRequests

	// awaitsPods is set by a refresh whose result changes with pods alone, which cause no refresh.
	awaitsPods bool
	// prepare is set by a refresh that lacks something. It may block, and the refresh is then repeated.
	prepare      func(context.Context)
	reply        func() error
	transferTime time.Duration
}

func (s *Service) newSnapshot(user access.User, caches map[string]*cache) *snapshot {
	return &snapshot{
		uptime: sync.OnceValue(func() uptime.Summary { return s.uptime.Summarize(time.Now()) }),

		now: time.Now(), view: s.config.Store.View(), user: user, authorizer: s.config.Authorizer, table: s.config.Objects.Kinds(),
		caches: caches, kinds: map[string]*registry.Kind{}, decisions: map[[2]string]bool{}, podCounts: map[string]map[workloadKey]podCounts{},
		roles: map[string]*composerole.Namespace{}, livePods: map[string]map[workloadKey]livePods{},
	}
}

// send makes a message the result of the refresh. It is sent afterwards, so that a slow client does not delay
// the user's other calls.
func (s *snapshot) send(stream grpc.ServerStream, message proto.Message) {
	s.reply = func() error { return stream.SendMsg(message) }
	s.transferTime = min(time.Duration(proto.Size(message))*time.Second/bytesPerSecond, 5*time.Second)
}

// findKind returns a served version of a resource whose objects are stored, or nil.
func findKind(table *registry.Table, resource string) *registry.Kind {
	kind, ok := table.ByStoreResource(resource)
	if !ok || kind.Unserved {
		all, wanted := table.Kinds(), schema.ParseGroupResource(resource)
		i := slices.IndexFunc(all, func(k *registry.Kind) bool { return k.GroupResource() == wanted })
		if i < 0 {
			return nil
		}
		kind = all[i]
	}
	if !slices.Contains(kind.Verbs, "watch") {
		return nil
	}
	return kind
}

func (s *snapshot) kind(resource string) *registry.Kind {
	kind, ok := s.kinds[resource]
	if !ok {
		kind = findKind(s.table, resource)
		s.kinds[resource] = kind
	}
	return kind
}

// request returns the permission to list a resource. A RoleBinding never allows a cluster-scoped list.
func (s *snapshot) request(resource, namespace string) auth.Request {
	if kind := s.kind(resource); kind != nil && !kind.Namespaced {
		namespace = ""
	}
	return auth.Request{User: s.user, Verb: "list", Resource: schema.ParseGroupResource(resource), Namespace: namespace, Name: s.name}
}

// mayList reports whether the caller may list a resource in a namespace, or cluster-wide if that is empty.
func (s *snapshot) mayList(resource, namespace string) bool {
	if namespace != "" && s.mayList(resource, "") {
		return true
	}
	key := [2]string{resource, namespace}
	allowed, known := s.decisions[key]
	if !known {
		allowed, _ = s.authorizer.Decide(s.request(resource, namespace))
		s.decisions[key] = allowed
	}
	return allowed
}

// require returns Forbidden unless the caller may list one of the resources in the namespace, or in any
// namespace if that is empty.
func (s *snapshot) require(namespace string, resources ...string) error {
	for _, resource := range resources {
		if s.mayList(resource, namespace) {
			return nil
		}
		if namespace != "" {
			continue
		}
		for bound := range namespacesOf(s.view, roleBindings) {
			if s.mayList(resource, bound) {
				return nil
			}
		}
	}
	return s.authorizer.Authorize(s.request(resources[0], namespace))
}

// items yields the items that the caller may list, by namespace and name. An empty namespace selects all
// namespaces. A cluster-scoped resource ignores the namespace.
func (s *snapshot) items(resource, namespace string) iter.Seq[*item] {
	return func(yield func(*item) bool) {
		kind := s.kind(resource)
		if kind == nil {
			return
		}
		namespaces := slices.Values([]string{namespace})
		if namespace == "" || !kind.Namespaced {
			namespaces = namespacesOf(s.view, kind.StoreResource())
		}
		for namespace := range namespaces {
			if !s.mayList(resource, namespace) {
				continue
			}
			for _, it := range s.group(resource, namespace) {
				if !yield(it) {
					return
				}
			}
		}
	}
}

// find returns an item regardless of the caller's permissions, or nil.
func (s *snapshot) find(resource, namespace, name string) *item {
	return findItem(s.group(resource, namespace), name)
}

func findItem(items []*item, name string) *item {
	if i, ok := slices.BinarySearchFunc(items, name, func(it *item, name string) int { return cmp.Compare(it.name, name) }); ok {
		return items[i]
	}
	return nil
}

// group returns the items of one namespace, or nil if the call has not declared the resource.
func (s *snapshot) group(resource, namespace string) []*item {
	kind, cache := s.kind(resource), s.caches[resource]
	if kind == nil || cache == nil {
		return nil
	}
	return cache.items(s.view, kind, namespace, state.View.List)
}
