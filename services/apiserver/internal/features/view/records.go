package view

import (
	"iter"
	"strings"

	"github.com/musterhq/muster/internal/model/gitstatus"
	"github.com/musterhq/muster/services/apiserver/internal/features/view/project"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// Git sources and Helm releases keep their records in ConfigMaps and Secrets. The records have dedicated caches, so that
// no other ConfigMap or Secret is decoded. A call that needs them consults these names.
const (
	gitRecords  = "configmaps/git"
	helmRecords = "secrets/helm"
)

// deployedRecords is the cache of the records and indexes that drift.go compares with the cluster.
const deployedRecords = "configmaps/deployed"

// records returns a namespace's deployedRecords, gitRecords or helmRecords, if the caller may list them.
func (s *snapshot) records(name, namespace string) []*item {
	resource, list := "configmaps", listSources
	switch name {
	case deployedRecords:
		list = listDeployed
	case helmRecords:
		resource, list = "secrets", listReleases
	}
	if s.name != "" { // The permission for one name does not extend to the records.
		request := s.request(resource, namespace)
		request.Name = ""
		if err := s.authorizer.Authorize(request); err != nil {
			return nil
		}
	}
	if !s.mayList(resource, namespace) {
		return nil
	}
	return s.caches[name].items(s.view, s.kind(resource), namespace, list)
}

func listSources(view state.View, resource, namespace string) iter.Seq[*state.Entry] {
	return listPrefixed(view, resource, namespace, gitstatus.Name(""))
}

// listReleases yields the latest revision of each release.
func listReleases(view state.View, resource, namespace string) iter.Seq[*state.Entry] {
	return func(yield func(*state.Entry) bool) {
		revisions := listPrefixed(view, resource, namespace, project.ReleasePrefix)
		latest := map[string]uint32{}
		for e := range revisions {
			name, revision := project.ParseReleaseName(e.Key.Name)
			latest[name] = max(latest[name], revision)
		}
		for e := range revisions {
			name, revision := project.ParseReleaseName(e.Key.Name)
			if revision > 0 && revision == latest[name] && !yield(e) {
				return
			}
		}
	}
}

func listPrefixed(view state.View, resource, namespace, prefix string) iter.Seq[*state.Entry] {
	return func(yield func(*state.Entry) bool) {
		for e := range view.ListAfter(resource, namespace, state.Key{Resource: resource, Namespace: namespace, Name: prefix}) {
			if !strings.HasPrefix(e.Key.Name, prefix) || !yield(e) {
				return
			}
		}
	}
}

// parsed returns what parse reads from an item's object. It keeps the result, but not the object. All callers must use the
// same function for an item.
func parsed[O, T any](it *item, parse func(O) T) T {
	value, _ := lazily(&it.parsed, func() any { return parse(it.decode().(O)) }).(T)
	return value
}
