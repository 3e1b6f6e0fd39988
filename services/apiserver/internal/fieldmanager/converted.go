package fieldmanager

import (
	"fmt"

	"github.com/musterhq/muster/services/apiserver/internal/registry"
)

// Convert returns an object in another version of its kind. An error means that this is not possible, or not
// yet.
type Convert func(to *registry.Kind, obj registry.Object) (registry.Object, error)

// failure keeps the first conversion error, because the library keeps only an error's text.
type failure struct{ err error }

func (f *failure) note(convert Convert) Convert {
	return func(to *registry.Kind, obj registry.Object) (registry.Object, error) {
		out, err := convert(to, obj)
		if err != nil && f.err == nil {
			f.err = err
		}
		return out, err
	}
}

// lossless adapts a conversion to an apply. The library passes the merged object through the version of each manager and
// stores what comes back, so a field that a conversion prunes would be lost.
func lossless(convert Convert) Convert {
	return func(to *registry.Kind, obj registry.Object) (registry.Object, error) {
		if to.Conversion.Local { // Without a webhook, a field has the same path in all versions.
			return obj, nil
		}
		out, err := convert(to, obj)
		if result, ok := out.(interface{ Pruned() []error }); ok && err == nil && len(result.Pruned()) > 0 {
			return nil, fmt.Errorf("the conversion webhook's result for %s has a field not declared in schema: %w", to.GVK.GroupVersion(), result.Pruned()[0])
		}
		return out, err
	}
}

// UpdateConverted is Update for a kind with a Conversion, whose objects are in the client's
// version. To compare them in the versions that other managers use, it converts them. If that
// fails, the error is returned, and the fields stay as they were.
func (t *Tracker) UpdateConverted(k *registry.Kind, sub string, live, obj registry.Object, manager string, convert Convert) error {
	known, err := t.of(k, sub)
	if err != nil {
		keep(live, obj)
		return nil
	}
	failed := new(failure)
	library, err := known.with(failed.note(convert))
	if err != nil {
		return err
	}
	before := live
	if live == nil {
		live = known.empty()
	}
	_, err = library.Update(live, obj, manager)
	if failed.err != nil {
		err = fmt.Errorf("compare %s %q in another version: %w", k.Resource, obj.GetName(), failed.err)
	}
	if err != nil {
		keep(before, obj)
	}
	return err
}
