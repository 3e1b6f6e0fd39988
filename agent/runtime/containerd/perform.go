package containerd

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"strings"

	"github.com/containerd/containerd/v2/core/containers"
	"github.com/containerd/containerd/v2/pkg/oci"
	specs "github.com/opencontainers/runtime-spec/specs-go"

	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/agent/runtime/containerd/execuser"
	"github.com/musterhq/muster/internal/linux/rootfiles"
	"github.com/musterhq/muster/internal/model/agentexec"
	"github.com/musterhq/muster/internal/process/wait"
)

// maxAccounts limits what is read of /etc/passwd and of /etc/group, in bytes.
const maxAccounts = 1 << 20

// Perform implements runtime.Sessions.
func (x *executor) Perform(ctx context.Context, podUID, containerID string, r agentexec.Request, g agentexec.Grant, s runtime.Streams) (int, error) {
	target, err := x.filesOf(ctx, podUID, containerID, g)
	if err != nil {
		return 0, execError(containerID, err)
	}
	if r.Files != nil {
		return serveFiles(ctx, target, *r.Files, s)
	}
	who := target.spec.Process.User
	if r.User != "" {
		if who, err = target.resolveUser(ctx, r.User); err != nil {
			return explain(s, agentexec.CannotRun, err)
		}
	}
	run := x.stream
	c := newRunning(s)
	if r.Detach {
		run = x.startDetached
		c = newRunning(runtime.Streams{})
	}
	code, err := run(ctx, containerID, withRequest(r, who), c)
	failed, cannotRun := errors.AsType[*runtime.CommandError](err)
	switch {
	case cannotRun && strings.Contains(err.Error(), "executable file not found"):
		return explain(s, agentexec.NotFound, fmt.Errorf("the container has no program %q", r.Command[0]))
	case cannotRun:
		return explain(s, agentexec.CannotRun, cmp.Or(errors.Unwrap(failed.Cause), err))
	}
	return code, err
}

// withRequest keeps the container's capabilities, which Linux removes from any user but root. Unless the variables have
// HOME, the OCI runtime sets the user's home directory.
func withRequest(r agentexec.Request, who specs.User) processEdit {
	return func(p *specs.Process) {
		p.Args = r.Command
		p.User = who
		if path.IsAbs(r.Directory) {
			p.Cwd = "/"
		}
		p.Cwd = path.Join(p.Cwd, r.Directory)
		for _, variable := range r.Env {
			_ = oci.WithEnv([]string{variable})(context.Background(), nil, nil, &oci.Spec{Process: p}) // It cannot fail.
		}
	}
}

// startDetached returns as soon as a command runs.
func (x *executor) startDetached(ctx context.Context, containerID string, edit processEdit, c *running) (int, error) {
	waiting, leave := context.WithCancel(ctx)
	defer leave()
	go func() {
		if wait.For(waiting, c.begun, wait.Forever) && c.process != nil {
			leave()
		}
	}()
	_, err := x.stream(waiting, containerID, edit, c)
	if errors.Is(err, context.Canceled) {
		return 0, ctx.Err()
	}
	return 0, err
}

// explain tells the client why a command has not started.
func explain(s runtime.Streams, code int, cause error) (int, error) {
	if s.TTY && s.Stdout != nil {
		_, _ = fmt.Fprintf(s.Stdout, "muster: %v\r\n", cause) // The client may have left.
	} else if s.Stderr != nil {
		_, _ = fmt.Fprintf(s.Stderr, "muster: %v\n", cause)
	}
	return code, nil
}

// resolveUser reads the container's present accounts. Without them, only numbers name a user.
func (f containerFiles) resolveUser(ctx context.Context, name string) (specs.User, error) {
	var accounts execuser.Accounts
	err := f.enter(ctx, func(_ context.Context, root *rootfiles.Root) error {
		accounts.Passwd, _ = root.ReadFile("/etc/passwd", maxAccounts)
		accounts.Group, _ = root.ReadFile("/etc/group", maxAccounts)
		return nil
	})
	if err != nil && !errors.Is(err, errUnreachable) {
		return specs.User{}, err
	}
	return accounts.Resolve(name, f.spec.Process.User, f.grant)
}

func serveFiles(ctx context.Context, f containerFiles, r agentexec.FileRequest, s runtime.Streams) (int, error) {
	in := cmp.Or[io.Reader](s.Stdin, bytes.NewReader(nil))
	err := f.enter(ctx, func(ctx context.Context, root *rootfiles.Root) error {
		return root.Serve(ctx, r, in, cmp.Or(s.Stdout, io.Discard))
	})
	if err == nil || ctx.Err() != nil {
		return 0, ctx.Err()
	}
	if errors.Is(err, fs.ErrPermission) && !f.grant.Root {
		err = fmt.Errorf("%w for user %d; the copy cannot run as root: %s", err, f.spec.Process.User.UID, f.grant.Denial)
	}
	_, _ = fmt.Fprintln(cmp.Or(s.Stderr, io.Discard), err) // The client may have left.
	if errors.Is(err, errUnreachable) {
		return agentexec.Unsupported, nil
	}
	return agentexec.Failed, nil
}

// withIdleProgram provides agentexec.Idle to a container whose command it is.
func (r *Runtime) withIdleProgram(_ context.Context, _ oci.Client, _ *containers.Container, s *oci.Spec) error {
	if s.Process.Args[0] != agentexec.Idle || len(r.cfg.Reaper) == 0 {
		return nil
	}
	s.Process.Args = append([]string{agentexec.Idle}, r.cfg.Reaper[1:]...)
	s.Mounts = append(s.Mounts, specs.Mount{Destination: agentexec.Idle, Source: r.cfg.Reaper[0], Type: "bind", Options: []string{"bind", "ro"}})
	return nil
}
