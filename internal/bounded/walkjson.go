package bounded

import (
	"bytes"
	"encoding/json"
	"errors"
	"reflect"
)

// maxSyntaxDepth is the depth at which the JSON decoders report a syntax error.
const maxSyntaxDepth = 10_000

// errSyntax ends the walk of invalid JSON. The decoders check the syntax before they allocate anything.
var errSyntax = errors.New("invalid JSON")

// json measures a JSON value of type t, which is nil if unknown.
func (m *meter) json(data []byte, t reflect.Type) error {
	walk := jsonWalk{meter: m, data: data}
	err := walk.value(t, 0, 0)
	if errors.Is(err, errSyntax) {
		return nil
	}
	return err
}

// jsonWalk reads JSON without allocating. json.Decoder's tokens would cost more than decoding does.
type jsonWalk struct {
	*meter
	data []byte
	at   int
}

// value reads one value. level is the number of lists and maps around it, and path the length of its path.
func (w *jsonWalk) value(t reflect.Type, level, path int) error {
	if t == managedType {
		return w.managedFields(func() error { return w.value(nil, 0, 0) })
	}
	first := w.next()
	if first == '{' || first == '[' {
		return w.container(t, level+1, path)
	}
	text := w.scalar()
	if len(text) == 0 {
		return errSyntax
	}
	if t == quantityType {
		return checkQuantity(unquote(text))
	}
	return w.add(nesting, path+level*len(text))
}

// container reads a list or a map.
func (w *jsonWalk) container(t reflect.Type, level, path int) error {
	if level > maxSyntaxDepth {
		return errSyntax
	}
	if err := w.reach(depth, level); err != nil {
		return err
	}
	if err := w.add(nesting, path+level); err != nil {
		return err
	}
	isMap := w.data[w.at] == '{'
	w.at++
	for n := 1; w.next() != '}' && w.next() != ']'; n++ {
		var err error
		if isMap {
			err = w.member(t, n, level, path)
		} else {
			err = w.element(t, n, level, path)
		}
		if err != nil {
			return err
		}
	}
	w.at++
	return w.add(decoded, structBytes)
}

// element reads the nth item of a list of type t.
func (w *jsonWalk) element(t reflect.Type, n, level, path int) error {
	t = child(t, nil)
	if err := w.item(n, t, w.next() == '{'); err != nil {
		return err
	}
	return w.value(t, level, path+1)
}

// member reads the nth key of a map or struct of type t, and its value.
func (w *jsonWalk) member(t reflect.Type, n, level, path int) error {
	name := w.scalar()
	if len(name) < 2 {
		return errSyntax
	}
	of := child(t, keyOf(name))
	var err error
	if of != nil && t.Kind() == reflect.Struct {
		err = w.reach(keys, n) // The struct's size is already counted.
	} else {
		err = w.key(n, of)
	}
	if err != nil {
		return err
	}
	if err := w.value(of, level, path+len(name)-1); err != nil {
		return within(keyOf(name), err)
	}
	return nil
}

// next skips white space and separators, and returns the next byte, or 0 at the end.
func (w *jsonWalk) next() byte {
	for ; w.at < len(w.data); w.at++ {
		switch c := w.data[w.at]; c {
		case ' ', '\t', '\r', '\n', ',', ':':
		default:
			return c
		}
	}
	return 0
}

// scalar reads a string with its quotes, or a literal. It returns nothing if there is neither.
func (w *jsonWalk) scalar() []byte {
	rest := w.data[w.at:]
	length := bytes.IndexAny(rest, " \t\r\n,:{}[]\"")
	switch {
	case length < 0:
		length = len(rest)
	case rest[0] == '"':
		length = stringLength(rest)
	}
	w.at += length
	return rest[:length]
}

// stringLength returns the length of the quoted string at the start of data, or 0 if the string does not end.
func stringLength(data []byte) int {
	for end := 1; ; {
		quote := bytes.IndexByte(data[end:], '"')
		if quote < 0 {
			return 0
		}
		text := data[end : end+quote]
		backslashes := len(text) - len(bytes.TrimRight(text, `\`))
		end += quote + 1
		if backslashes%2 == 0 {
			return end
		}
	}
}

// keyOf returns the text of a quoted key.
func keyOf(quoted []byte) []byte {
	if bytes.IndexByte(quoted, '\\') >= 0 {
		return []byte(unquote(quoted))
	}
	return quoted[1 : len(quoted)-1]
}

// unquote returns the text of a string or a literal.
func unquote(scalar []byte) string {
	var text string
	if json.Unmarshal(scalar, &text) != nil {
		return string(scalar)
	}
	return text
}
