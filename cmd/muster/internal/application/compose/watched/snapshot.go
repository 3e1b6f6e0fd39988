// Package watched keeps an up-to-date copy of the objects in a namespace, and waits for conditions on them.
package watched

import (
	"reflect"
	"slices"
	"strings"

	"github.com/musterhq/muster/sdk"
)

// Key identifies an object in the project's namespace.
type Key struct{ Kind, Name string }

// KeyOf returns the key of a typed object.
func KeyOf(o sdk.Object) Key { return Key{Kind: reflect.TypeOf(o).Elem().Name(), Name: o.GetName()} }

func (k Key) String() string { return strings.ToLower(k.Kind) + "/" + k.Name }

// Snapshot has the objects of the namespace, also those of others. It must not be modified.
type Snapshot map[Key]sdk.Object

// All returns the objects of a type, sorted by name.
func All[T sdk.Object](s Snapshot) (objects []T) {
	for _, o := range s {
		if typed, ok := o.(T); ok {
			objects = append(objects, typed)
		}
	}
	sortKey := func(o T) string { return o.GetName() + " " + KeyOf(o).Kind }
	slices.SortFunc(objects, func(a, b T) int { return strings.Compare(sortKey(a), sortKey(b)) })
	return objects
}
