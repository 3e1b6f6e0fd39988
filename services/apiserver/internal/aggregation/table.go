package aggregation

import (
	"reflect"

	"k8s.io/apimachinery/pkg/runtime/schema"
	apiregistrationv1 "k8s.io/kube-aggregator/pkg/apis/apiregistration/v1"

	"github.com/musterhq/muster/services/apiserver/internal/registry/apiregistration"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// resource is the storage resource of APIServices.
const resource = "apiservices." + apiregistrationv1.GroupName

// API is a group version that an aggregated API server serves.
type API struct {
	*server
	// Available says whether requests are proxied. If not, Reason says why.
	Available bool
	Reason    string
}

// table is the immutable index of the APIServices.
type table struct {
	mark     state.Mark
	byName   map[string]*entry
	versions map[schema.GroupVersion]*entry
	remote   int
}

// entry is one decoded APIService.
type entry struct {
	revision uint64
	name     string
	version  schema.GroupVersion
	priority Priority
	api      *API // nil for a local API
}

// now returns the table of the latest revision.
func (a *Aggregator) now() *table { return a.at(a.config.Store.View()) }

func (a *Aggregator) at(view state.View) *table {
	mark := view.Mark(resource, "")
	if t := a.latest.Load(); t.mark == mark {
		return t
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	before := a.latest.Load()
	if before.mark == mark {
		return before
	}
	next := &table{mark: mark, byName: map[string]*entry{}, versions: map[schema.GroupVersion]*entry{}}
	for e := range view.List(resource, "") {
		old := before.byName[e.Key.Name]
		if old == nil || old.revision != e.ModRevision {
			old = a.read(e, old)
			if old == nil {
				continue
			}
		}
		next.byName[old.name], next.versions[old.version] = old, old
		if old.api != nil {
			next.remote++
		}
	}
	a.latest.Store(next)
	return next
}

// read decodes a stored APIService. It keeps the existing connections if the server is unchanged.
func (a *Aggregator) read(e *state.Entry, old *entry) *entry {
	var obj apiregistrationv1.APIService
	if err := obj.Unmarshal(e.Value()); err != nil {
		a.logger.Error("APIService cannot be decoded; ignoring it", "name", e.Key.Name, "error", err)
		return nil
	}
	next := &entry{
		revision: e.ModRevision, name: e.Key.Name, version: schema.GroupVersion{Group: obj.Spec.Group, Version: obj.Spec.Version},
		priority: Priority{obj.Spec.GroupPriorityMinimum, obj.Spec.VersionPriority},
	}
	// Aggregating this group itself could never be undone.
	if obj.Spec.Service == nil || obj.Spec.Group == apiregistrationv1.GroupName {
		return next
	}
	state := apiregistration.AvailableOf(&obj)
	next.api = &API{Available: state.Status == apiregistrationv1.ConditionTrue, Reason: state.Message}
	obj.Spec.GroupPriorityMinimum, obj.Spec.VersionPriority = 0, 0 // The server does not depend on them.
	if old != nil && old.api != nil && reflect.DeepEqual(old.api.spec, obj.Spec) {
		next.api.server = old.api.server
	} else {
		next.api.server = a.newServer(obj.Name, obj.Spec)
	}
	return next
}

// Remote returns the aggregated APIs by APIService name.
func (a *Aggregator) Remote() map[string]*API {
	out := map[string]*API{}
	for name, e := range a.now().byName {
		if e.api != nil {
			out[name] = e.api
		}
	}
	return out
}

// Find returns the aggregated API of a group version, or nil if there is none.
func (a *Aggregator) Find(version schema.GroupVersion) *API {
	if a == nil {
		return nil
	}
	if e := a.now().versions[version]; e != nil {
		return e.api
	}
	return nil
}

// Any reports whether there are any aggregated APIs.
func (a *Aggregator) Any() bool { return a != nil && a.now().remote > 0 }

// APIs returns the aggregated APIs in no particular order.
func (a *Aggregator) APIs() []*API {
	if !a.Any() {
		return nil
	}
	var out []*API
	for _, e := range a.now().versions {
		if e.api != nil {
			out = append(out, e.api)
		}
	}
	return out
}
