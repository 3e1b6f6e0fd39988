package objects

import (
	"context"

	"github.com/musterhq/muster/services/apiserver/internal/admission"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// Conversion webhooks convert custom resources between versions. Reads convert afterwards, without holding a
// view of the state. A plan that needs another version returns an admission.ExternalCall and is replanned with
// the result. Metadata-only reads skip conversion, so the garbage collector does not depend on webhooks.

// Limits of one conversion call.
const (
	conversionObjects = 500
	conversionBytes   = 2 << 20
	// maxConvertedBytes limits a converted list, which unlike other lists is held in memory in full.
	maxConvertedBytes = 256 << 20
)

type metadataKey struct{}

// ForMetadata returns a context for reads that need only the metadata.
func ForMetadata(ctx context.Context) context.Context {
	return context.WithValue(ctx, metadataKey{}, true)
}

// converts reports whether objects of the kind must be converted when read.
func converts(ctx context.Context, k *registry.Kind) bool {
	return k.Conversion != nil && ctx.Value(metadataKey{}) == nil
}

// convert converts the items that are not in the requested version. All are of one kind.
func convert(ctx context.Context, items []Stored) error {
	for len(items) > 0 {
		var open []int
		var batch []registry.Object
		n, size := 0, 0
		for ; n < len(items) && len(open) < conversionObjects && size < conversionBytes; n++ {
			if items[n].wanted == nil {
				continue
			}
			obj, err := items[n].Decode()
			if err != nil {
				return err
			}
			open, batch, size = append(open, n), append(batch, obj), size+items[n].protobufSize()
		}
		if len(open) > 0 {
			done, err := admission.ConvertAll(ctx, items[open[0]].wanted, batch)
			if err != nil {
				return err
			}
			for i, at := range open {
				if items[at], err = items[at].convertedTo(done[i]); err != nil {
					return err
				}
			}
		}
		items = items[n:]
	}
	return nil
}

func convertOne(ctx context.Context, o Stored) (Stored, error) {
	if o.wanted == nil {
		return o, nil
	}
	one := []Stored{o}
	err := convert(ctx, one)
	return one[0], err
}

// convertedTo returns the Stored for obj, which is in the requested version.
func (s Stored) convertedTo(obj registry.Object) (Stored, error) {
	value, err := encode(s.wanted, obj)
	out := storedValue(s.wanted, value, s.Revision)
	out.entry = s.entry
	return out, err
}

// planned converts the object for a plan, without blocking.
func (s Stored) planned(ctx context.Context) (Stored, error) {
	if s.wanted == nil {
		return s, nil
	}
	obj, err := s.Decode()
	if err != nil {
		return s, err
	}
	if obj, err = memoryOf(ctx).Convert(s.wanted, obj); err != nil {
		return s, err
	}
	return s.convertedTo(obj)
}

// metadataFallback returns an unconverted object as one of the requested version that has only metadata.
func (s Stored) metadataFallback() Stored {
	if s.wanted == nil {
		return s
	}
	return valueOf(s.wanted, metadataPrefix(s.value()), s.Revision)
}

// inStoredVersion returns the target in the version in which its object is stored, so that a deletion does
// not depend on a conversion webhook.
func (t Target) inStoredVersion(p *plan) Target {
	if c := t.Kind.Conversion; c != nil {
		if e, ok := p.Get(t.key()); ok {
			t.seen, t.Kind, t.keepVersion = t.Kind, c.Of(e.Value()), true
		}
	}
	return t
}

// current reports whether an object is in the current storage version.
func (t Target) current(e *state.Entry) bool {
	c := t.Kind.Conversion
	return c == nil || t.keepVersion || c.Of(e.Value()) == c.Stored
}

// storageForm returns the encoding to store, and that encoding converted back to the client's version, which
// may differ from what the client sent. value is obj encoded.
func (t Target) storageForm(ctx context.Context, obj registry.Object, value []byte) (stored, seen []byte, err error) {
	c := t.Kind.Conversion
	if c == nil || t.keepVersion || c.Stored == t.Kind {
		return value, value, nil
	}
	memory := memoryOf(ctx)
	as, err := memory.Convert(c.Stored, obj)
	if err != nil {
		return nil, nil, err
	}
	if stored, err = encode(c.Stored, as); err != nil {
		return nil, nil, err
	}
	if obj, err = memory.Convert(t.Kind, as); err != nil {
		return nil, nil, err
	}
	seen, err = encode(t.Kind, obj)
	return stored, seen, err
}

// listConverted is list for objects that must be converted before selectors apply. It reads, converts and
// filters a page in chunks.
func (s *Service) listConverted(ctx context.Context, t Target, sel *selector, o ListOptions) (Page, error) {
	var out Page
	within, weight := o.bounds(), 0
	if within.weight == nil {
		within.weight, within.maxBytes = Stored.protobufSize, maxConvertedBytes
	}
	for {
		next := o
		next.Limit = conversionObjects
		if o.Limit > 0 {
			next.Limit = min(next.Limit, o.Limit-int64(len(out.Items)))
		}
		l, err := s.views.listView(ctx, t, next)
		if err != nil {
			return Page{}, err
		}
		part, err := l.collect(t, sel.byKey(), bounds{limit: next.Limit, weight: Stored.protobufSize, maxBytes: conversionBytes})
		if err != nil {
			return Page{}, err
		}
		l = listed{} // Do not hold the view during conversion.
		if err := convert(ctx, part.Items); err != nil {
			return Page{}, err
		}
		if part.Items, err = sel.choose(part.Items); err != nil {
			return Page{}, err
		}
		for _, item := range part.Items {
			weight += within.weight(item)
		}
		out.Items = append(out.Items, part.Items...)
		out.Revision, out.Continue = part.Revision, part.Continue
		if sel.everything() {
			out.Remaining = part.Remaining
		}
		full := weight > within.maxBytes
		switch {
		case full && o.Limit == 0:
			return Page{}, listTooLarge(t, within.maxBytes)
		case part.Continue == "", o.Limit > 0 && (full || int64(len(out.Items)) >= o.Limit):
			return out, nil
		}
		o.Continue, o.ResourceVersion, o.ResourceVersionMatch = part.Continue, "", ""
	}
}

// choose returns the items that match the selector.
func (s *selector) choose(items []Stored) ([]Stored, error) {
	if s.everything() {
		return items, nil
	}
	out := items[:0]
	for _, item := range items {
		ok, err := s.selects(item)
		if err != nil {
			return nil, err
		}
		if ok {
			out = append(out, item)
		}
	}
	return out, nil
}
