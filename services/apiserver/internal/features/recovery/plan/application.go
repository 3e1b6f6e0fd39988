package plan

import (
	"slices"

	"github.com/musterhq/muster/internal/model/application"
)

// isRecord reports whether an object is a part of an application's record. An undo never changes a record: revisions only
// grow, and the history lacks the values of the record's Secret.
func isRecord(o *Object) bool {
	kind := KeyOf(o).Kind
	return (kind == "ConfigMap" || kind == secretKind) && application.IsRecord(o)
}

// withoutRecords returns a change without its writes of records.
func withoutRecords(c Change) Change {
	c.Objects = slices.DeleteFunc(slices.Clone(c.Objects), func(d Delta) bool { return isRecord(d.object()) })
	return c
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
