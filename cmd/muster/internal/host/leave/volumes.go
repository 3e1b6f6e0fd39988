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
		return fmt.Errorf("--move-volumes: %w", err)
	}
	if d.asAdmin != nil {
		d.movesVolumes = true
		return nil
	}
	advice := fmt.Sprintf("set --kubeconfig, or first run `muster volume move --node %s` on a server and omit --move-volumes", d.node)
	client, err := connect()
	if err != nil {
		return fmt.Errorf("--move-volumes needs an administrator's kubeconfig; %s: %w", advice, err)
	}
	d.asUser = client
	seen, err := sdk.Get[*corev1.Node](ctx, client, "", d.node)
	if apierrors.IsNotFound(err) || err == nil && seen.UID != own.UID {
		return fmt.Errorf("--move-volumes: the kubeconfig is for another cluster; %s", advice)
	}
	if err != nil {
		return fmt.Errorf("--move-volumes needs an administrator's kubeconfig; %s: %w", advice, err)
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
