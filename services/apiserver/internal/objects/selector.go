package objects

import (
	"context"
	"fmt"
	"maps"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/selection"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/musterhq/muster/internal/bounded"
	"github.com/musterhq/muster/internal/process/account"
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
	// set and found are reused for each object. found has the labels in labelKeys.
	set       fields.Set
	found     labels.Set
	labelKeys sets.Set[string]
	// indexed is the selected field that has an index, and value is its value; "" means none.
	indexed, value string

	// The user of request pays for large objects, unless accounts is nil.
	accounts *account.Accounts
	request  context.Context
}

// selector parses the selectors of a request.
func (s *Service) selector(ctx context.Context, k *registry.Kind, labelText, fieldText string) (*selector, error) {
	sel, err := parseSelector(k, labelText, fieldText)
	if err != nil {
		return nil, err
	}
	sel.accounts, sel.request = s.accounts, ctx
	return sel, nil
}

func parseSelector(k *registry.Kind, labelText, fieldText string) (*selector, error) {
	l, err := bounded.LabelSelector(labelText)
	if err != nil {
		return nil, apierrors.NewBadRequest(err.Error())
	}
	f, err := bounded.FieldSelector(fieldText)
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
	if !s.specific && len(s.plain) == 0 {
		if !s.fields.Matches(s.keyAndIndex(e)) {
			return false, nil
		}
		if s.labels.Empty() {
			return true, nil
		}
	}
	charge, err := s.charge(e)
	if err != nil {
		return false, err
	}
	defer charge.Release()
	ok, err := s.matchesValue(e)
	if err != nil {
		return false, fmt.Errorf("select %s %q: %w", e.Key.Resource, e.Key.Name, err)
	}
	return ok, nil
}

// unpackingPerByte is the Work of reading fields from an encoded object.
const unpackingPerByte = 8

// charge pays for matching a large object. Watches hold no seats, and thousands may match one object at the same time.
func (s *selector) charge(e *state.Entry) (account.Charge, error) {
	work := e.Size() * unpackingPerByte
	if s.accounts == nil || !account.Counts(account.Work, work) {
		return account.Charge{}, nil
	}
	if s.specific {
		work = e.Size() * account.WorkPerByte
	}
	return s.accounts.Take(s.request, account.Work, work)
}

// keyAndIndex returns the fields that are known without the entry's value.
func (s *selector) keyAndIndex(e *state.Entry) fields.Set {
	if s.set == nil {
		s.set = fields.Set{}
	}
	s.set["metadata.name"], s.set["metadata.namespace"] = e.Key.Name, e.Key.Namespace
	if s.indexed != "" {
		s.set[s.indexed] = s.value
	}
	return s.set
}

// matchesValue matches the labels and the fields that are in the entry's value.
func (s *selector) matchesValue(e *state.Entry) (bool, error) {
	buffer := unpacked.Get().(*[]byte)
	defer unpacked.Put(buffer)
	*buffer = e.AppendValue((*buffer)[:0])
	if ok, err := s.matchesLabels(*buffer); !ok {
		return false, err
	}
	if s.specific {
		obj, err := storedValue(s.kind, *buffer, e.ModRevision).Decode()
		if err != nil {
			return false, err
		}
		set := keyFields(e.Key.Plain())
		maps.Copy(set, s.kind.Fields(obj))
		return s.fields.Matches(set), nil
	}
	set := s.keyAndIndex(e)
	for _, f := range s.plain {
		text, err := wire.Field(*buffer, f.path...)
		if err != nil {
			return false, err
		}
		set[f.name] = string(text)
	}
	return s.fields.Matches(set), nil
}

// matchesLabels reads only the labels that the selector names.
func (s *selector) matchesLabels(value []byte) (bool, error) {
	if s.labels.Empty() {
		return true, nil
	}
	if s.labelKeys == nil {
		s.labelKeys, s.found = sets.New[string](), labels.Set{}
		requirements, _ := s.labels.Requirements()
		for _, r := range requirements {
			s.labelKeys.Insert(r.Key())
		}
	}
	clear(s.found)
	err := wire.EachLabel(value, func(key, value []byte) {
		if _, ok := s.labelKeys[string(key)]; ok {
			s.found[string(key)] = string(value)
		}
	})
	return err == nil && s.labels.Matches(s.found), err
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
