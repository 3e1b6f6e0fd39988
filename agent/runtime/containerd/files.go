package containerd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/containerd/containerd/v2/client"
	"github.com/containerd/containerd/v2/pkg/oci"

	"github.com/musterhq/muster/internal/linux/rootfiles"
	"github.com/musterhq/muster/internal/model/agentexec"
)

// maxEntered limits the threads that the file operations of one pod occupy, as on a hung mount.
const maxEntered = 32

var (
	errUnreachable = errors.New("the agent cannot access the files of a container with this OCI runtime or AppArmor profile")
	errExited      = errors.New("the container has exited")
)

// entered counts the file operations in progress by pod.
type entered struct {
	mu    sync.Mutex
	byPod map[string]int
}

func (e *entered) begin(podUID string) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.byPod[podUID] == maxEntered {
		return fmt.Errorf("%d file operations are already in progress in this pod", maxEntered)
	}
	if e.byPod == nil {
		e.byPod = map[string]int{}
	}
	e.byPod[podUID]++
	return nil
}

func (e *entered) end(podUID string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.byPod[podUID]--
	if e.byPod[podUID] == 0 {
		delete(e.byPod, podUID)
	}
}

// containerFiles are the files of a running container, as far as a grant allows.
type containerFiles struct {
	executor *executor
	sandbox  sandboxRecord
	task     client.Task
	spec     *oci.Spec
	grant    agentexec.Grant
}

func (x *executor) filesOf(ctx context.Context, podUID, containerID string, g agentexec.Grant) (f containerFiles, err error) {
	ctx = x.context(ctx)
	f = containerFiles{executor: x, grant: g}
	ctr, err := x.client.LoadContainer(ctx, containerID)
	if err != nil {
		return f, err
	}
	if f.task, err = ctr.Task(ctx, nil); err != nil {
		return f, err
	}
	if f.spec, err = ctr.Spec(ctx); err != nil {
		return f, err
	}
	f.sandbox, err = stateDir(x.cfg.StateDir).readRecord(podUID)
	return f, err
}

// isReachable is false if the task's process may be a virtual machine, or if the agent would evade the container's profile.
func (f containerFiles) isReachable() bool {
	binary := filepath.Base(f.sandbox.OCI.Command())
	usesNamespaces := binary == "runc" || binary == "crun" || strings.HasPrefix(binary, "nvidia-container-runtime")
	return usesNamespaces && (f.grant.Root || slices.Contains([]string{"", defaultAppArmorProfile}, f.spec.Process.ApparmorProfile))
}

// credentials are those of the container's user, unless the grant allows root. Root gets the capabilities for files even
// if the container has dropped them, because otherwise it could do less than the owner of a file.
func (f containerFiles) credentials() rootfiles.Container {
	own := f.spec.Process.User
	c := rootfiles.Container{User: rootfiles.User{UID: own.UID, GID: own.GID, Groups: own.AdditionalGids}}
	if f.sandbox.FirstUser != 0 {
		c.IDs = rootfiles.IDRange{First: f.sandbox.FirstUser, Size: idsPerPod}
	}
	if f.grant.Root {
		c.Capabilities = rootfiles.FileCapabilities()
		return c
	}
	c.As = c.User
	if own.UID == 0 && f.spec.Process.Capabilities != nil {
		c.Capabilities = f.spec.Process.Capabilities.Effective
	}
	return c
}

// enter calls do with the container's root directory. When ctx ends or the container exits, it cancels do and returns
// without waiting, because a file system may hang. An operation therefore does not keep the volumes of a deleted pod busy.
func (f containerFiles) enter(ctx context.Context, do func(context.Context, *rootfiles.Root) error) error {
	if !f.isReachable() {
		return errUnreachable
	}
	ctx, cancel := context.WithCancel(f.executor.context(ctx))
	defer cancel()
	exited, err := f.task.Wait(ctx)
	if err != nil {
		return err
	}
	if err := f.executor.entered.begin(f.sandbox.PodUID); err != nil {
		return err
	}
	done := make(chan error, 1)
	go func() {
		defer f.executor.entered.end(f.sandbox.PodUID)
		done <- f.inNamespace(ctx, do)
	}()
	select {
	case err := <-done:
		return err
	case status := <-exited: // It also arrives when ctx ends.
		return cmp.Or(ctx.Err(), status.Error(), errExited)
	}
}

func (f containerFiles) inNamespace(ctx context.Context, do func(context.Context, *rootfiles.Root) error) error {
	namespace, err := os.Open(fmt.Sprintf("/proc/%d/ns/mnt", f.task.Pid()))
	if errors.Is(err, os.ErrNotExist) {
		return errExited
	}
	if err != nil {
		return err
	}
	defer namespace.Close()
	status, err := f.task.Status(ctx)
	if err != nil {
		return err
	}
	if status.Status != client.Running { // Another process may have had the PID.
		return errExited
	}
	c := f.credentials()
	c.MountNamespace = namespace
	return c.Enter(func(root *rootfiles.Root) error { return do(ctx, root) })
}
