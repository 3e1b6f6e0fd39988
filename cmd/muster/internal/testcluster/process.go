package testcluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/kubeconfig"
	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/internal/security/pki"
)

// Run starts a cluster, writes its kubeconfig to path or else to a temporary directory, and calls use. The context of use also ends if
// the cluster fails. Run then removes all files, and the caller must exit.
func Run(ctx context.Context, o Options, path string, use func(ctx context.Context, kubeconfig, tempDir string) error) error {
	if info, err := os.Lstat(path); err == nil && (!info.Mode().IsRegular() || (info.Size() > 0 && !slices.Equal(kubeconfig.Contexts(path), []string{name}))) {
		return fmt.Errorf("%s exists, and is not the kubeconfig of a test cluster: choose another path", path)
	}
	c := &cluster{Options: o}
	if !o.runs("namespace") { // No pod would find the default ServiceAccount.
		c.server.TestCluster.Plugins.Disabled = []string{"ServiceAccount"}
	}
	return c.serve(ctx, func(ctx context.Context) error {
		path, err := filepath.Abs(cmp.Or(path, filepath.Join(c.server.DataDir, "kubeconfig")))
		if err != nil {
			return err
		}
		admin, err := c.access(pki.AdminIdentity())
		if err != nil {
			return err
		}
		if err := kubeconfig.Write(path, admin); err != nil {
			return err
		}
		defer os.Remove(path)
		return use(ctx, path, c.server.DataDir)
	})
}

// serve runs the cluster in a temporary directory until use returns.
func (c *cluster) serve(parent context.Context, use func(context.Context) error) error {
	dir, err := lockedTempDir()
	if err != nil {
		return fmt.Errorf("create a temporary directory: %w: set TMPDIR to a writable directory", err)
	}
	defer dir.Close()
	defer os.RemoveAll(dir.Name())
	ctx, fail := context.WithCancelCause(parent)
	defer fail(nil)
	c.fail, c.server.DataDir = fail, dir.Name()
	if err = c.start(ctx); err == nil {
		err = use(ctx)
	} else if parent.Err() != nil {
		return fmt.Errorf("the test cluster stopped before it was ready: %w", context.Cause(parent))
	}
	if ctx.Err() != nil && parent.Err() == nil {
		return fmt.Errorf("the test cluster failed: %w", context.Cause(ctx))
	}
	return err
}

// lockedTempDir creates a directory that is locked while it is open. It first removes the directories of killed clusters.
func lockedTempDir() (*os.File, error) {
	const pattern = "muster-test-cluster-*.tmp"
	others, _ := filepath.Glob(filepath.Join(os.TempDir(), pattern)) // The cleanup is optional.
	for _, path := range others {
		if entries, _ := os.ReadDir(path); len(entries) == 0 { // Its cluster may be about to lock it.
			continue
		}
		if dir, err := lock(path); err == nil {
			_ = errors.Join(os.RemoveAll(path), dir.Close())
		}
	}
	path, err := os.MkdirTemp("", pattern)
	if err != nil {
		return nil, err
	}
	return lock(path)
}

func lock(path string) (*os.File, error) {
	dir, err := os.OpenFile(path, syscall.O_DIRECTORY|syscall.O_NOFOLLOW, 0)
	if err != nil {
		return nil, err
	}
	if err := syscall.Flock(int(dir.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		return nil, errors.Join(err, dir.Close())
	}
	return dir, nil
}

// WithParent returns a context that ends when a process has exited; 0 is no process. It polls, because macOS has no
// PR_SET_PDEATHSIG, and because Linux sends that signal when a thread of the parent ends.
func WithParent(ctx context.Context, pid int) context.Context {
	if pid == 0 {
		return ctx
	}
	ctx, cancel := context.WithCancelCause(ctx)
	direct := pid == os.Getppid() // A zombie accepts signals, but has no children.
	go func() {
		defer cancel(fmt.Errorf("the parent process %d has exited", pid))
		for !errors.Is(syscall.Kill(pid, 0), syscall.ESRCH) && (!direct || pid == os.Getppid()) && wait.Sleep(ctx, 200*time.Millisecond) {
		}
	}()
	return ctx
}
