package settings

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"maps"
	"reflect"
)

// Source says where the value that applies on a server comes from.
type Source int

// The sources, in the order of their precedence.
const (
	// Administrator is a value from `muster settings`.
	Administrator Source = iota
	// Flag is the server's own flag or configuration file.
	Flag
	// Copy is a value that was copied from the servers' flags.
	Copy
	// Default is the default of the flag.
	Default
)

// unit returns the key that decides the source of a key.
func (k Key) unit() string { return cmp.Or(k.With, k.Name) }

// Has reports whether a key is set.
func (v Values) Has(name string) bool {
	_, ok := v[name]
	return ok
}

// Source returns where a key's value comes from, on a server with the given flags.
func (s Stored) Source(key Key, flags Values) Source {
	switch unit := key.unit(); {
	case s.Set.Has(unit):
		return Administrator
	case flags.Has(unit):
		return Flag
	case s.Copied.Has(unit):
		return Copy
	}
	return Default
}

// Overrides returns the values that replace the given flags of a process. It skips an invalid value, which admission has
// not seen, and returns the cause by key.
func (s Stored) Overrides(flags Values) (o Overrides, invalid map[string]error) {
	invalid = map[string]error{}
	for _, key := range Keys() {
		var from Values
		switch s.Source(key, flags) {
		case Administrator:
			from = s.Set
		case Copy:
			from = s.Copied
		case Flag, Default:
		}
		if !from.Has(key.Name) {
			continue
		}
		if err := key.parse(&o, from[key.Name]); err != nil {
			invalid[key.Name] = err
		}
	}
	return o, invalid
}

// Digested returns the values with a digest in place of each file's content.
func (v Values) Digested() Values {
	digested := maps.Clone(v)
	for _, key := range Keys() {
		if key.File && v.Has(key.Name) {
			sum := sha256.Sum256([]byte(v[key.Name]))
			digested[key.Name] = "sha256:" + hex.EncodeToString(sum[:8])
		}
	}
	return digested
}

// equal reports whether two sets of digested values mean the same for a key and the keys that go with it.
func equal(unit string, a, b Values) bool {
	var first, second Overrides
	for _, key := range Keys() {
		if key.unit() != unit {
			continue
		}
		if !key.parseIfSet(&first, a) || !key.parseIfSet(&second, b) {
			return false
		}
	}
	return reflect.DeepEqual(first, second)
}

// parseIfSet reports false for an invalid value.
func (k Key) parseIfSet(o *Overrides, values Values) bool {
	return !values.Has(k.Name) || k.parse(o, values[k.Name]) == nil
}

// replace gives a key, and the keys that go with it, the values of from.
func (v Values) replace(unit string, from Values) {
	for _, key := range Keys() {
		if key.unit() != unit {
			continue
		}
		delete(v, key.Name)
		if from.Has(key.Name) {
			v[key.Name] = from[key.Name]
		}
	}
}

// changed returns the values that differ from an earlier set, with the keys that go with them.
func (v Values) changed(before Values) Values {
	changed := Values{}
	for _, key := range Keys() {
		if v.Has(key.Name) != before.Has(key.Name) || v[key.Name] != before[key.Name] {
			changed.replace(key.unit(), v)
		}
	}
	return changed
}

// change returns the values after an administrator's change. A key that is set or unset takes the keys that go with it
// along, so that a new destination never gets the credentials of the previous one.
func (v Values) change(set Values, unset []string) Values {
	changed := Values{}
	maps.Copy(changed, v)
	for _, name := range unset {
		changed.replace(name, nil)
		delete(changed, name)
	}
	for name := range set {
		changed.replace(name, nil)
	}
	maps.Copy(changed, set)
	return changed
}
