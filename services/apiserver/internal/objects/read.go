package objects

import (
	"context"
	"fmt"
	"iter"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/services/apiserver/internal/registry"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// Get returns one object, or a subresource derived from it. A resourceVersion of "" reads linearizably, and
// "0" reads the local state.
func (s *Service) Get(ctx context.Context, t Target, resourceVersion string) (Stored, error) {
	if err := s.authorize(ctx, "get", t, nil); err != nil {
		return Stored{}, err
	}
	if t.Kind.ResourceMetrics {
		return s.measurers.getMeasured(ctx, t)
	}
	view, err := s.views.viewNotOlder(ctx, resourceVersion)
	if err != nil {
		return Stored{}, err
	}
	o, err := s.get(ctx, view, t)
	o.Value = o.value()
	return o, err
}

// get returns an object whose value is still packed, as in a list.
func (s *Service) get(ctx context.Context, view state.View, t Target) (Stored, error) {
	if t.Kind.Computed != nil {
		return s.getComputed(view, t)
	}
	e, ok := view.Get(t.key())
	if !ok {
		return Stored{}, notFound(t)
	}
	stored := listedEntry(t.Kind, e)
	if err := s.authorizeRead(ctx, t, stored); err != nil {
		return Stored{}, err
	}
	if converts(ctx, t.Kind) || t.hasOwnObject() {
		var err error
		if stored, err = convertOne(ctx, stored); err != nil {
			return Stored{}, err
		}
	}
	if !t.hasOwnObject() {
		return stored, nil
	}
	return subresourceOf(t, stored)
}

// authorizeRead makes the checks that need the object: a node may read only pods that are bound to it.
func (s *Service) authorizeRead(ctx context.Context, t Target, o Stored) error {
	if !restricted(ctx) {
		return nil
	}
	obj, err := o.Decode()
	if err != nil {
		return err
	}
	return s.authorizeChange(ctx, "get", t, obj, nil)
}

func subresourceOf(t Target, stored Stored) (Stored, error) {
	sub, ok := t.Kind.Subresource(t.Subresource)
	if !ok || sub.Get == nil {
		return Stored{}, apierrors.NewMethodNotSupported(t.Kind.GroupResource(), "get")
	}
	obj, err := stored.Decode()
	if err != nil {
		return Stored{}, err
	}
	if sub.Missing != nil {
		if err := sub.Missing(obj); err != nil {
			return Stored{}, err
		}
	}
	out, err := sub.Get(obj)
	if err != nil {
		return Stored{}, fmt.Errorf("read %s of %s %q: %w", t.Subresource, t.Kind.Resource, t.Name, err)
	}
	return encodeSubresource(sub, out, stored.Revision)
}

func encodeSubresource(sub *registry.Subresource, obj registry.Object, revision uint64) (Stored, error) {
	obj.SetResourceVersion("")
	value, err := obj.Marshal()
	if err != nil {
		return Stored{}, fmt.Errorf("encode %s: %w", sub.GVK.Kind, err)
	}
	return Stored{GVK: sub.GVK, Type: typeName(obj), Value: value, Revision: revision, newObject: sub.NewObject}, nil
}

// ListOptions are the parameters of a list.
type ListOptions struct {
	LabelSelector, FieldSelector string
	// Limit is the maximum number of objects to return; 0 means all.
	Limit int64
	// Continue is the token from the previous page.
	Continue string
	// ResourceVersion is "" for a linearizable read, and "0" for the local state.
	ResourceVersion      string
	ResourceVersionMatch metav1.ResourceVersionMatch
	// SendInitialEvents is rejected, because it applies only to watches.
	SendInitialEvents *bool
	// Weight returns an object's size in a response; nil disables the size limits.
	Weight func(Stored) int
	// MaxPageBytes limits a page if Limit is set; one object always fits. MaxListBytes limits an unpaginated
	// list, which is rejected if it is larger.
	MaxPageBytes, MaxListBytes int
}

// bounds are the limits of a page.
type bounds struct {
	limit    int64
	weight   func(Stored) int
	maxBytes int
}

func (o ListOptions) bounds() bounds {
	b := bounds{limit: o.Limit, weight: o.Weight, maxBytes: o.MaxListBytes}
	if o.Limit > 0 {
		b.maxBytes = o.MaxPageBytes
	}
	return b
}

// Page is a list at one revision.
type Page struct {
	Items     []Stored
	Revision  uint64
	Continue  string
	Remaining *int64
}

// List returns objects ordered by namespace and name.
func (s *Service) List(ctx context.Context, t Target, o ListOptions) (Page, error) {
	sel, err := s.selector(ctx, t.Kind, o.LabelSelector, o.FieldSelector)
	if err != nil {
		return Page{}, err
	}
	if err := s.authorizeSelected(ctx, "list", t, sel); err != nil {
		return Page{}, err
	}
	return s.list(ctx, t, sel, o)
}

func (s *Service) list(ctx context.Context, t Target, sel *selector, o ListOptions) (Page, error) {
	if err := o.validate(); err != nil {
		return Page{}, err
	}
	if t.Kind.ResourceMetrics {
		return s.measurers.listMeasured(ctx, t, o)
	}
	if converts(ctx, t.Kind) || (t.Kind.Conversion != nil && sel.specific) {
		return s.listConverted(ctx, t, sel, o)
	}
	l, err := s.views.listView(ctx, t, o)
	if err != nil {
		return Page{}, err
	}
	if t.Kind.Computed != nil {
		return s.listComputed(l.view, t, sel)
	}
	if o.Continue == "" {
		l.entries = s.candidates(l.view, t, sel)
	}
	return l.collect(t, sel, o.bounds())
}

// candidates yields, in order, a superset of the entries that a selector matches.
func (s *Service) candidates(view state.View, t Target, sel *selector) iter.Seq[*state.Entry] {
	t.Name = sel.name()
	switch {
	case t.Name != "" && (t.Namespace != "" || !t.Kind.Namespaced):
		return func(yield func(*state.Entry) bool) {
			if e, ok := view.Get(t.key()); ok {
				yield(e)
			}
		}
	case sel.indexed != "" && t.Namespace == "":
		return s.replica.Store().Indexed(view, t.Kind.StoreResource(), sel.index())
	}
	return view.List(t.Kind.StoreResource(), t.Namespace)
}

func (s *Service) authorizeSelected(ctx context.Context, verb string, t Target, sel *selector) error {
	t.Name = sel.name()
	return s.authorize(ctx, verb, t, sel.fields)
}

// Count returns the approximate number of objects that a list of t scans, without reading them.
func (s *Service) Count(t Target) int {
	return s.replica.Store().View().Count(t.Kind.StoreResource(), t.Namespace)
}
