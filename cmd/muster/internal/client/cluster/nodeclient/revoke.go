package nodeclient

import (
	"context"
	"fmt"
	"io"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/grpccall"
	"github.com/musterhq/muster/cmd/muster/internal/client/volume/volumeclient"
	credentialv1 "github.com/musterhq/muster/proto/muster/credential/v1"
	"github.com/musterhq/muster/sdk"
)

// Revoke makes all servers reject a node's certificate.
func Revoke(ctx context.Context, client *sdk.Client, request *credentialv1.RevokeNodeRequest, out io.Writer) error {
	_, err := credentialv1.NewCredentialServiceClient(client.Conn()).RevokeNode(ctx, request)
	if err != nil {
		return grpccall.Wrap("revoke node", err)
	}
	_, _ = fmt.Fprintf(out, "node %s is revoked\n", request.GetName())
	return nil
}

// Delete deletes a Node, and with it the node's pods. While the Node exists, servers call its agent and other nodes route
// to it.
func Delete(ctx context.Context, client *sdk.Client, name string, out io.Writer) error {
	if err := retainHeld(ctx, client, name, out); err != nil {
		return fmt.Errorf("the Node was not deleted, because that could destroy data; run the command again: %w", err)
	}
	if err := sdk.Delete[*corev1.Node](ctx, client, "", name, sdk.DeleteOptions{}); err != nil && !apierrors.IsNotFound(err) {
		return fmt.Errorf("delete Node (retry with `kubectl delete node %s`): %w", name, err)
	}
	return nil
}

// retainHeld keeps the data that would be destroyed with the node's pods. A revocation must not wait for a rescue.
func retainHeld(ctx context.Context, client *sdk.Client, node string, out io.Writer) error {
	all, err := volumeclient.HeldOn(ctx, client, node)
	if err != nil {
		return err
	}
	retain := map[string]any{"spec": map[string]any{"persistentVolumeReclaimPolicy": corev1.PersistentVolumeReclaimRetain}}
	for _, held := range all {
		if held.Destroys() {
			name := held.Claim.Spec.VolumeName
			if held.Volume, err = sdk.MergePatch[*corev1.PersistentVolume](ctx, client, "", name, "", retain); err != nil {
				return fmt.Errorf("retain PersistentVolume %s: %w", name, err)
			}
			_, _ = fmt.Fprintf(out, "PersistentVolume %s now has the reclaim policy Retain\n", name)
		}
		_, _ = fmt.Fprintf(out, "%s.\n", held)
	}
	return nil
}
