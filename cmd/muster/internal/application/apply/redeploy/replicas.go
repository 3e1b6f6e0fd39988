package redeploy

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"

	autoscalingv2 "k8s.io/api/autoscaling/v2"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/cmd/muster/internal/application/inventory"
	"github.com/musterhq/muster/cmd/muster/internal/application/policy/autoscaled"
	"github.com/musterhq/muster/cmd/muster/internal/application/policy/prune"
	"github.com/musterhq/muster/cmd/muster/internal/client/manifest"
	"github.com/musterhq/muster/internal/model/inventorymeta"
	"github.com/musterhq/muster/sdk"
)

const autoscalerKind = "HorizontalPodAutoscaler"

type autoscaler = autoscaled.Scaler

func isAutoscaler(m manifest.Manifest) bool {
	return m.Group == autoscalingv2.GroupName && m.Kind == autoscalerKind
}

// parseAutoscaler reads the target and the limits, which are the same in all versions.
func parseAutoscaler(m manifest.Manifest) autoscaler {
	scaler := &autoscalingv2.HorizontalPodAutoscaler{}
	_ = json.Unmarshal(m.JSON, scaler) // The server reports invalid values.
	return scaler
}

// keepReplicas makes a manifest leave the replicas of an autoscaled object unchanged.
func (a *Adapter) keepReplicas(ctx context.Context, m *manifest.Manifest) error {
	isScalable := m.Namespace != "" && (m.Custom() || prune.IsWorkload(m.GroupKind()))
	if !isScalable {
		return nil
	}
	scaler, err := a.autoscalerOf(ctx, *m)
	if err != nil || scaler == nil {
		return err
	}
	live, err := prune.Get(ctx, a.Inventory.Client, m.GroupVersionKind, m.Namespace, m.Name)
	if err != nil {
		return err
	}
	text, _ := json.Marshal(live.Object) // API types can always be encoded.
	current := replicasIn(text)
	switch {
	case current == nil || !autoscaled.Decides(scaler, ptr.Deref(replicasIn(m.JSON), 1), *current):
		return nil
	case a.resetsReplicas(live):
		return m.Set(*current, "spec", "replicas")
	}
	return m.Set(nil, "spec", "replicas") // Unlike a number, this cannot overwrite the autoscaler's next decision.
}

// resetsReplicas reports whether a manifest without replicas would reset them, because only the apply manages them.
func (a *Adapter) resetsReplicas(o metav1.Object) (resets bool) {
	for _, entry := range o.GetManagedFields() {
		if !prune.Manages(entry, "spec", "replicas") {
			continue
		}
		isOurs := entry.Manager == a.Manager && entry.Operation == metav1.ManagedFieldsOperationApply
		if !isOurs && entry.Manager != clientSide {
			return false
		}
		resets = true
	}
	return resets
}

func replicasIn(object []byte) *int32 {
	var scalable struct{ Spec struct{ Replicas *int32 } }
	_ = json.Unmarshal(object, &scalable) // The server reports invalid values.
	return scalable.Spec.Replicas
}

// autoscalerOf returns the autoscaler that an object has after the apply, or nil.
func (a *Adapter) autoscalerOf(ctx context.Context, m manifest.Manifest) (autoscaler, error) {
	if a.autoscalers == nil {
		a.autoscalers = map[string][]autoscaler{}
	}
	if _, known := a.autoscalers[m.Namespace]; !known {
		all, err := a.listAutoscalers(ctx, m.Namespace)
		if err != nil {
			return nil, err
		}
		a.autoscalers[m.Namespace] = all
	}
	return autoscaled.Find(a.autoscalers[m.Namespace], m.GroupKind(), m.Name), nil
}

// listAutoscalers returns the autoscalers in the manifests, and the stored autoscalers that are not about to be pruned.
func (a *Adapter) listAutoscalers(ctx context.Context, namespace string) ([]autoscaler, error) {
	var all []autoscaler
	for _, m := range a.Manifests {
		if isAutoscaler(m) && cmp.Or(m.Namespace, a.Namespace) == namespace {
			all = append(all, parseAutoscaler(m))
		}
	}
	page, err := sdk.List[autoscaler](ctx, a.Inventory.Client, sdk.ListOptions{Namespace: namespace})
	if apierrors.IsForbidden(err) {
		return all, nil
	}
	if err != nil {
		return nil, fmt.Errorf("find the autoscaler: %w", err)
	}
	for _, scaler := range page.Items {
		ref := inventory.Ref{Group: autoscalingv2.GroupName, Kind: autoscalerKind, Namespace: namespace, Name: scaler.Name}
		isDeclared := slices.ContainsFunc(all, func(other autoscaler) bool { return other.Name == scaler.Name })
		stays := scaler.Annotations[inventorymeta.Annotation] != a.Inventory.ID() || a.Elsewhere.Has(ref) || prune.IsKept(scaler)
		if stays && !isDeclared {
			all = append(all, scaler)
		}
	}
	return all, nil
}
