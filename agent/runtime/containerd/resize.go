package containerd

import (
	"cmp"
	"context"
	"fmt"

	"github.com/containerd/cgroups/v3/cgroup1"
	"github.com/containerd/cgroups/v3/cgroup2"
	"github.com/containerd/containerd/v2/client"
	"github.com/containerd/errdefs"

	"github.com/musterhq/muster/agent/runtime"
)

// Resize implements runtime.Containers. The label is set after the limits, so an interrupted resize is
// repeated.
func (r *Runtime) Resize(ctx context.Context, podUID, containerID string, res runtime.Resources, requirements string) error {
	defer r.locks.lock(podUID)()
	ctx = r.context(ctx)
	ctr, err := r.client.LoadContainer(ctx, containerID)
	if err != nil {
		return resizeError(containerID, err)
	}
	task, err := ctr.Task(ctx, nil)
	if err != nil {
		return resizeError(containerID, err)
	}
	sandbox, err := r.state.readRecord(podUID)
	if err != nil {
		return resizeError(containerID, err)
	}
	limits := containerResources(sandbox.CgroupPath, res)
	if limits.Memory != nil {
		// With cgroup v2, a limit below the current usage would cause an OOM kill.
		limits.Memory.CheckBeforeUpdate = new(true)
	}
	if err := task.Update(ctx, client.WithResources(limits)); err != nil {
		return resizeError(containerID, err)
	}
	spec, err := ctr.Spec(ctx) // Node add-ons read the limits from the spec.
	if err != nil {
		return resizeError(containerID, err)
	}
	limits.CPU, limits.Memory = cmp.Or(limits.CPU, spec.Linux.Resources.CPU), cmp.Or(limits.Memory, spec.Linux.Resources.Memory)
	limits.Pids = cmp.Or(limits.Pids, spec.Linux.Resources.Pids)
	err = ctr.Update(ctx, client.UpdateContainerOpts(client.WithSpec(spec, withLimits(limits))),
		client.UpdateContainerOpts(client.WithAdditionalContainerLabels(map[string]string{labelRequirements: requirements})))
	if err != nil {
		return fmt.Errorf("resize container %s: record the limits: %w", containerID, err)
	}
	return nil
}

func resizeError(id string, err error) error {
	if errdefs.IsNotFound(err) {
		err = runtime.ErrNotFound
	}
	return fmt.Errorf("resize container %s: %w", id, err)
}

// ResizeSandbox implements runtime.Sandboxes.
func (r *Runtime) ResizeSandbox(_ context.Context, podUID string, res runtime.Resources) error {
	defer r.locks.lock(podUID)()
	rec, err := r.state.readRecord(podUID)
	if err != nil {
		return err
	}
	if err := updateCgroup(rec.CgroupPath, res); err != nil {
		return fmt.Errorf("resize cgroup %s: %w", rec.CgroupPath, err)
	}
	r.reweigh(rec.CgroupPath)
	rec.Resources = res
	return r.state.writeRecord(rec)
}

func updateCgroup(name string, r runtime.Resources) error {
	res := linuxResources(r)
	if unified() {
		group, err := cgroup2.Load(name)
		if err != nil {
			return err
		}
		return group.Update(cgroup2.ToResources(res))
	}
	group, err := cgroup1.Load(cgroup1.StaticPath(name))
	if err != nil {
		return err
	}
	return group.Update(res)
}
