package containerd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path"
	"slices"
	"time"

	"github.com/containerd/containerd/v2/client"
	"github.com/containerd/errdefs"
	specs "github.com/opencontainers/runtime-spec/specs-go"

	"github.com/musterhq/muster/agent/runtime"
)

// resume starts a new task in a stopped container. The caller holds the pod's lock.
func (r *Runtime) resume(ctx context.Context, s sandboxRecord, id string, c runtime.ContainerConfig) (runtime.Container, error) {
	ctr, err := r.client.LoadContainer(ctx, id)
	if errdefs.IsNotFound(err) {
		err = runtime.ErrNotFound
	}
	if err != nil {
		return runtime.Container{}, fmt.Errorf("resume container %s: %w", c.Name, err)
	}
	state, err := r.inspect(ctx, s.PodUID, ctr)
	if err != nil || state.State == runtime.Running {
		return state, err
	}
	mounts, release, err := r.stageMounts(ctx, s, id, c.Mounts)
	if err != nil {
		return runtime.Container{}, fmt.Errorf("resume container %s: %w", c.Name, err)
	}
	c.Mounts = mounts
	if err := r.reset(ctx, s, ctr, c); err != nil {
		return runtime.Container{}, errors.Join(fmt.Errorf("resume container %s: %w", c.Name, err), release())
	}
	started, err := r.start(ctx, s, ctr, c)
	return started, errors.Join(err, release())
}

// reset returns a container to the state Created. The exit is removed before the creation time changes, so that an
// interrupted call never looks like a new instance that has exited.
func (r *Runtime) reset(ctx context.Context, s sandboxRecord, ctr client.Container, c runtime.ContainerConfig) error {
	task, err := ctr.Task(ctx, nil)
	if err == nil {
		err = deleteTask(ctx, task)
	}
	if err != nil && !errdefs.IsNotFound(err) {
		return err
	}
	if err := os.Remove(r.state.exitPath(s.PodUID, ctr.ID())); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	if _, err := r.prepareConsole(s, ctr.ID(), c); err != nil {
		return err
	}
	// A new spec would look up the user in /etc/passwd, which the container may have changed.
	spec, err := ctr.Spec(ctx)
	if err != nil {
		return err
	}
	if err := updateSources(spec, c.Mounts); err != nil {
		return err
	}
	limits := withLimits(containerResources(s.CgroupPath, c.Resources))
	labels := map[string]string{labelRequirements: c.Requirements, labelResumed: time.Now().UTC().Format(time.RFC3339Nano)}
	return ctr.Update(ctx, client.UpdateContainerOpts(client.WithSpec(spec, limits)),
		client.UpdateContainerOpts(client.WithAdditionalContainerLabels(labels)))
}

// updateSources points a spec's bind mounts at their present sources. Some exist only while a container starts.
func updateSources(spec *specs.Spec, mounts []runtime.Mount) (err error) {
	for _, m := range mounts {
		i := slices.IndexFunc(spec.Mounts, func(d specs.Mount) bool { return d.Destination == path.Clean(m.Container) })
		if i < 0 {
			continue
		}
		if spec.Mounts[i].Source, err = hostSource(m.Host); err != nil {
			return fmt.Errorf("resolve the source of mount %s: %w", m.Container, err)
		}
	}
	return nil
}
