package bounded

import (
	"bytes"
)

// cheapSize is the size up to which only an exponent or nesting can make an object expensive.
const cheapSize = 16 << 10 // bytes

// headroomPercent leaves space in the largest object for its status, and for what the server adds.
const headroomPercent = 125

// Custom is a custom resource: it has no Go type but for its metadata, and decodes itself.
type Custom interface {
	ReadJSON(data []byte, strict bool) ([]error, error)
}

// CheckJSON returns a LimitError if data, an object of into's type or a patch for one, is too expensive to
// decode and validate. It leaves syntax errors to the decoder.
func CheckJSON(data []byte, into any) error {
	if Cheap(data) {
		return nil
	}
	m := meter{limits: limitsOf(into)}
	return m.json(data, typeOf(into))
}

// CheckJSONChange is CheckJSON for a changed object. It accepts what the object already had.
func CheckJSONChange(before, after []byte, into any) error {
	if Cheap(after) {
		return nil
	}
	return ratchet(limitsOf(into), before, after, func(m *meter, data []byte) error {
		return m.json(data, typeOf(into))
	})
}

// CheckProtobuf is CheckJSON for the protobuf encoding.
func CheckProtobuf(data []byte, into any) error {
	return Encoded{Object: into, Value: data}.CheckRequest()
}

// CountItems returns the number of an encoded object's list items, up to their limit, for a caller that decodes many objects at once.
func CountItems(data []byte, into any) (int, error) {
	m := meter{limits: limitsOf(into)}
	m.limits[width] = unlimited()[width]
	err := m.protobuf(data, into)
	return m.used[items] + m.used[untyped], err
}

// Encoded is an object in the protobuf encoding.
type Encoded struct {
	// Object has the type of Value.
	Object any
	Value  []byte
	// Headroom raises the limits, so that the largest object can still get its status.
	Headroom bool
}

// CheckRequest returns a LimitError if the object is too expensive to decode and validate.
func (e Encoded) CheckRequest() error {
	if Cheap(e.Value) && !isDefinition(e.Object) {
		return nil
	}
	return e.walk(&meter{limits: e.limits()}, e.Value)
}

// CheckStored returns a LimitError if the object exceeds a limit by more than its previous value did, which is nil for
// a new object. Defaults, admission and small patches can each grow an object past the limits of a request.
func (e Encoded) CheckStored(previous []byte) error {
	if len(e.Value) <= cheapSize && shallow(e.Value) && !isDefinition(e.Object) {
		return nil
	}
	return ratchet(e.limits(), previous, e.Value, e.walk)
}

// Memory estimates the bytes that the object takes when it is decoded.
func (e Encoded) Memory() int {
	m := meter{limits: unlimited()}
	_ = e.walk(&m, e.Value) // The decoder also stops at malformed input.
	return m.used[decoded] + len(e.Value)
}

func (e Encoded) walk(m *meter, data []byte) error { return m.protobuf(data, e.Object) }

func (e Encoded) limits() cost {
	if e.Headroom {
		return limitsOf(e.Object).scaled(headroomPercent)
	}
	return limitsOf(e.Object)
}

// ratchet measures an object with walk. An object that an earlier release stored may exceed the limits, but must not grow.
func ratchet(limits cost, before, after []byte, walk func(*meter, []byte) error) error {
	err := walk(&meter{limits: limits}, after)
	if err == nil || before == nil {
		return err
	}
	old := meter{limits: unlimited()}
	if walk(&old, before) != nil {
		return err
	}
	had := old.used.atLeast(old.managed.scaled(100 * 100 / managedPercent))
	had[depth] = max(had[depth], old.managed[depth])
	if walk(&meter{limits: limits.atLeast(had)}, after) != nil {
		return err
	}
	return nil
}

// Cheap reports whether data is small and shallow, and has nothing that could be an exponent of four digits.
func Cheap(data []byte) bool {
	if len(data) > cheapSize || bytes.Contains(data, []byte(`\u`)) || !shallow(data) {
		return false
	}
	for i, b := range data {
		if b != 'e' && b != 'E' {
			continue
		}
		rest := data[i+1:]
		if len(rest) > 0 && (rest[0] == '+' || rest[0] == '-') {
			rest = rest[1:]
		}
		if len(rest) >= 4 && !bytes.ContainsFunc(rest[:4], func(r rune) bool { return r < '0' || r > '9' }) {
			return false
		}
	}
	return true
}

// shallow reports whether data has too few brackets for any JSON in it to be nested too deeply. Most brackets of managed
// fields are empty maps, of which only one can be on the deepest path.
func shallow(data []byte) bool {
	opened := bytes.Count(data, []byte("{")) + bytes.Count(data, []byte("["))
	return opened < maxDepth || opened-bytes.Count(data, []byte("{}")) < maxDepth
}
