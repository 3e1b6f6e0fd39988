package containerd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/containerd/containerd/v2/client"
	"github.com/containerd/containerd/v2/pkg/cio"
	"github.com/containerd/errdefs"

	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/internal/linux/safedir"
)

// runcRuntime is the shim that every container runs under.
const runcRuntime = "io.containerd.runc.v2"

// startErrorCode is the exit code that Kubernetes gives a container that could not be started.
const startErrorCode = 128

// CreateAndStart implements runtime.Containers.
func (r *Runtime) CreateAndStart(ctx context.Context, podUID string, c runtime.ContainerConfig) (runtime.Container, error) {
	defer r.lockToStart(podUID)()
	ctx = r.context(ctx)
	sandbox, err := r.state.readRecord(podUID)
	if err != nil {
		return runtime.Container{}, err
	}
	id := containerID(podUID, c.Name, c.Attempt)
	r.owners.set(id, podUID)
	if c.Resume {
		return r.resume(ctx, sandbox, id, c)
	}
	if old, err := r.client.LoadContainer(ctx, id); err == nil {
		state, err := r.inspect(ctx, podUID, old)
		if err != nil || state.State != runtime.Created {
			return state, err
		}
		if err := r.remove(ctx, podUID, old); err != nil {
			return runtime.Container{}, err
		}
		r.owners.set(id, podUID) // The removal has forgotten it.
	} else if !errdefs.IsNotFound(err) {
		return runtime.Container{}, fmt.Errorf("look up container %s: %w", c.Name, err)
	}
	mounts, release, err := r.stageMounts(ctx, sandbox, id, c.Mounts)
	if err != nil {
		return runtime.Container{}, fmt.Errorf("create container %s: %w", c.Name, err)
	}
	unmapped := c.Mounts
	c.Mounts = mounts
	var ctr client.Container
	leasedCtx, endLease, err := r.leaser.lease(ctx)
	if err == nil {
		ctr, err = r.create(leasedCtx, sandbox, id, c)
	}
	if err != nil {
		endLease(err)
		return runtime.Container{}, errors.Join(fmt.Errorf("create container %s: %w", c.Name, err), release())
	}
	var ending sync.WaitGroup
	defer ending.Wait()
	ending.Go(func() { endLease(nil) }) // containerd syncs its database, which need not delay the start.
	if err := giveToUser(ctx, ctr, unmapped); err != nil {
		return runtime.Container{}, errors.Join(fmt.Errorf("create container %s: %w", c.Name, err), release())
	}
	started, err := r.start(ctx, sandbox, ctr, c)
	return started, errors.Join(err, release())
}

func (r *Runtime) create(ctx context.Context, s sandboxRecord, id string, c runtime.ContainerConfig) (client.Container, error) {
	img, err := r.imageStore.exactImage(ctx, c.Image)
	if err != nil {
		return nil, err
	}
	parsed, err := r.imageStore.parse(ctx, img)
	if err != nil {
		return nil, err
	}
	specOpts, err := r.specOpts(ctx, s, id, c, parsed.config)
	if err != nil {
		return nil, err
	}
	labels := containerLabels(s, c)
	labels[labelStopSignal] = cmp.Or(c.StopSignal, parsed.config.StopSignal, "SIGTERM")
	runtimeOptions, err := r.prepareConsole(s, id, c)
	if err != nil {
		return nil, err
	}
	opts := []client.NewContainerOpts{
		client.WithImage(img),
		client.WithSnapshotter(r.cfg.Snapshotter),
		replaceStale(id, withSnapshot(s, id, parsed.image)),
		client.WithRuntime(runcRuntime, runtimeOptions),
		client.WithContainerLabels(labels),
		client.WithNewSpec(specOpts...),
		withIdentity,
		withKeptFiles(s.PodUID, c),
		withHealthcheck(c.Healthcheck),
	}
	if err := os.MkdirAll(r.state.recordsDir(s.PodUID), 0o700); err != nil {
		return nil, err
	}
	if err := os.MkdirAll(filepath.Dir(c.LogPath), 0o755); err != nil {
		return nil, err
	}
	return r.client.NewContainer(ctx, id, opts...)
}

