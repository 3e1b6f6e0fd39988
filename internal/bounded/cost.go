package bounded

import (
	"errors"
	"math"
	"reflect"
)

// MaxNesting bounds the sum of each value's path length and its size times its depth. Errors copy the path, and merge
// patches and indentation process a value once per level.
const MaxNesting = 128 << 20

// maxDepth bounds the levels of lists and maps. The schemas of large CRDs have about 50.
const maxDepth = 256

// dimension is something that a limit on objects counts. A size limit alone does not bound the cost of an object: the
// three bytes "{}," decode to a container of 400 bytes with several validation errors.
type dimension int

const (
	// items counts the items of all lists that have a Go type, and untyped those of the other lists.
	items dimension = iota
	untyped
	// keys is the size of the largest map.
	keys
	// width sums the squared sizes of the maps and of the lists of objects. Field management inserts their keys into
	// sorted slices.
	width
	depth
	nesting
	// decoded estimates the bytes of the decoded structs, lists and maps. It omits text, which the size limit bounds.
	decoded
	dimensions
)

// cost is a number for each dimension.
type cost [dimensions]int

// maxKeys is the size of the largest map, and maxObjects that of the longest list of objects. The key of a list item
// costs objectWeight times as much as that of a map.
const (
	maxKeys, maxObjects = 50_000, 25_000
	objectWeight        = 5
)

// limitsOf returns the limits of an object of into's type.
func limitsOf(into any) cost {
	limits := cost{
		items: 50_000, untyped: 100_000, keys: maxKeys, width: objectWeight * maxObjects * maxObjects,
		depth: maxDepth, nesting: MaxNesting, decoded: 32 << 20,
	}
	if isDefinition(into) {
		limits[decoded] *= 2 // Each property of a schema takes 700 bytes, and etcd can hold a CRD with 80,000 of them.
	}
	return limits
}

// unlimited returns limits for measuring a whole object.
func unlimited() (limits cost) {
	for d := range limits {
		limits[d] = math.MaxInt / managedPercent
	}
	return limits
}

// scaled returns the limits with headroom.
func (c cost) scaled(percent int) cost {
	for d := range c {
		c[d] = c[d] * percent / 100
	}
	return c
}

// atLeast raises each limit to what an object already has.
func (c cost) atLeast(other cost) cost {
	for d := range c {
		c[d] = max(c[d], other[d])
	}
	return c
}

// exceeded returns the error for a dimension's limit.
func (d dimension) exceeded(limit int) error {
	const split = "split the object, or store the data as one string"
	switch d {
	case items, untyped:
		return Exceeded("the object has more than %d list items; %s", limit, split)
	case keys:
		return Exceeded("the object has a map with more than %d keys; %s", limit, split)
	case width:
		return Exceeded("the object's lists and maps are too long: the limit is %d list items that are objects, or %d keys, "+
			"and is lower if several lists or maps are large; %s", maxObjects, maxKeys, split)
	case depth:
		return Exceeded("the object is nested too deeply: it has more than %d levels; store the deep part as one string", limit)
	case nesting:
		return Exceeded("the object is nested too deeply for its size: the sizes of its values, times their depths, exceed %d MiB; %s", limit>>20, split)
	}
	return Exceeded("the object has too many fields and items: it would take more than %d MiB of memory; %s", limit>>20, split)
}

// The approximate bytes of a decoded struct that a field points to, of a map with its first eight slots, and of a key or an
// untyped item with its value.
const structBytes, mapBytes, slotBytes = 64, 336, 48

// meter measures one object, and stops at its limits.
type meter struct {
	used, limits cost
	// managed is the cost of the managed fields, which repeat the object's keys and list items as keys.
	managed cost
}

// managedPercent lets several managers own all fields of the largest object.
const managedPercent = 400

// add counts more of a dimension.
func (m *meter) add(d dimension, n int) error { return m.reach(d, m.used[d]+n) }

// reach records that a dimension is at least n.
func (m *meter) reach(d dimension, n int) error {
	m.used[d] = max(m.used[d], n)
	if n > m.limits[d] {
		return d.exceeded(m.limits[d])
	}
	return nil
}

// item counts the nth item of a list. t is the item's type, or nil.
func (m *meter) item(n int, t reflect.Type, isObject bool) error {
	if isObject {
		if err := m.add(width, objectWeight*(2*n-1)); err != nil {
			return err
		}
	}
	if t == nil {
		m.used[decoded] += slotBytes
		return m.add(untyped, 1)
	}
	if err := m.add(items, 1); err != nil {
		return err
	}
	return m.add(decoded, int(t.Size()))
}

// key counts the nth key of a map. t is the type of the key's value, or nil.
func (m *meter) key(n int, t reflect.Type) error {
	if err := m.reach(keys, n); err != nil {
		return err
	}
	if err := m.add(width, 2*n-1); err != nil {
		return err
	}
	size := slotBytes
	if t != nil {
		size += int(t.Size())
	}
	if n == 1 {
		size += mapBytes
	}
	return m.add(decoded, size)
}

// managedFields measures one entry of the managed fields with walk.
func (m *meter) managedFields(walk func() error) error {
	object := *m
	m.used, m.limits = object.managed, object.limits.scaled(managedPercent)
	m.limits[depth] = object.limits[depth] + 1 // A field is a map.
	err := walk()
	m.used, m.limits, m.managed = object.used, object.limits, m.used
	if limit, ok := errors.AsType[*LimitError](err); ok {
		return Exceeded("metadata.managedFields is too large: %s", limit.message)
	}
	return err
}
