package dedup

import "google.golang.org/protobuf/encoding/protowire"

// maxTemplateBytes limits the encoded size of the cached templates of one type. Replicas arrive together, both in a
// list and in a rollout, so a few hundred templates are enough.
const maxTemplateBytes = 256 << 10

// fieldSet is a set of protobuf field numbers below 64.
type fieldSet uint64

func (s fieldSet) has(number protowire.Number) bool { return s>>number&1 != 0 }

// message is a pointer to a Kubernetes protobuf message.
type message[T any] interface {
	*T
	Unmarshal([]byte) error
}

// templates caches the decoded fields that messages of one type have in common, by their encoding.
type templates[T any, P message[T]] struct {
	decoded     map[string]*T
	size        int    // of the keys, in bytes
	common, own []byte // reused buffers
}

// decode sets into to a shallow copy of the message's template, and then decodes the fields in own. The template has
// none of those fields, so decoding them modifies no shared memory. The fields in skip are left to the caller.
func (t *templates[T, P]) decode(into P, raw []byte, own, skip fieldSet) error {
	t.common, t.own = t.common[:0], t.own[:0]
	for len(raw) > 0 {
		number, _, n := protowire.ConsumeField(raw)
		switch {
		case n < 0:
			return protowire.ParseError(n)
		case own.has(number):
			t.own = append(t.own, raw[:n]...)
		case !skip.has(number):
			t.common = append(t.common, raw[:n]...)
		}
		raw = raw[n:]
	}
	template, ok := t.decoded[string(t.common)]
	if !ok {
		template = new(T)
		if err := P(template).Unmarshal(t.common); err != nil {
			return err
		}
		t.size += len(t.common)
		if t.decoded == nil || t.size > maxTemplateBytes {
			t.decoded, t.size = map[string]*T{}, len(t.common)
		}
		t.decoded[string(t.common)] = template
	}
	*into = *template
	return into.Unmarshal(t.own)
}

// decodeList decodes the elements of a repeated field of the parent message.
func (t *templates[T, P]) decodeList(into *[]T, parent []byte, number protowire.Number, own fieldSet) error {
	elements, err := appendValues(make([][]byte, 0, 8), parent, number)
	if err != nil || len(elements) == 0 {
		return err
	}
	*into = make([]T, len(elements))
	for i, raw := range elements {
		if err := t.decode(&(*into)[i], raw, own, 0); err != nil {
			return err
		}
	}
	return nil
}

// appendValues appends the contents of each occurrence of a length-delimited field.
func appendValues(to [][]byte, raw []byte, wanted protowire.Number) ([][]byte, error) {
	for len(raw) > 0 {
		number, kind, n := protowire.ConsumeField(raw)
		if n < 0 {
			return nil, protowire.ParseError(n)
		}
		if number == wanted && kind == protowire.BytesType {
			_, _, tag := protowire.ConsumeTag(raw)
			value, _ := protowire.ConsumeBytes(raw[tag:])
			to = append(to, value)
		}
		raw = raw[n:]
	}
	return to, nil
}
