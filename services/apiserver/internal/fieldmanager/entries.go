package fieldmanager

import (
	"cmp"
	"reflect"
	"slices"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/services/apiserver/internal/registry"
)

// maxUpdaters is the largest number of update entries that the fast path handles. The library merges them if
// there are more.
const maxUpdaters = 10

const (
	fieldsV1 = "FieldsV1"
	unknown  = "unknown" // for a manager without a name
)

// walk sets obj's managed fields. It returns false if only the library can do that.
func (k *kind) walk(d *differ, live, obj registry.Object, manager string, now time.Time) bool {
	manager = cmp.Or(manager, unknown)
	before, entries := k.zero, []metav1.ManagedFieldsEntry(nil)
	if live != nil {
		before, entries = reflect.ValueOf(live).Elem(), live.GetManagedFields()
	}
	if sent := obj.GetManagedFields(); k.sub == "" && sent != nil && !sameEntries(sent, entries) {
		return false // The client changed the managed fields.
	}
	if live != nil && len(entries) == 0 {
		obj.SetManagedFields(nil) // The object's fields are not tracked.
		return true
	}
	if slices.ContainsFunc(entries, func(e metav1.ManagedFieldsEntry) bool { return !k.readable(e) }) {
		return false
	}
	c := d.diff(k.shape, in{before, true}, in{reflect.ValueOf(obj).Elem(), true})
	if d.needsLibrary {
		return false
	}
	if c.set == nil && c.removed == nil {
		obj.SetManagedFields(entries)
		return true
	}
	return k.write(d, c, entries, obj, metav1.ManagedFieldsEntry{
		Manager: manager, Operation: metav1.ManagedFieldsOperationUpdate, APIVersion: k.version,
		Time: &metav1.Time{Time: now.UTC()}, FieldsType: fieldsV1, Subresource: k.sub,
	})
}

// readable reports whether an entry is of the form that walk writes.
func (k *kind) readable(e metav1.ManagedFieldsEntry) bool {
	return e.APIVersion == k.version && e.FieldsType == fieldsV1 && len(e.FieldsV1.GetRawBytes()) > len("{}") &&
		(e.Operation == metav1.ManagedFieldsOperationUpdate || e.Operation == metav1.ManagedFieldsOperationApply)
}

func sameEntries(a, b []metav1.ManagedFieldsEntry) bool {
	return slices.EqualFunc(a, b, func(x, y metav1.ManagedFieldsEntry) bool {
		return identity(x) == identity(y) && x.FieldsType == y.FieldsType && x.Time.Equal(y.Time) &&
			string(x.FieldsV1.GetRawBytes()) == string(y.FieldsV1.GetRawBytes())
	})
}

// entryID identifies an entry.
type entryID struct {
	manager, version, sub string
	operation             metav1.ManagedFieldsOperationType
}

func identity(e metav1.ManagedFieldsEntry) entryID {
	return entryID{e.Manager, e.APIVersion, e.Subresource, e.Operation}
}

// write returns the entries after a change: its manager owns the fields that were set, and
// other managers no longer own the fields that were changed or removed.
func (k *kind) write(d *differ, c changes, entries []metav1.ManagedFieldsEntry, obj registry.Object, own metav1.ManagedFieldsEntry) bool {
	out := make([]metav1.ManagedFieldsEntry, 0, len(entries)+1)
	found := c.set == nil // A manager that only removed fields gets no entry.
	for _, e := range entries {
		fields, ok := d.parseFields(e.FieldsV1.GetRawString())
		if !ok {
			return false
		}
		left := d.without(fields, c.removed.children())
		if mine := identity(e) == identity(own) && c.set != nil; mine {
			left, found = d.with(left, c.set.first), true
			e.Time = own.Time
		} else {
			left = d.without(left, c.set.children())
		}
		if left == nil {
			continue
		}
		if left != fields {
			e.FieldsV1 = d.encode(left)
		}
		out = append(out, e)
	}
	if !found {
		own.FieldsV1 = d.encode(c.set.first)
		out = append(out, own)
	}
	if countUpdaters(out) > maxUpdaters {
		return false
	}
	slices.SortFunc(out, compareEntries)
	if len(out) == 0 {
		out = nil
	}
	obj.SetManagedFields(out)
	return true
}

// children returns the first child of a node, which may be nil.
func (n *node) children() *node {
	if n == nil {
		return nil
	}
	return n.first
}

func (d *differ) encode(first *node) *metav1.FieldsV1 {
	d.scratch = appendFields(d.scratch[:0], first, false)
	out := &metav1.FieldsV1{}
	out.SetRawBytes(d.scratch)
	return out
}

func countUpdaters(entries []metav1.ManagedFieldsEntry) int {
	n := 0
	for i := range entries {
		if entries[i].Operation == metav1.ManagedFieldsOperationUpdate {
			n++
		}
	}
	return n
}

// compareEntries orders entries as Kubernetes stores them.
func compareEntries(a, b metav1.ManagedFieldsEntry) int {
	return cmp.Or(
		strings.Compare(string(a.Operation), string(b.Operation)),
		cmp.Compare(seconds(a.Time), seconds(b.Time)),
		strings.Compare(a.Manager, b.Manager),
		strings.Compare(a.APIVersion, b.APIVersion),
		strings.Compare(a.Subresource, b.Subresource),
	)
}

func seconds(t *metav1.Time) int64 {
	if t == nil {
		return 0
	}
	return t.Unix()
}
