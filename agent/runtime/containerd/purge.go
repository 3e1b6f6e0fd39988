package containerd

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/containerd/containerd/v2/core/containers"
	"github.com/containerd/errdefs"
	"golang.org/x/sync/errgroup"

	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/internal/linux/cgroup"
	"github.com/musterhq/muster/internal/linux/nsfile"
	"github.com/musterhq/muster/internal/linux/safedir"
)

const (
	// purgeConcurrency is how many pods are removed at a time.
	purgeConcurrency = 16
	// purgeGraceFactor multiplied by the grace period is how long removing a pod may take.
	purgeGraceFactor = 6
)

// Purge stops all pods gracefully and removes their containers, sandboxes, images and snapshots, and the
// containerd namespace. dataDir is the node's data directory. Containers that this node did not create are an
// error; they and all images are then kept. Purge is idempotent.
func (r *Runtime) Purge(ctx context.Context, dataDir string, grace time.Duration) error {
	ctx = r.context(ctx)
	stored, err := r.client.ContainerService().List(ctx)
	if err != nil {
		return fmt.Errorf("list containers: %w", err)
	}
	uids, others := r.partition(stored, dataDir)
	var group errgroup.Group // A stuck pod does not block the others.
	group.SetLimit(purgeConcurrency)
	for _, uid := range uids {
		group.Go(func() error { return r.purgePod(ctx, uid, grace) })
	}
	if err := group.Wait(); err != nil {
		return err
	}
	if err := errors.Join(safedir.Remove(r.state.podsDir()), safedir.Remove(r.leaser.tempMountsDir())); err != nil {
		return err
	}
	if len(others) > 0 {
		return fmt.Errorf("containerd namespace %s has containers that this node did not create: %s: remove them with `ctr --address %s --namespace %s`, and try again",
			r.cfg.Namespace, strings.Join(ids(others), ", "), r.cfg.Address, r.cfg.Namespace)
	}
	if err := r.imageStore.purge(ctx); err != nil {
		return err
	}
	err = r.client.NamespaceService().Delete(ctx, r.cfg.Namespace)
	if err != nil && !errdefs.IsNotFound(err) {
		return fmt.Errorf("delete containerd's namespace %s: %w", r.cfg.Namespace, err)
	}
	return nil
}

// HasPods reports whether containerd has containers of the node with this data directory.
func (r *Runtime) HasPods(ctx context.Context, dataDir string) bool {
	stored, err := r.client.ContainerService().List(r.context(ctx))
	uids, _ := r.partition(stored, dataDir)
	return err == nil && len(uids) > 0
}

// partition separates this node's pods from containers that others created.
func (r *Runtime) partition(stored []containers.Container, dataDir string) (uids []string, others []containers.Container) {
	own := map[string]bool{}
	for _, uid := range r.state.recorded() {
		own[uid] = true
	}
	for _, c := range stored {
		if uid := c.Labels[labelPodUID]; uid != "" && strings.HasPrefix(c.Labels[labelLogPath], dataDir+"/") {
			own[uid] = true
		}
	}
	for _, c := range stored {
		if !own[c.Labels[labelPodUID]] && !own[c.Labels[labelReaper]] {
			others = append(others, c)
		}
	}
	return slices.AppendSeq(uids, maps.Keys(own)), others
}

func ids(list []containers.Container) []string {
	out := make([]string, 0, len(list))
	for _, c := range list {
		out = append(out, c.ID)
	}
	return out
}

// purgePod gives up on a process that survives SIGKILL, such as one that is blocked on a disk or an
// unreachable NFS server.
func (r *Runtime) purgePod(ctx context.Context, uid string, grace time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, purgeGraceFactor*grace)
	defer cancel()
	err := r.removePod(ctx, uid, grace)
	// containerd may notice the deadline first, and returns only the error's text.
	if err != nil && (errors.Is(ctx.Err(), context.DeadlineExceeded) || strings.Contains(err.Error(), context.DeadlineExceeded.Error())) {
		return fmt.Errorf("pod %s does not terminate: is it blocked on a disk or a network filesystem? Reboot the machine, and try again: %w", uid, err)
	}
	return err
}

func (r *Runtime) removePod(ctx context.Context, uid string, grace time.Duration) error {
	pod, err := r.Pod(ctx, uid)
	if errors.Is(err, runtime.ErrNotFound) {
		return nil
	}
	if err != nil {
		return err
	}
	group, stopCtx := errgroup.WithContext(ctx)
	for _, c := range pod.Containers {
		if c.State == runtime.Running {
			group.Go(func() error { return r.Stop(stopCtx, uid, c.ID, grace) })
		}
	}
	if err := group.Wait(); err != nil {
		return err
	}
	return r.RemoveSandbox(ctx, uid)
}

// End stops all containers gracefully for a node shutdown. Exits are not recorded, so the pods restart after
// boot as they would after a power loss.
func (r *Runtime) End(ctx context.Context, grace time.Duration) error {
	ctx = r.context(ctx)
	// Reapers are stopped last, and only react to SIGKILL.
	return errors.Join(r.endAll(ctx, labelPodUID, grace), r.endAll(ctx, labelReaper, 0))
}

// endAll stops the containers that have a label, concurrently.
func (r *Runtime) endAll(ctx context.Context, label string, grace time.Duration) error {
	list, err := r.client.Containers(ctx, fmt.Sprintf("labels.%q", label))
	if err != nil {
		return fmt.Errorf("list containers: %w", err)
	}
	var group errgroup.Group
	for _, c := range list {
		group.Go(func() error { return stopTask(ctx, c, grace) })
	}
	return group.Wait()
}

// Abandon kills all pods and removes their cgroups and namespaces while containerd is unavailable. Purge
// removes the rest once it is back.
func (r *Runtime) Abandon() error {
	var errs []error
	for _, uid := range r.state.recorded() {
		rec, err := r.state.readRecord(uid)
		if errors.Is(err, runtime.ErrNotFound) {
			continue
		}
		if err != nil {
			errs = append(errs, err)
			continue
		}
		for _, group := range []string{rec.CgroupPath, reaperCgroup(rec)} {
			errs = append(errs, cgroup.Kill(group), cgroup.Remove(group))
		}
		for _, kind := range namespaceKinds {
			errs = append(errs, nsfile.Unpin(r.state.nsPath(uid, kind)))
		}
	}
	return errors.Join(errs...)
}

// PodName is a pod's namespace and name.
type PodName struct{ Namespace, Name string }

// Recorded lists the pods of the Runtime with this StateDir, without contacting containerd.
func Recorded(dir string) []PodName {
	state := stateDir(dir)
	var out []PodName
	for _, uid := range state.recorded() {
		if rec, err := state.readRecord(uid); err == nil {
			out = append(out, PodName{rec.Namespace, rec.Name})
		}
	}
	return out
}
