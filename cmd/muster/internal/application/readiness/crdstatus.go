package readiness

import (
	"context"

	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/sdk"
)

// kindHasStatus reports whether a custom kind's schema allows a status to wait for. Kinds that only hold
// configuration often have none.
func (w *Waiter) kindHasStatus(ctx context.Context, gvk schema.GroupVersionKind) bool {
	if known, ok := w.statusKinds[gvk]; ok {
		return known
	}
	kinds, err := w.Client.Kinds(ctx)
	if err != nil {
		return true
	}
	out := true
	for _, k := range kinds {
		if k.GroupVersionKind != gvk {
			continue
		}
		definition, err := sdk.Get[*apiextensionsv1.CustomResourceDefinition](ctx, w.Client, "", k.Resource+"."+k.Group)
		if err != nil {
			return true
		}
		out = hasStatus(definition, gvk.Version)
	}
	if w.statusKinds == nil {
		w.statusKinds = map[schema.GroupVersionKind]bool{}
	}
	w.statusKinds[gvk] = out
	return out
}

func hasStatus(definition *apiextensionsv1.CustomResourceDefinition, version string) bool {
	for _, v := range definition.Spec.Versions {
		if v.Name != version || v.Schema == nil || v.Schema.OpenAPIV3Schema == nil {
			continue
		}
		_, has := v.Schema.OpenAPIV3Schema.Properties["status"]
		return has || ptr.Deref(v.Schema.OpenAPIV3Schema.XPreserveUnknownFields, false)
	}
	return true
}
