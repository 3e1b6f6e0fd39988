package plan

import (
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/application"
)

// isRecord reports whether an object is a part of an application's record. An undo never changes an existing record,
// because revisions only grow.
func isRecord(o *Object) bool {
	kind := KeyOf(o).Kind
	return (kind == "ConfigMap" || kind == secretKind) && application.IsRecord(o)
}

// withoutRecords returns a change without its creations and updates of records.
func withoutRecords(c Change) Change {
	c.Objects = slices.DeleteFunc(slices.Clone(c.Objects), func(d Delta) bool { return isRecord(d.object()) && !d.Deletes() })
	return c
}

// omitIncompleteRecords drops the deleted records that cannot return with their revisions, or whose application has a new record.
func (p *planner) omitIncompleteRecords() {
	p.deleted.all = slices.DeleteFunc(p.deleted.all, func(o *Object) bool { return isRecord(o) && !p.recordReturns(KeyOf(o)) })
}

func (p *planner) recordReturns(key Key) bool {
	for _, kind := range []string{"ConfigMap", secretKind} {
		key.Kind = kind
		was := p.deleted.byKey[key]
		if was == nil || !p.wanted(was) || p.get(key, "v1") != nil {
			return false
		}
	}
	return p.keptSecret(p.deleted.byKey[key]) != nil
}

// omitRecords drops the saved records that would not describe the restored namespace. The record of a copy would name
// the original's objects and Git source, so that a rollback of the copy would change the original.
func (p *planner) omitRecords() {
	p.deleted.all = slices.DeleteFunc(p.deleted.all, func(o *Object) bool {
		return isRecord(o) && (p.backup.Copy || p.applicationExists(o))
	})
}

// applicationExists reports whether the application of a saved record has outlived the backup, and may have changed since.
func (p *planner) applicationExists(record *Object) bool {
	id, _ := application.IDOfRecord(record.GetNamespace(), record.GetName())
	keys := []Key{
		{"ConfigMap", id.Namespace, id.IndexName()},
		{"ConfigMap", id.Namespace, record.GetName()},
		{secretKind, id.Namespace, record.GetName()},
	}
	return slices.ContainsFunc(keys, func(key Key) bool { return p.get(key, "v1") != nil })
}

// warnOfDrift warns once for each application that the undo takes away from its newest revision.
func (p *planner) warnOfDrift() {
	var ids []application.ID
	observed := map[application.Object]application.Observed{}
	for _, s := range p.Steps {
		o := s.Object()
		id, isDeployed := application.IDOf(o)
		if isDeployed && s.Action != Create && !slices.Contains(ids, id) {
			ids = append(ids, id)
		}
		observed[nameOf(o)] = application.Observed{Missing: s.Action == Delete, Fingerprint: fingerprintOf(o)}
	}
	for _, id := range ids {
		if p.hasDrift(id, observed) {
			p.warn(Key{}, "The undo is not a revision of application %s, so it is reported as drift. "+
				"To roll back a deployment, run `muster undo application/%[1]s -n %s` instead.", id.Name, id.Namespace)
		}
	}
}

// hasDrift compares an application's record with the objects that the steps leave, which are indexed by nameOf.
func (p *planner) hasDrift(id application.ID, observed map[application.Object]application.Observed) bool {
	stored := p.peek(Key{"ConfigMap", id.Namespace, id.RecordName()})
	index := p.peek(Key{"ConfigMap", id.Namespace, id.IndexName()})
	if stored == nil || index == nil || observed[nameOf(index)].Missing {
		return false
	}
	record, _ := application.Of(typed[corev1.ConfigMap](stored)) // A damaged record has no drift.
	drift := record.Drift(id.Kind, typed[corev1.ConfigMap](index), func(o application.Object) application.Observed {
		o.Fingerprint = ""
		return observed[o]
	})
	return len(drift) > 0
}

func nameOf(o *Object) application.Object {
	return application.Object{Group: o.GroupVersionKind().Group, Kind: o.GetKind(), Namespace: o.GetNamespace(), Name: o.GetName()}
}

// fingerprintOf returns "" for an object that runs no pods.
func fingerprintOf(o *Object) string {
	path := podSpecPath(KeyOf(o).Kind)
	if path == nil {
		return ""
	}
	spec, _ := field(o, path...).(map[string]any)
	return application.Fingerprint(&corev1.PodTemplateSpec{Spec: *typed[corev1.PodSpec](&Object{Object: spec})})
}
