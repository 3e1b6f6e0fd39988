package persistent

import (
	"context"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/sdk"
)

// NewAPI implements API with the SDK.
func NewAPI(client *sdk.Client) API { return clusterAPI{client} }

type clusterAPI struct{ client *sdk.Client }

func (a clusterAPI) Claim(ctx context.Context, namespace, name string) (*corev1.PersistentVolumeClaim, error) {
	return sdk.Get[*corev1.PersistentVolumeClaim](ctx, a.client, namespace, name)
}

func (a clusterAPI) UpdateClaimStatus(ctx context.Context, claim *corev1.PersistentVolumeClaim) error {
	_, err := sdk.UpdateStatus(ctx, a.client, claim)
	return err
}

func (a clusterAPI) Volume(ctx context.Context, name string) (*corev1.PersistentVolume, error) {
	return sdk.Get[*corev1.PersistentVolume](ctx, a.client, "", name)
}

func (a clusterAPI) Annotate(ctx context.Context, volume string, annotations map[string]string) error {
	_, err := sdk.MergePatch[*corev1.PersistentVolume](ctx, a.client, "", volume, "", map[string]any{"metadata": map[string]any{"annotations": annotations}})
	return err
}
