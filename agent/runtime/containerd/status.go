package containerd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/containerd/containerd/api/services/tasks/v1"
	tasktypes "github.com/containerd/containerd/api/types/task"
	"github.com/containerd/containerd/v2/client"
	"github.com/containerd/errdefs"
	"github.com/containerd/errdefs/pkg/errgrpc"

	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/internal/linux/durable"
)

// lostExitCode is what containerd's CRI plugin reports for an unknown exit code.
const lostExitCode = 255

// exitRecord is written when a container starts and again when it was found
// exited; containerd forgets the exit with the task.
type exitRecord struct {
	StartedAt  time.Time `json:"startedAt"`
	FinishedAt time.Time `json:"finishedAt,omitzero"`
	ExitCode   int       `json:"exitCode"`
	OOMKilled  bool      `json:"oomKilled,omitempty"`
	Lost       bool      `json:"lost,omitempty"`
	Err        string    `json:"error,omitempty"`
}

// Pods implements runtime.Sandboxes.
func (r *Runtime) Pods(ctx context.Context) ([]runtime.Pod, error) {
	uids, err := r.podUIDs(ctx)
	if err != nil {
		return nil, err
	}
	pods := make([]runtime.Pod, 0, len(uids))
	for _, uid := range uids {
		pod, err := r.Pod(ctx, uid)
		if errors.Is(err, runtime.ErrNotFound) {
			continue
		}
		if err != nil {
			return nil, err
		}
		pods = append(pods, pod)
	}
	slices.SortStableFunc(pods, func(a, b runtime.Pod) int { return a.Sandbox.CreatedAt.Compare(b.Sandbox.CreatedAt) })
	return pods, nil
}

// podUIDs returns the UIDs of all sandboxes, and of containers whose sandbox is gone.
func (r *Runtime) podUIDs(ctx context.Context) ([]string, error) {
	entries, err := os.ReadDir(r.state.podsDir())
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, err
	}
	seen := map[string]bool{}
	var uids []string
	for _, e := range entries {
		seen[e.Name()] = true
		uids = append(uids, e.Name())
	}
	stored, err := r.client.ContainerService().List(r.context(ctx), fmt.Sprintf("labels.%q", labelPodUID))
	if err != nil {
		return nil, fmt.Errorf("list containers: %w", err)
	}
	for _, c := range stored {
		r.owners.set(c.ID, c.Labels[labelPodUID])
		if uid := c.Labels[labelPodUID]; !seen[uid] {
			seen[uid] = true
			uids = append(uids, uid)
		}
	}
	r.listed.Store(true)
	return uids, nil
}

// containersOf returns a pod's containers. If the caller holds the pod's lock, it also forgets those that are gone.
func (r *Runtime) containersOf(ctx context.Context, podUID string, locked bool) ([]client.Container, error) {
	if !r.listed.Load() {
		if _, err := r.podUIDs(ctx); err != nil {
			return nil, err
		}
	}
	var found []client.Container
	for _, id := range r.owners.containers(podUID) {
		ctr, err := r.client.LoadContainer(ctx, id)
		switch {
		case err == nil:
			found = append(found, ctr)
		case !errdefs.IsNotFound(err):
			return nil, err
		case locked:
			r.owners.forget(id)
		}
	}
	return found, nil
}

// Pod implements runtime.Sandboxes.
func (r *Runtime) Pod(ctx context.Context, podUID string) (runtime.Pod, error) {
	if err := checkUID(podUID); err != nil {
		return runtime.Pod{}, err
	}
	unlock, locked := r.lockToRead(podUID)
	defer unlock()
	ctx = r.context(ctx)
	ctrs, err := r.containersOf(ctx, podUID, locked)
	if err != nil {
		return runtime.Pod{}, fmt.Errorf("list containers of pod %s: %w", podUID, err)
	}
	pod := runtime.Pod{Sandbox: runtime.Sandbox{PodUID: podUID}}
	rec, err := r.state.readRecord(podUID)
	switch {
	case err == nil:
		pod.Sandbox = r.sandbox(rec)
	case !errors.Is(err, runtime.ErrNotFound):
		return runtime.Pod{}, err
	case len(ctrs) == 0 && !r.state.podDirExists(podUID):
		return runtime.Pod{}, fmt.Errorf("pod %s: %w", podUID, runtime.ErrNotFound)
	}
	for _, ctr := range ctrs {
		c, err := r.containerState(ctx, podUID, ctr, locked)
		if err != nil {
			return runtime.Pod{}, err
		}
		info, err := ctr.Info(ctx, client.WithoutRefreshedMetadata)
		if err != nil {
			return runtime.Pod{}, err
		}
		c.Former = !pod.Sandbox.Ready || !rec.holds(info.Labels, c.CreatedAt)
		pod.Containers = append(pod.Containers, c)
		if pod.Sandbox.Name == "" {
			pod.Sandbox.Namespace, pod.Sandbox.Name = info.Labels[labelNamespace], info.Labels[labelPod]
		}
	}
	slices.SortStableFunc(pod.Containers, func(a, b runtime.Container) int { return a.CreatedAt.Compare(b.CreatedAt) })
	return pod, nil
}

