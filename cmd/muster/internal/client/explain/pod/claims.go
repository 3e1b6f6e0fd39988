package pod

import (
	"cmp"
	"context"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/cmd/muster/internal/client/volume/volumeclient"
	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/sdk"
)

// DeletedClaims returns the pod's deleted PVCs that still have data. It returns none if it cannot read them, because
// the rest of an explanation is still useful.
func DeletedClaims(ctx context.Context, client *sdk.Client, namespace, name string) []volumebinding.Held {
	ctx, cancel := context.WithTimeout(ctx, explainTimeout)
	defer cancel()
	pod, err := sdk.Get[*corev1.Pod](ctx, client, namespace, name)
	if err != nil {
		return nil
	}
	// A pending pod holds nothing, but deleting its predecessor to make it start would destroy the data.
	pod.Spec.NodeName = cmp.Or(pod.Spec.NodeName, "unscheduled")
	held, _ := volumeclient.HeldBy(ctx, client, pod)
	return held
}
