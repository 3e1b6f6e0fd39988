package horizontalpodautoscaler

import (
	"context"
	"sync"

	autoscalingv1 "k8s.io/api/autoscaling/v1"
	autoscalingv2 "k8s.io/api/autoscaling/v2"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/musterhq/muster/sdk"
)

// targets caches the API types of scale targets.
type targets struct {
	client *sdk.Client
	mu     sync.Mutex
	types  map[schema.GroupKind]sdk.Kind
}

// scale returns the scale of an autoscaler's target, and the target's type.
func (t *targets) scale(ctx context.Context, hpa *autoscalingv2.HorizontalPodAutoscaler) (string, *autoscalingv1.Scale, error) {
	typ, err := t.typeOf(ctx, hpa.Spec.ScaleTargetRef)
	if err != nil {
		return "", nil, err
	}
	scale, err := sdk.GetScaleOf(ctx, t.client, typ, hpa.Namespace, hpa.Spec.ScaleTargetRef.Name)
	if err != nil && isCustom(typ) { // The CRD's versions may have changed.
		t.forget()
	}
	return typ, scale, err
}

func (t *targets) forget() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.types = nil
}

// typeOf returns the API type of a scale target, ignoring the reference's version.
func (t *targets) typeOf(ctx context.Context, ref autoscalingv2.CrossVersionObjectReference) (string, error) {
	gv, err := schema.ParseGroupVersion(ref.APIVersion)
	if err != nil {
		return "", err
	}
	kind, err := t.find(ctx, gv.WithKind(ref.Kind).GroupKind())
	return kind.Type, err
}

// resourceOf returns the plural name of a kind.
func (t *targets) resourceOf(ctx context.Context, kind schema.GroupKind) (string, error) {
	found, err := t.find(ctx, kind)
	return found.Resource, err
}

func (t *targets) find(ctx context.Context, kind schema.GroupKind) (sdk.Kind, error) {
	t.mu.Lock()
	found, ok := t.types[kind]
	t.mu.Unlock()
	if ok {
		return found, nil
	}
	served, err := t.client.Kinds(ctx) // Other autoscalers must not wait for this request.
	if err != nil {
		return sdk.Kind{}, err
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.types = map[schema.GroupKind]sdk.Kind{}
	for _, k := range served {
		if _, ok := t.types[k.GroupKind()]; !ok {
			t.types[k.GroupKind()] = k
		}
	}
	if found, ok := t.types[kind]; ok {
		return found, nil
	}
	return sdk.Kind{}, &meta.NoKindMatchError{GroupKind: kind}
}

// isCustom reports whether the type is a custom resource.
func isCustom(typ string) bool {
	_, custom := sdk.CustomKind(typ)
	return custom
}
