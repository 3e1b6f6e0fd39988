package volumeclient

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/sdk"
)

// retireTimeout limits the wait for a node to remove the old copies of moved volumes.
const retireTimeout = 30 * time.Second

const noVolumes = "Node %s is not the primary of any volume."

// Move moves a volume and its group to a node. If to is empty, the controller chooses the node.
func (o Operator) Move(ctx context.Context, pv *corev1.PersistentVolume, to string) error {
	return o.move(ctx, pv, to, moveProgress)
}

func (o Operator) move(ctx context.Context, pv *corev1.PersistentVolume, to string, progress func(*corev1.PersistentVolume) (string, error)) error {
	from, wanted := volumebinding.LocalHost(pv), localvolume.AnyNode
	if to != "" {
		host, err := o.hostOf(ctx, to)
		if err != nil {
			return err
		}
		wanted = host
	}
	switch {
	case wanted == from:
		o.say("%s: already on node %s", title(pv), from)
		return nil
	case deleting(pv):
		return fmt.Errorf("%s is being deleted", title(pv))
	}
	moved, err := o.run(ctx, pv, request{noun: "move", annotation: localvolume.AnnotationMoveTo, value: wanted, progress: progress})
	if errors.Is(err, errRequested) {
		return nil
	}
	if err != nil {
		return err
	}
	if err := lossless(moved, from); err != nil {
		return err
	}
	host := volumebinding.LocalHost(moved)
	if to != "" && host != wanted {
		return fmt.Errorf("another request has moved %s to node %s", title(pv), host)
	}
	o.say("%s: moved from node %s to node %s; no write was lost", title(pv), from, host)
	return nil
}

// deleting reports whether a volume's node is about to delete its data.
func deleting(pv *corev1.PersistentVolume) bool {
	return (pv.DeletionTimestamp != nil && !slices.Contains(pv.Finalizers, volumebinding.VolumeProtection)) ||
		(pv.Status.Phase == corev1.VolumeReleased && pv.Spec.PersistentVolumeReclaimPolicy == corev1.PersistentVolumeReclaimDelete)
}

// abandoned reports whether a volume has no PVC, no data and no standby.
func abandoned(pv *corev1.PersistentVolume) bool {
	return pv.Status.Phase == corev1.VolumeReleased && localvolume.DataLost(pv) != "" && !localvolume.PlacementOf(pv).HasCopies()
}

// lossless returns an error if a volume has left a node by a promotion.
func lossless(pv *corev1.PersistentVolume, from string) error {
	if !slices.Contains(localvolume.PlacementOf(pv).Former, localvolume.Former{Node: from, Diverged: true}) {
		return nil
	}
	return fmt.Errorf("%s did not move: its standby on node %s was promoted, and recent writes may be only on node %s", title(pv), volumebinding.LocalHost(pv), from)
}

func moveProgress(pv *corev1.PersistentVolume) (string, error) {
	p := localvolume.PlacementOf(pv)
	switch {
	case p.Reason == localvolume.ProblemMoveWaiting:
		return p.Problem, nil
	case p.Move == nil:
		return "waiting for the controller manager to start the move", nil
	case p.Move.Stopping:
		return "stopping the pods, and copying the last writes to node " + p.Move.To, nil
	}
	return "copying to node " + p.Move.To + " while the pods keep running", nil
}

// MoveAll cordons a node and moves its volumes, one group at a time. A volume that cannot move does not stop the
// others.
func (o Operator) MoveAll(ctx context.Context, node, to string) error {
	// Otherwise the node could get new volumes, or become the standby of the moved volumes.
	if _, err := sdk.MergePatch[*corev1.Node](ctx, o.Client, "", node, "", map[string]any{"spec": map[string]any{"unschedulable": true}}); err != nil {
		return fmt.Errorf("cordon node %s: %w", node, err)
	}
	o.say("Node %s is cordoned; `kubectl uncordon %[1]s` makes it schedulable again.", node)
	host, err := o.hostOf(ctx, node)
	if errors.Is(err, errNoHost) {
		o.say(noVolumes, node)
		return nil
	} else if err != nil {
		return err
	}
	var failures []error
	var tried []string
	for more := true; more; { // A volume may arrive just after the cordon.
		pvs, err := o.volumesOn(ctx, host)
		if err != nil {
			return errors.Join(append(failures, err)...)
		}
		pvs = slices.DeleteFunc(pvs, func(pv *corev1.PersistentVolume) bool { return slices.Contains(tried, pv.Name) })
		more = len(pvs) > 0
		for _, pv := range pvs {
			tried = append(tried, pv.Name)
			if err := o.leave(ctx, pv.Name, host, to); err != nil {
				failures = append(failures, err)
			}
			if ctx.Err() != nil {
				return errors.Join(append(failures, fmt.Errorf("node %s may still have volumes: run the command again to continue", node))...)
			}
		}
	}
	if len(failures) > 0 {
		return errors.Join(failures...)
	}
	o.awaitRetired(ctx, host, tried)
	o.say(noVolumes, node)
	return nil
}

// leave moves a volume, unless it has already left the host with its group.
func (o Operator) leave(ctx context.Context, name, host, to string) error {
	pv, err := o.get(ctx, name)
	switch {
	case apierrors.IsNotFound(err):
		return nil
	case err != nil:
		return err
	case deleting(pv):
		return nil
	case volumebinding.LocalHost(pv) == host && abandoned(pv):
		return fmt.Errorf("%s has no PVC and no standby, and node %s has lost its data: mount the disk, or give up the data with "+
			"`kubectl delete pv %s`; its backups stay until they expire", title(pv), host, pv.Name)
	case volumebinding.LocalHost(pv) == host:
		return o.Move(ctx, pv, to)
	}
	if err := lossless(pv, host); err != nil {
		return err
	}
	o.say("%s: moved from node %s to node %s", title(pv), host, volumebinding.LocalHost(pv))
	return nil
}

// awaitRetired gives a node time to remove its old copies before it is shut down. The new primaries have all data
// either way.
func (o Operator) awaitRetired(ctx context.Context, host string, names []string) {
	ctx, cancel := context.WithTimeout(ctx, retireTimeout)
	defer cancel()
	for _, name := range names {
		for {
			pv, err := o.get(ctx, name)
			if err != nil || !slices.Contains(localvolume.PlacementOf(pv).Former, localvolume.Former{Node: host}) {
				break
			}
			if !wait.Sleep(ctx, pollInterval) {
				o.say("Node %s has not removed its old copies yet.", host)
				return
			}
		}
	}
}

// CancelAll cancels the moves of a node's volumes.
func (o Operator) CancelAll(ctx context.Context, node string) error {
	if _, err := sdk.Get[*corev1.Node](ctx, o.Client, "", node); err != nil {
		return err
	}
	host, err := o.hostOf(ctx, node)
	if err != nil {
		return err
	}
	pvs, err := o.volumesOn(ctx, host)
	if err != nil {
		return err
	}
	return o.cancel(ctx, pvs, localvolume.AnnotationMoveTo)
}
