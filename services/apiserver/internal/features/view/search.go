package view

import (
	"cmp"
	"context"
	"iter"
	"maps"
	"slices"
	"strings"

	viewv1 "github.com/musterhq/muster/proto/muster/view/v1"

	"github.com/musterhq/muster/services/apiserver/internal/endpoints/rpc"
	"github.com/musterhq/muster/services/apiserver/internal/features/view/project"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
)

const (
	maxResults  = 30
	maxProjects = 10
)

// result is an object that a search has found. A lower score is better.
type result struct {
	score           int
	kind            *registry.Kind
	namespace, name string
}

// Search implements ViewService. Apart from projects, it reads only the keys of the state.
func (s *Service) Search(ctx context.Context, request *viewv1.SearchRequest) (*viewv1.SearchResponse, error) {
	words, err := parseWords("text", request.Text)
	response := &viewv1.SearchResponse{}
	if len(words) == 0 {
		return response, rpc.Refused(err)
	}
	c := call{method: viewv1.ViewService_Search_FullMethodName, consults: append(workloadResources(), gitRecords, helmRecords)}
	return response, s.watch(ctx, c, func(snap *snapshot) error {
		response.Projects = projectReferences(searchProjects(snap, words))
		var best []result
		for resource, kind := range snap.storedKinds() {
			if kind.StoreResource() == "events" || resource == "leases.coordination.k8s.io" {
				continue
			}
			for namespace := range namespacesOf(snap.view, resource) {
				if snap.mayList(resource, namespace) {
					best = searchGroup(snap, kind, namespace, words, best)
				}
			}
		}
		for _, r := range best {
			response.Objects = append(response.Objects, reference(r.kind, r.namespace, r.name))
		}
		return nil
	})
}

// searchProjects omits a Compose project if the source that deploys it matches at least as well.
func searchProjects(snap *snapshot, words []string) []project.Key {
	matches := func(key project.Key) bool {
		return containsAll(strings.ToLower(key.Name+"\n"+key.Namespace+"\n"+key.Kind.Title()), words)
	}
	rank := func(key project.Key) int { return nameRank(key.Name, words) }
	finder := newProjectFinder(snap)
	found := slices.DeleteFunc(finder.recordedIn(""), func(key project.Key) bool { return !matches(key) })
	for it := range snap.workloads("") {
		keys := finder.of(it.namespace, it.marks)
		if len(keys) == 0 || keys[0].Kind != project.Compose || !matches(keys[0]) {
			continue
		}
		if len(keys) == 1 || !matches(keys[1]) || rank(keys[0]) < rank(keys[1]) {
			found = append(found, keys[0])
		}
	}
	slices.SortFunc(found, func(a, b project.Key) int { return cmp.Or(rank(a)-rank(b), a.Compare(b)) })
	found = slices.Compact(found)
	return found[:min(len(found), maxProjects)]
}

// searchGroup merges the matches among one namespace's objects of a kind into best, which is sorted.
func searchGroup(snap *snapshot, kind *registry.Kind, namespace string, words []string, best []result) []result {
	scope, resource := strings.ToLower(kind.GVK.Kind)+"\n"+kind.Resource+"\n"+namespace, kind.StoreResource()
	needed := slices.DeleteFunc(slices.Clone(words), func(word string) bool { return strings.Contains(scope, word) })
	rank := kindRank(resource)
	for e := range snap.view.List(resource, namespace) {
		name := strings.ToLower(e.Key.Name)
		if slices.ContainsFunc(needed, func(word string) bool { return !strings.Contains(name, word) }) {
			continue
		}
		r := result{100*nameRank(name, words) + rank, kind, namespace, e.Key.Name}
		if len(best) == maxResults && best[maxResults-1].score <= r.score {
			continue
		}
		at, _ := slices.BinarySearchFunc(best, r.score+1, func(r result, score int) int { return cmp.Compare(r.score, score) })
		best = slices.Insert(best[:min(len(best), maxResults-1)], at, r)
	}
	return best
}

// nameRank prefers a name that is one of the words, and then one that contains a word.
func nameRank(name string, words []string) int {
	switch {
	case slices.Contains(words, name):
		return 0
	case slices.ContainsFunc(words, func(word string) bool { return strings.Contains(name, word) }):
		return 1
	}
	return 2
}

// kindRank prefers what users create to what controllers create.
func kindRank(resource string) int {
	switch resource {
	case "deployments.apps", "statefulsets.apps", "daemonsets.apps", "cronjobs.batch":
		return 0
	case "namespaces", "nodes", "services", ingresses, httpRoutes:
		return 1
	case jobs:
		return 3
	case "pods":
		return 4
	case "replicasets.apps", "controllerrevisions.apps", "endpoints", "endpointslices.discovery.k8s.io":
		return 5
	}
	return 2
}

// storedKinds yields each resource of the state once.
func (s *snapshot) storedKinds() iter.Seq2[string, *registry.Kind] {
	return func(yield func(string, *registry.Kind) bool) {
		for _, kind := range s.table.Kinds() {
			if resource := kind.StoreResource(); s.kind(resource) == kind && !yield(resource, kind) {
				return
			}
		}
	}
}

// ListNamespaces implements ViewService. A caller who may not list namespaces receives those with a RoleBinding
// for the caller, and those with an object that the caller may list.
func (s *Service) ListNamespaces(ctx context.Context, _ *viewv1.ListNamespacesRequest) (*viewv1.ListNamespacesResponse, error) {
	response := &viewv1.ListNamespacesResponse{}
	return response, s.watch(ctx, call{method: viewv1.ViewService_ListNamespaces_FullMethodName}, func(snap *snapshot) error {
		if snap.mayList("namespaces", "") {
			for e := range snap.view.List("namespaces", "") {
				response.Names = append(response.Names, e.Key.Name)
			}
			return nil
		}
		rules := func(namespace string) int {
			rules, _ := snap.authorizer.Roles().RulesFor(snap.user.Name, snap.user.Groups, namespace) // A missing role grants nothing.
			return len(rules)
		}
		names, everywhere := map[string]bool{}, rules("")
		for namespace := range namespacesOf(snap.view, roleBindings) {
			if rules(namespace) > everywhere {
				names[namespace] = true
			}
		}
		for resource, kind := range snap.storedKinds() {
			if kind.Namespaced && snap.mayList(resource, "") {
				for namespace := range namespacesOf(snap.view, resource) {
					names[namespace] = true
				}
			}
		}
		response.Names = slices.Sorted(maps.Keys(names))
		return nil
	})
}
