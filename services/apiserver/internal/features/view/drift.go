package view

import (
	"cmp"
	"iter"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"

	appmodel "github.com/musterhq/muster/internal/model/application"
	"github.com/musterhq/muster/internal/model/gitstatus"
	"github.com/musterhq/muster/services/apiserver/internal/features/diagnosis"
	"github.com/musterhq/muster/services/apiserver/internal/features/view/project"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// listDeployed yields the record and the index of each application that has a record.
func listDeployed(view state.View, resource, namespace string) iter.Seq[*state.Entry] {
	var entries []*state.Entry
	for e := range listPrefixed(view, resource, namespace, appmodel.RecordPrefix) {
		id, isRecord := appmodel.IDOfRecord(namespace, e.Key.Name)
		index, hasIndex := view.Get(state.Key{Resource: resource, Namespace: namespace, Name: id.IndexName()})
		if isRecord && hasIndex {
			entries = append(entries, e, index)
		}
	}
	slices.SortFunc(entries, func(a, b *state.Entry) int { return cmp.Compare(a.Key.Name, b.Key.Name) })
	return slices.Values(entries)
}

// indexOf keeps only what Record.Drift reads of an index, because an inventory may be large.
func indexOf(configMap *corev1.ConfigMap) *corev1.ConfigMap {
	return &corev1.ConfigMap{Data: map[string]string{appmodel.RecordedKey: configMap.Data[appmodel.RecordedKey]}}
}

// driftFinder compares records with the cluster during one refresh. It decodes only the records and workloads that have changed.
type driftFinder struct {
	snap *snapshot
	// namespace, unless it is empty, has the only objects that are compared.
	namespace string
	// kinds is nil until a record needs it.
	kinds map[schema.GroupKind]*registry.Kind
}

// drift yields the applications whose objects in a namespace, or in all, have drifted, each with its record.
func (s *snapshot) drift(namespace string) iter.Seq2[*item, diagnosis.Drift] {
	namespaces := namespacesOf(s.view, "configmaps")
	if namespace != "" {
		namespaces = slices.Values(slices.Compact([]string{namespace, gitstatus.AdminNamespace}))
	}
	f := &driftFinder{snap: s, namespace: namespace}
	return func(yield func(*item, diagnosis.Drift) bool) {
		for namespace := range namespaces {
			items := s.records(deployedRecords, namespace)
			for _, it := range items {
				d := f.of(it, items)
				hasDrifted := d.Overruled || len(d.Differences) > 0
				if hasDrifted && !yield(it, d) {
					return
				}
			}
		}
	}
}

// of returns no differences for an index.
func (f *driftFinder) of(it *item, items []*item) diagnosis.Drift {
	id, isRecord := appmodel.IDOfRecord(it.namespace, it.name)
	if !isRecord {
		return diagnosis.Drift{}
	}
	record := &parsed(it, project.RecordOf).Record
	index := parsed(findItem(items, id.IndexName()), indexOf)
	d := diagnosis.Drift{ID: id, Owner: record.Owner, Revision: record.Number(), Overruled: f.isOverruled(id, record)}
	for _, difference := range record.Drift(id.Kind, index, func(o appmodel.Object) appmodel.Observed { return f.observe(id, o) }) {
		resource := f.kindOf(difference.Object).GroupResource().String()
		d.Differences = append(d.Differences, diagnosis.Difference{Difference: difference, Resource: resource})
	}
	return d
}

// isOverruled is false once the source has noticed the user's revision, because the source's failure is then the problem.
func (f *driftFinder) isOverruled(id appmodel.ID, record *appmodel.Record) bool {
	owner := record.Owner
	isSelected := f.namespace == "" || f.namespace == id.Namespace
	if !isSelected || !record.IsOverruled() || !gitstatus.Reaches(owner.Namespace, id.Namespace) {
		return false
	}
	status := findItem(f.snap.records(gitRecords, owner.Namespace), gitstatus.StatusName(owner.Source))
	if status == nil {
		return false
	}
	target := parsed(status, gitstatus.OutlineOf).Targets[owner.Path]
	return target.State == gitstatus.Deployed && target.Failure == nil && appmodel.IDOfTarget(owner.Namespace, target) == id
}

// observe ignores the objects outside a record's reach. A namespace's users can write a record, and would otherwise learn
// from their alerts what other namespaces contain.
func (f *driftFinder) observe(id appmodel.ID, o appmodel.Object) appmodel.Observed {
	isSelected := f.namespace == "" || f.namespace == o.Namespace
	if !isSelected || !gitstatus.Reaches(id.Namespace, o.Namespace) {
		return appmodel.Observed{}
	}
	kind := f.kindOf(o)
	if kind == nil || kind.Namespaced != (o.Namespace != "") {
		return appmodel.Observed{}
	}
	resource := kind.GroupResource().String()
	if f.snap.kind(resource) == nil || !f.snap.mayList(resource, o.Namespace) {
		return appmodel.Observed{}
	}
	_, exists := f.snap.view.Get(state.Key{Resource: kind.StoreResource(), Namespace: o.Namespace, Name: o.Name})
	observed := appmodel.Observed{Missing: !exists}
	if !slices.Contains(workloadResources(), resource) {
		return observed
	}
	if it := f.snap.find(resource, o.Namespace, o.Name); it != nil {
		observed.Fingerprint = lazily(&it.fingerprint, it.computeFingerprint)
	}
	return observed
}

func (it *item) computeFingerprint() string {
	template, _ := describeWorkload(it.decode())
	return appmodel.Fingerprint(template)
}

func (f *driftFinder) kindOf(o appmodel.Object) *registry.Kind {
	if f.kinds == nil {
		f.kinds = map[schema.GroupKind]*registry.Kind{}
		for _, kind := range f.snap.table.Kinds() {
			f.kinds[kind.GVK.GroupKind()] = kind
		}
	}
	return f.kinds[schema.GroupKind{Group: o.Group, Kind: o.Kind}]
}

// Drift implements diagnosis.Source.
func (p problemSource) Drift(namespace string) iter.Seq[diagnosis.Drift] {
	return func(yield func(diagnosis.Drift) bool) {
		for _, d := range p.snap.drift(namespace) {
			if !yield(d) {
				return
			}
		}
	}
}

// addDrift adds a drifted application to its project, which may have no workload left.
func (a *application) addDrift(record *item, d diagnosis.Drift) {
	a.created = min(cmp.Or(a.created, record.created), record.created)
	a.drift = project.Condition{Health: max(a.drift.Health, d.Health()), Status: "Drifted"}
}
