package objects

import (
	"fmt"
	"maps"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/selection"

	"github.com/musterhq/muster/services/apiserver/internal/registry"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
	"github.com/musterhq/muster/services/apiserver/internal/wire"
)

// selector filters the objects of a list or watch. It is not safe for concurrent use.
type selector struct {
	kind   *registry.Kind
	labels labels.Selector
	fields fields.Selector
	// specific is set if a selected field is not in the key, the index or the plain fields, so that the whole
	// object must be decoded.
	specific bool
	plain    []plainField
	set      fields.Set // reused by matchesCheaply
	buffer   []byte     // for the object that plain fields are read from
	// indexed is the selected field that has an index, and value is its value; "" means none.
	indexed, value string
}

func parseSelector(k *registry.Kind, labelText, fieldText string) (*selector, error) {
	l, err := labels.Parse(labelText)
	if err != nil {
		return nil, apierrors.NewBadRequest(err.Error())
	}
	f, err := fields.ParseSelector(fieldText)
	if err != nil {
		return nil, apierrors.NewBadRequest(err.Error())
	}
	s := &selector{kind: k, labels: l, fields: f}
	known := map[string]bool{"metadata.name": true, "metadata.namespace": k.Namespaced}
	if k.Fields != nil {
		for _, name := range slices.Collect(maps.Keys(k.Fields(k.New()))) {
			known[name] = true
		}
	}
	s.useIndex()
	for _, r := range f.Requirements() {
		if !known[r.Field] {
			return nil, unknownField(k, r.Field)
		}
		if r.Field == "metadata.name" || r.Field == "metadata.namespace" || r.Field == s.indexed {
			continue
		}
		if at, ok := plainOf(k, r.Field); ok {
			s.plain = append(s.plain, at)
		} else {
			s.specific = true
		}
	}
	return s, nil
}

// unknownField returns Kubernetes' error, which depends on whether the kind has its own selectable fields.
func unknownField(k *registry.Kind, name string) error {
	if k.Fields == nil {
		return apierrors.NewBadRequest(fmt.Sprintf(`%q is not a known field selector: only "metadata.name", "metadata.namespace"`, name))
	}
	return apierrors.NewBadRequest("field label not supported: " + name)
}

// useIndex finds an indexed field that the selector requires to have one value.
func (s *selector) useIndex() {
	for _, name := range s.kind.Indexed {
		if value, ok := s.fields.RequiresExactMatch(name); ok {
			s.indexed, s.value = name, value
			return
		}
	}
}

func (s *selector) everything() bool { return s.labels.Empty() && s.fields.Empty() }

// matches reports whether the entry is selected. It decodes as little as possible.
func (s *selector) matches(e *state.Entry) (bool, error) {
	if s.everything() {
		return true, nil
	}
	if s.indexed != "" && !slices.Contains(e.Index(), indexValue(s.indexed, s.value)) {
		return false, nil
	}
	if !s.specific {
		if ok, err := s.matchesCheaply(e); !ok {
			return false, err
		}
	}
	if !s.labels.Empty() {
		meta, err := decodeMeta(e.Value())
		if err != nil {
			return false, fmt.Errorf("decode metadata of %s %q: %w", e.Key.Resource, e.Key.Name, err)
		}
		if !s.labels.Matches(labels.Set(meta.Labels)) {
			return false, nil
		}
	}
	if !s.specific {
		return true, nil
	}
	obj, err := storedEntry(s.kind, e).Decode()
	if err != nil {
		return false, err
	}
	set := keyFields(e.Key.Plain())
	maps.Copy(set, s.kind.Fields(obj))
	return s.fields.Matches(set), nil
}

// matchesCheaply matches the field selector without decoding the object.
func (s *selector) matchesCheaply(e *state.Entry) (bool, error) {
	if s.set == nil {
		s.set = fields.Set{}
	}
	set := s.set
	set["metadata.name"], set["metadata.namespace"] = e.Key.Name, e.Key.Namespace
	if s.indexed != "" {
		set[s.indexed] = s.value
	}
	if len(s.plain) > 0 {
		s.buffer = e.AppendValue(s.buffer[:0])
		for _, f := range s.plain {
			text, err := wire.Field(s.buffer, f.path...)
			if err != nil {
				return false, fmt.Errorf("read %s of %s %q: %w", f.name, e.Key.Resource, e.Key.Name, err)
			}
			set[f.name] = string(text)
		}
	}
	return s.fields.Matches(set), nil
}

// selects is matches for an object that differs from its stored form.
func (s *selector) selects(o Stored) (bool, error) {
	obj, err := o.Decode()
	if err != nil || !s.labels.Matches(labels.Set(obj.GetLabels())) {
		return false, err
	}
	set := keyFields(state.Key{Namespace: obj.GetNamespace(), Name: obj.GetName()})
	if s.kind.Fields != nil {
		maps.Copy(set, s.kind.Fields(obj))
	}
	return s.fields.Matches(set), nil
}

// byKey returns the part of the selector that concerns the name and namespace.
func (s *selector) byKey() *selector {
	terms := []fields.Selector{}
	for _, r := range s.fields.Requirements() {
		switch {
		case r.Field != "metadata.name" && r.Field != "metadata.namespace":
		case r.Operator == selection.NotEquals:
			terms = append(terms, fields.OneTermNotEqualSelector(r.Field, r.Value))
		default:
			terms = append(terms, fields.OneTermEqualSelector(r.Field, r.Value))
		}
	}
	return &selector{kind: s.kind, labels: labels.Everything(), fields: fields.AndSelectors(terms...)}
}

func keyFields(k state.Key) fields.Set {
	return fields.Set{"metadata.name": k.Name, "metadata.namespace": k.Namespace}
}

// index returns an index value that selects a superset of the selector's objects, or "".
func (s *selector) index() string {
	if s.indexed != "" {
		return indexValue(s.indexed, s.value)
	}
	for _, key := range s.kind.IndexedLabels {
		if value, ok := s.labels.RequiresExactMatch(key); ok {
			return labelIndex(key, value)
		}
	}
	return ""
}

func indexValue(field, value string) string { return field + "=" + value }

// labelIndex returns the index value of a label, which cannot collide with that of a field.
func labelIndex(key, value string) string { return "metadata.labels/" + key + "=" + value }

// indexOf returns the index values of obj.
func indexOf(k *registry.Kind, obj registry.Object) []string {
	var out []string
	if len(k.Indexed) > 0 {
		set := k.Fields(obj)
		for _, name := range k.Indexed {
			out = append(out, indexValue(name, set[name]))
		}
	}
	have := obj.GetLabels()
	for _, key := range k.IndexedLabels {
		if value, ok := have[key]; ok {
			out = append(out, labelIndex(key, value))
		}
	}
	return out
}

// name returns the one name that is selected, or "".
func (s *selector) name() string {
	name, _ := s.fields.RequiresExactMatch("metadata.name")
	return name
}