// inspect returns a container's state. If the container has exited, inspect records the exit and deletes the
// task, after which the log is complete. The caller holds the pod's lock.
func (r *Runtime) inspect(ctx context.Context, podUID string, ctr client.Container) (runtime.Container, error) {
	return r.containerState(ctx, podUID, ctr, true)
}

// containerState is inspect if the caller holds the pod's lock. Otherwise it returns the recorded state, which has no
// PID and may miss an exit.
func (r *Runtime) containerState(ctx context.Context, podUID string, ctr client.Container, locked bool) (runtime.Container, error) {
	info, err := ctr.Info(ctx, client.WithoutRefreshedMetadata)
	if err != nil {
		return runtime.Container{}, fmt.Errorf("inspect container %s: %w", ctr.ID(), err)
	}
	r.owners.set(ctr.ID(), podUID)
	attempt, _ := strconv.Atoi(info.Labels[labelAttempt])
	out := runtime.Container{
		ID: ctr.ID(), Name: info.Labels[labelContainer], Attempt: attempt,
		ImageRef: info.Labels[labelImage], ImageID: info.Labels[labelImageID], ImageConfigID: info.Labels[labelImageConfig],
		CreatedAt: info.CreatedAt, Hash: info.Labels[labelHash], LogPath: info.Labels[labelLogPath],
		Requirements: info.Labels[labelRequirements], Identity: identityOf(info.Labels), Healthcheck: healthcheckOf(info),
	}
	if resumed, err := time.Parse(time.RFC3339Nano, info.Labels[labelResumed]); err == nil {
		out.CreatedAt = resumed
	}
	rec, found, err := r.state.readExit(podUID, ctr.ID())
	if err != nil {
		return runtime.Container{}, err
	}
	out.StartedAt = rec.StartedAt
	if found && !locked {
		out.State = runtime.Running
	}
	if locked && rec.FinishedAt.IsZero() {
		rec, err = r.probe(ctx, podUID, ctr, rec, found, &out)
		if err != nil {
			return runtime.Container{}, fmt.Errorf("inspect container %s: %w", ctr.ID(), err)
		}
	}
	if !rec.FinishedAt.IsZero() {
		out.State = runtime.Exited
		out.FinishedAt, out.ExitCode = rec.FinishedAt, rec.ExitCode
		out.OOMKilled, out.Lost, out.Err = rec.OOMKilled, rec.Lost, rec.Err
	}
	if out.State != runtime.Created && out.StartedAt.IsZero() {
		out.StartedAt = info.CreatedAt // Termination interrupted the start before it was recorded.
	}
	return out, nil
}

// probe queries containerd about a container without a recorded exit.
func (r *Runtime) probe(ctx context.Context, podUID string, ctr client.Container, rec exitRecord, started bool, out *runtime.Container) (exitRecord, error) {
	response, err := r.client.TaskService().Get(ctx, &tasks.GetRequest{ContainerID: ctr.ID()})
	if err = errgrpc.ToNative(err); errdefs.IsNotFound(err) {
		if !started {
			return rec, nil
		}
		rec.FinishedAt, rec.ExitCode, rec.Lost = time.Now(), lostExitCode, true
		err := r.state.writeExit(podUID, ctr.ID(), rec)
		if durable.IsDiskFull(err) {
			return rec, nil // The next call finds the container lost again.
		}
		return rec, err
	}
	if err != nil {
		return rec, err
	}
	switch response.GetProcess().GetStatus() {
	case tasktypes.Status_STOPPED:
		return r.reap(ctx, podUID, ctr, rec, response.GetProcess())
	case tasktypes.Status_CREATED:
		return rec, nil
	}
	out.State, out.Pid = runtime.Running, int(response.GetProcess().GetPid())
	return rec, nil
}

func (r *Runtime) reap(ctx context.Context, podUID string, ctr client.Container, rec exitRecord, process *tasktypes.Process) (exitRecord, error) {
	task, err := ctr.Task(ctx, nil)
	if err != nil {
		return rec, err
	}
	spec, err := ctr.Spec(ctx)
	if err != nil {
		return rec, err
	}
	rec.FinishedAt, rec.ExitCode = process.GetExitedAt().AsTime(), int(process.GetExitStatus())
	if spec.Linux != nil {
		rec.OOMKilled = oomKilled(spec.Linux.CgroupsPath)
		defer r.reweigh(filepath.Dir(spec.Linux.CgroupsPath))
	}
	// Write the record first, because deleting the task discards the exit status.
	err = r.state.writeExit(podUID, ctr.ID(), rec)
	if durable.IsDiskFull(err) {
		return rec, nil // The task keeps the exit status. An error would block the eviction that frees the disk.
	}
	if err != nil {
		return rec, err
	}
	return rec, deleteTask(ctx, task)
}
