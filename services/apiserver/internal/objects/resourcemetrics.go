package objects

import (
	"context"
	"fmt"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/services/apiserver/internal/registry"
)

// Measurer returns the selected objects of a metrics kind in t's namespace, ordered by namespace and name. It
// may block until ctx ends.
type Measurer func(ctx context.Context, t Target, labelSelector, fieldSelector string) ([]registry.Object, error)

// measurers serves the metrics kinds, by StoreResource.
type measurers map[string]Measurer

// measured returns the metrics objects for t. It holds no view of the state, which could pin gigabytes of old
// objects while waiting for a node.
func (m measurers) measured(ctx context.Context, t Target, labelSelector, fieldSelector string) ([]Stored, error) {
	measure, ok := m[t.Kind.StoreResource()]
	if !ok {
		return nil, apierrors.NewServiceUnavailable(fmt.Sprintf("no metrics source is configured for %s", t.Kind.GroupResource()))
	}
	all, err := measure(ctx, t, labelSelector, fieldSelector)
	if err != nil {
		return nil, err
	}
	out := make([]Stored, 0, len(all))
	for _, obj := range all {
		value, err := encode(t.Kind, obj)
		if err != nil {
			return nil, err
		}
		out = append(out, Unstored(t.Kind, value, 0))
	}
	return out, nil
}

func (m measurers) getMeasured(ctx context.Context, t Target) (Stored, error) {
	found, err := m.measured(ctx, t, "", "metadata.name="+t.Name)
	if err != nil {
		return Stored{}, err
	}
	if len(found) == 0 {
		return Stored{}, notFound(t)
	}
	return found[0], nil
}

// listMeasured returns everything in one page, because a later page would be a new measurement.
func (m measurers) listMeasured(ctx context.Context, t Target, o ListOptions) (Page, error) {
	items, err := m.measured(ctx, t, o.LabelSelector, o.FieldSelector)
	if err != nil || o.Weight == nil {
		return Page{Items: items}, err
	}
	weight := 0
	for _, item := range items {
		weight += o.Weight(item)
		if weight > o.MaxListBytes {
			return Page{}, apierrors.NewRequestEntityTooLargeError(fmt.Sprintf(
				"the list of %s exceeds the response limit of %d bytes: narrow it by namespace or label selector", t.Kind.Resource, o.MaxListBytes))
		}
	}
	return Page{Items: items}, nil
}
