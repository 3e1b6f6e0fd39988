package replica

import (
	"context"
	"encoding/json"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/sdk"
)

// NewAPI implements API with the SDK.
func NewAPI(client *sdk.Client) API { return clusterAPI{client} }

type clusterAPI struct{ client *sdk.Client }

func (a clusterAPI) Volume(ctx context.Context, name string) (*corev1.PersistentVolume, error) {
	return sdk.Get[*corev1.PersistentVolume](ctx, a.client, "", name)
}

func (a clusterAPI) Annotate(ctx context.Context, pv *corev1.PersistentVolume, annotations map[string]string) error {
	values := map[string]any{}
	for key, value := range annotations {
		if value == "" {
			values[key] = nil
		} else {
			values[key] = value
		}
	}
	_, err := sdk.MergePatch[*corev1.PersistentVolume](ctx, a.client, "", pv.Name, "", map[string]any{
		"metadata": map[string]any{"resourceVersion": pv.ResourceVersion, "annotations": values},
	})
	return err
}

func (a clusterAPI) Claim(ctx context.Context, claim *corev1.ObjectReference) (*corev1.PersistentVolumeClaim, error) {
	return sdk.Get[*corev1.PersistentVolumeClaim](ctx, a.client, claim.Namespace, claim.Name)
}

func (a clusterAPI) SetCondition(ctx context.Context, claim *corev1.ObjectReference, condition corev1.PersistentVolumeClaimCondition) error {
	patch, err := json.Marshal(map[string]any{
		"metadata": map[string]any{"uid": claim.UID},
		"status":   map[string]any{"conditions": []any{condition}},
	})
	if err != nil {
		return err
	}
	_, err = sdk.Patch[*corev1.PersistentVolumeClaim](ctx, a.client, claim.Namespace, claim.Name, "status", types.StrategicMergePatchType, patch)
	return err
}