// start creates and starts the task. As in Kubernetes, a container that runc cannot start has exited with
// code 128. Only a failure of containerd or of the standalone log writer is an error.
func (r *Runtime) start(ctx context.Context, s sandboxRecord, ctr client.Container, c runtime.ContainerConfig) (runtime.Container, error) {
	podUID, rec := s.PodUID, exitRecord{StartedAt: time.Now()}
	task, err := r.logWriters.newLoggedTask(ctx, podUID, ctr, c)
	if err == nil {
		r.reweigh(s.CgroupPath)
		// Taken before the start: a short process may have ended right after it.
		rec.StartedAt = time.Now()
		if err = r.startWhenAttached(ctx, podUID, task, c); err == nil {
			if err := r.state.writeExit(podUID, ctr.ID(), rec); err != nil {
				return runtime.Container{}, err
			}
			return r.inspect(ctx, podUID, ctr)
		}
		err = errors.Join(err, deleteTask(ctx, task))
	} else {
		err = fmt.Errorf("failed to create containerd task: %w", err)
	}
	if ctx.Err() != nil || errdefs.IsUnavailable(err) || errors.Is(err, errStandaloneWriter) {
		return runtime.Container{}, fmt.Errorf("start container %s: %w", c.Name, err)
	}
	rec.FinishedAt, rec.ExitCode, rec.Err = time.Now(), startErrorCode, startMessage(err)
	if err := r.state.writeExit(podUID, ctr.ID(), rec); err != nil {
		return runtime.Container{}, err
	}
	return r.inspect(ctx, podUID, ctr)
}

// taskGrace is how long the creation or the start of a task may continue after it was cancelled.
const taskGrace = 10 * time.Second

// withTaskGrace returns a context that ends taskGrace after ctx.
func withTaskGrace(ctx context.Context) (context.Context, context.CancelFunc) {
	lasting, cancel := context.WithCancel(context.WithoutCancel(ctx))
	stop := context.AfterFunc(ctx, func() { time.AfterFunc(taskGrace, cancel) })
	return lasting, func() { stop(); cancel() }
}

// newTask lets runc finish when ctx ends. If the call is cancelled, containerd forgets the task
// while runc still runs in the container's cgroup. The new task has not run its program yet.
func newTask(ctx context.Context, ctr client.Container, io cio.Creator, opts ...client.NewTaskOpts) (client.Task, error) {
	ctx, cancel := withTaskGrace(ctx)
	defer cancel()
	return ctr.NewTask(ctx, io, opts...)
}

// startTask waits for a start that it has requested, even if ctx ends. Otherwise the container could begin to run after
// the pod's termination has found nothing to stop.
func startTask(ctx context.Context, task client.Task) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	ctx, cancel := withTaskGrace(ctx)
	defer cancel()
	return task.Start(ctx)
}

// startMessage returns runc's error on one line, as containerd's CRI plugin does.
func startMessage(err error) string {
	return strings.ReplaceAll(strings.TrimSpace(err.Error()), "\n", " ")
}

// Stop implements runtime.Containers. It holds no lock while it waits.
func (r *Runtime) Stop(ctx context.Context, podUID, containerID string, grace time.Duration) error {
	ctx = r.context(ctx)
	ctr, err := r.client.LoadContainer(ctx, containerID)
	if errdefs.IsNotFound(err) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("stop container %s: %w", containerID, err)
	}
	if err := stopTask(ctx, ctr, grace); err != nil {
		return fmt.Errorf("stop container %s: %w", containerID, err)
	}
	defer r.locks.lock(podUID)()
	_, err = r.inspect(ctx, podUID, ctr)
	return err
}

