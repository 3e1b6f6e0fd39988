package volumeclient

import (
	"context"
	"errors"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/grpccall"
	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/sdk"
)

// MoveStandbys has the standbys on a cordoned node replaced or removed, and waits until the node has deleted its
// copies. It fails if a copy may be a volume's only data.
func (o Operator) MoveStandbys(ctx context.Context, node string) (err error) {
	host, err := o.hostOf(ctx, node)
	if errors.Is(err, errNoHost) {
		return nil
	} else if err != nil {
		return err
	}
	pvs, err := o.copiedTo(ctx, host)
	if err != nil || len(pvs) == 0 {
		return err
	}
	if err := o.requestNoStandbys(ctx, node, "true"); err != nil {
		return err
	}
	defer func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), grpccall.Timeout)
		defer cancel()
		err = errors.Join(err, o.requestNoStandbys(ctx, node, nil))
	}()
	o.say("Waiting for node %s to give up its copies of volumes.", node)
	for range retireTimeout / pollInterval {
		if !wait.Sleep(ctx, pollInterval) {
			return context.Cause(ctx)
		}
		if pvs, err = o.copiedTo(ctx, host); err != nil || len(pvs) == 0 {
			return err
		}
	}
	return o.checkRemaining(ctx, host, pvs)
}

func (o Operator) requestNoStandbys(ctx context.Context, node string, value any) error {
	patch := map[string]any{"metadata": map[string]any{"annotations": map[string]any{localvolume.AnnotationNoStandbys: value}}}
	if _, err := sdk.MergePatch[*corev1.Node](ctx, o.Client, "", node, "", patch); err != nil {
		return fmt.Errorf("update the annotation %s of node %s: %w", localvolume.AnnotationNoStandbys, node, err)
	}
	return nil
}

// copiedTo returns the volumes whose standby or former node is host.
func (o Operator) copiedTo(ctx context.Context, host string) ([]*corev1.PersistentVolume, error) {
	all, err := list[*corev1.PersistentVolume](ctx, o.Client, sdk.ListOptions{})
	if err != nil {
		return nil, fmt.Errorf("list PersistentVolumes: %w", err)
	}
	return slices.DeleteFunc(all, func(pv *corev1.PersistentVolume) bool {
		p := localvolume.PlacementOf(pv)
		return p.Standby != host && !slices.ContainsFunc(p.Former, func(f localvolume.Former) bool { return f.Node == host })
	}), nil
}

// checkRemaining accepts the copies that remain only because the deletion is slow.
func (o Operator) checkRemaining(ctx context.Context, host string, pvs []*corev1.PersistentVolume) error {
	var failures []error
	for _, pv := range pvs {
		primary := volumebinding.LocalHost(pv)
		ready, err := o.ready(ctx, primary)
		switch {
		case err != nil:
			return err
		case !ready || localvolume.DataLost(pv) != "":
			failures = append(failures, fmt.Errorf("node %s may have the only copy of %s: repair node %s, or run `muster volume promote pv/%s`",
				host, title(pv), primary, pv.Name))
		default:
			o.say("%s: node %s has not removed its copy yet", title(pv), host)
		}
	}
	return errors.Join(failures...)
}
