package leave

import (
	"cmp"
	"context"
	"fmt"
	"io"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/cmd/muster/internal/client/volume/volumeclient"
	"github.com/musterhq/muster/sdk"
)

// HasVolumes reports whether the volume of a PVC is on this machine.
func (d *Departure) HasVolumes() bool { return len(d.claims) > 0 }

// MoveVolumes makes the departure begin by moving the node's volumes. A node cannot request that itself, so
// connect supplies an administrator's client on a machine without a server.
func (d *Departure) MoveVolumes(ctx context.Context, connect func() (*sdk.Client, error)) error {
	if d.asNode == nil {
		return nil
	}
	own, err := sdk.Get[*corev1.Node](ctx, d.asNode, "", d.node)
	if apierrors.IsNotFound(err) && len(d.claims) == 0 {
		return nil // An earlier run deleted the Node.
	}
	if err != nil {
		return fmt.Errorf("get node %s: %w", d.node, err)
	}
	if d.asAdmin != nil {
		d.movesVolumes = true
		return nil
	}
	advice := fmt.Sprintf("set --kubeconfig, or first run `muster volume move --node %s` on a server; to abandon the volumes, add --move-volumes=false", d.node)
	client, err := connect()
	if err != nil {
		return fmt.Errorf("moving the node's volumes needs an administrator's kubeconfig; %s: %w", advice, err)
	}
	d.asUser = client
	seen, err := sdk.Get[*corev1.Node](ctx, client, "", d.node)
	if apierrors.IsNotFound(err) || (err == nil && seen.UID != own.UID) {
		return fmt.Errorf("cannot move the node's volumes, because the kubeconfig is for another cluster; %s", advice)
	}
	if err != nil {
		return fmt.Errorf("moving the node's volumes needs an administrator's kubeconfig; %s: %w", advice, err)
	}
	d.movesVolumes = true
	return nil
}

func (d *Departure) moveVolumes(ctx context.Context, out io.Writer) error {
	o := volumeclient.Operator{Client: cmp.Or(d.asAdmin, d.asUser), Out: out}
	if err := o.MoveAll(ctx, d.node, ""); err != nil {
		return err
	}
	return o.MoveStandbys(ctx, d.node)
}