// Halt implements runtime.Containers.
func (r *Runtime) Halt(ctx context.Context, _, containerID string, grace time.Duration) error {
	ctx = r.context(ctx)
	ctr, err := r.client.LoadContainer(ctx, containerID)
	if err == nil {
		err = stopTask(ctx, ctr, grace)
	}
	if err != nil && !errdefs.IsNotFound(err) {
		return fmt.Errorf("halt container %s: %w", containerID, err)
	}
	return nil
}

// Signal implements runtime.Containers.
func (r *Runtime) Signal(ctx context.Context, _, containerID, signal string) error {
	ctx = r.context(ctx)
	task, _, err := r.taskOf(ctx, containerID)
	if err == nil {
		err = task.Kill(ctx, stopSignal(signal))
	}
	if err != nil && !errdefs.IsNotFound(err) {
		return fmt.Errorf("send %s to container %s: %w", signal, containerID, err)
	}
	return nil
}

func stopTask(ctx context.Context, ctr client.Container, grace time.Duration) error {
	task, err := ctr.Task(ctx, nil)
	if errdefs.IsNotFound(err) {
		return nil
	}
	if err != nil {
		return err
	}
	waitCtx, cancel := context.WithCancel(ctx)
	defer cancel()
	exited, err := task.Wait(waitCtx)
	if err != nil {
		return err
	}
	labels, err := ctr.Labels(ctx)
	if err != nil {
		return err
	}
	if grace > 0 {
		if err := task.Kill(ctx, stopSignal(labels[labelStopSignal])); err != nil && !errdefs.IsNotFound(err) {
			return err
		}
		timer := time.NewTimer(grace)
		defer timer.Stop()
		select {
		case status := <-exited:
			return status.Error()
		case <-ctx.Done():
			return ctx.Err()
		case <-timer.C:
		}
	}
	if err := task.Kill(ctx, syscall.SIGKILL, client.WithKillAll); err != nil && !errdefs.IsNotFound(err) {
		return err
	}
	select {
	case status := <-exited:
		return status.Error()
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Remove implements runtime.Containers.
func (r *Runtime) Remove(ctx context.Context, podUID, containerID string) error {
	defer r.locks.lock(podUID)()
	ctx = r.context(ctx)
	ctr, err := r.client.LoadContainer(ctx, containerID)
	if errdefs.IsNotFound(err) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("remove container %s: %w", containerID, err)
	}
	return r.remove(ctx, podUID, ctr)
}

func (r *Runtime) remove(ctx context.Context, podUID string, ctr client.Container) error {
	task, err := ctr.Task(ctx, nil)
	if err == nil {
		err = deleteTask(ctx, task)
	}
	if err != nil && !errdefs.IsNotFound(err) {
		return fmt.Errorf("delete task of container %s: %w", ctr.ID(), err)
	}
	if err := ctr.Delete(ctx, withUnsharedSnapshotCleanup); err != nil && !errdefs.IsNotFound(err) {
		return fmt.Errorf("delete container %s: %w", ctr.ID(), err)
	}
	r.owners.forget(ctr.ID())
	if err := safedir.Remove(r.state.consoleDir(podUID, ctr.ID())); err != nil {
		return err
	}
	if err := os.Remove(r.state.exitPath(podUID, ctr.ID())); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return nil
}

// deleteTask kills what still runs.
func deleteTask(ctx context.Context, task client.Task) error {
	_, err := task.Delete(ctx, client.WithProcessKill)
	if errdefs.IsNotFound(err) {
		return nil
	}
	return err
}

func (r *Runtime) removeContainers(ctx context.Context, podUID string) error {
	ctrs, err := r.client.Containers(ctx, fmt.Sprintf("labels.%q==%q", labelPodUID, podUID))
	if err != nil {
		return err
	}
	for _, ctr := range ctrs {
		if err := r.remove(ctx, podUID, ctr); err != nil {
			return err
		}
	}
	return nil
}
