// Package fence cuts a pod off from the network at a deadline. The kernel enforces the deadline, in the pod's
// network namespace, so it applies even if the agent hangs or has died.
package fence

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"time"

	"github.com/google/nftables"
	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/agent/runtime"
)

const (
	// lookupTimeout bounds a query of the container runtime.
	lookupTimeout = 2 * time.Second
	// idleTimeout is how long an unused socket stays open. The socket keeps its network namespace alive.
	idleTimeout = 30 * time.Second
)

// Fence implements replica.Fence.
type Fence struct {
	pod func(ctx context.Context, uid string) (runtime.Pod, error)

	mu   sync.Mutex
	open map[string]*namespace // by pod UID
}

// namespace is a socket in a pod's network namespace.
type namespace struct {
	conn *nftables.Conn
	idle *time.Timer
	// hooked is true if this socket has installed the base chains.
	hooked bool
}

// New returns a Fence that finds sandboxes with the runtime's method Pod.
func New(pod func(ctx context.Context, uid string) (runtime.Pod, error)) *Fence {
	return &Fence{pod: pod, open: map[string]*namespace{}}
}

// unfenceable explains why nftables in the pod's namespace would not stop its traffic.
type unfenceable string

func (e unfenceable) Error() string { return string(e) }

// Check implements replica.Fence.
func (f *Fence) Check(ctx context.Context, pod string) error {
	return f.withNamespace(ctx, pod, func(*namespace) error { return nil })
}

// Limit implements replica.Fence.
func (f *Fence) Limit(ctx context.Context, pod string, until time.Time) error {
	return f.withNamespace(ctx, pod, func(ns *namespace) error { return ns.limit(until) })
}

// Lift implements replica.Fence.
func (f *Fence) Lift(ctx context.Context, pod string) error {
	err := f.withNamespace(ctx, pod, (*namespace).lift)
	if errors.As(err, new(unfenceable)) {
		return nil
	}
	return err
}

// Forget must be called when a pod has a new network namespace.
func (f *Fence) Forget(pod string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.close(pod)
}

func (f *Fence) close(pod string) {
	if ns := f.open[pod]; ns != nil {
		ns.idle.Stop()
		_ = ns.conn.CloseLasting()
		delete(f.open, pod)
	}
}

func (f *Fence) withNamespace(ctx context.Context, pod string, do func(*namespace) error) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	ns := f.open[pod]
	if ns == nil {
		conn, err := f.connect(ctx, pod)
		if conn == nil {
			return err
		}
		ns = &namespace{conn: conn, idle: time.AfterFunc(idleTimeout, func() { f.Forget(pod) })}
		f.open[pod] = ns
	}
	ns.idle.Reset(idleTimeout)
	if err := do(ns); err != nil {
		f.close(pod)
		return fmt.Errorf("fence pod %s: %w", pod, err)
	}
	return nil
}

// connect returns no connection if the pod has no network namespace.
func (f *Fence) connect(ctx context.Context, uid string) (*nftables.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	pod, err := f.pod(ctx, uid)
	s := pod.Sandbox
	switch {
	case errors.Is(err, runtime.ErrNotFound):
		return nil, nil
	case err != nil || s.Name == "":
		return nil, err
	case s.NetNS == "":
		return nil, unfenceable(fmt.Sprintf("pod %s uses the host network, and cannot be fenced", s.Name))
	case s.Handler != "": // Runtimes such as gVisor and Kata bypass the namespace's packet filter.
		return nil, unfenceable(fmt.Sprintf("pod %s has a RuntimeClass, and cannot be fenced", s.Name))
	}
	file, err := os.Open(pod.Sandbox.NetNS)
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	defer file.Close()
	var fs unix.Statfs_t
	if err := unix.Fstatfs(int(file.Fd()), &fs); err != nil {
		return nil, err
	}
	if fs.Type != unix.NSFS_MAGIC {
		return nil, nil // After a reboot, only the mount point is left.
	}
	return nftables.New(nftables.AsLasting(), nftables.WithNetNSFd(int(file.Fd())))
}
