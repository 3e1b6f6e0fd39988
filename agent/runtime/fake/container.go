package fake

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/internal/linux/safedir"
)

// CreateAndStart implements runtime.Containers.
func (r *Runtime) CreateAndStart(_ context.Context, uid string, cfg runtime.ContainerConfig) (runtime.Container, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	p, ok := r.pods[uid]
	if !ok {
		return runtime.Container{}, fmt.Errorf("sandbox %s: %w", uid, runtime.ErrNotFound)
	}
	var kept *container
	for i, c := range p.containers {
		if c.Name != cfg.Name || c.Attempt != cfg.Attempt {
			continue
		}
		if cfg.Resume && c.State != runtime.Running {
			kept = c
			cfg.Command, cfg.Args, cfg.Env = c.cfg.Command, c.cfg.Args, c.cfg.Env
		} else if c.State != runtime.Created {
			return c.Container, nil
		}
		p.containers = slices.Delete(p.containers, i, i+1)
		break
	}
	if cfg.Resume && kept == nil {
		return runtime.Container{}, fmt.Errorf("container %s: %w", cfg.Name, runtime.ErrNotFound)
	}
	if _, ok := r.images[cfg.Image.Ref]; !ok {
		return runtime.Container{}, fmt.Errorf("image %s: %w", cfg.Image.Ref, runtime.ErrNotFound)
	}
	now := time.Now()
	c := &container{cfg: cfg, uid: uid, exited: make(chan struct{}), console: newConsole(cfg.Stdin),
		ID: fmt.Sprintf("%s-%s-%d", uid, cfg.Name, cfg.Attempt), Name: cfg.Name, Attempt: cfg.Attempt,
		State: runtime.Running, Pid: 1000, ImageRef: cfg.Image.Ref, ImageID: cfg.Image.RepoDigest, ImageConfigID: cfg.Image.ID,
		CreatedAt: now, StartedAt: now, Hash: cfg.Hash, LogPath: cfg.LogPath, Requirements: cfg.Requirements,
		Healthcheck: cfg.Healthcheck}
	if kept != nil {
		c.written = kept.written
	}
	p.containers = append(p.containers, c)
	return c.Container, r.run(c)
}

// run starts the program that the command names.
func (r *Runtime) run(c *container) error {
	words := append(append([]string{}, c.cfg.Command...), c.cfg.Args...)
	if len(words) == 0 {
		words = []string{"serve"}
	}
	number := 0
	if len(words) > 1 {
		number, _ = strconv.Atoi(words[1])
	}
	switch words[0] {
	case "serve", "ingress", "ignore-term", "linger":
	case "cat", "size":
		r.interact(c, words)
	case "sleep":
		r.after(c, time.Duration(number)*time.Second, 0)
	case "exit":
		r.after(c, 0, number)
	case "write":
		c.written = safedir.Size{Bytes: int64(number) << 10, Inodes: 1}
		r.after(c, 0, 0)
	case "print":
		r.after(c, 0, 0)
		return writeLog(c.LogPath, strings.Join(words[1:], " "))
	case "eat-memory":
		if c.cfg.Resources.MemoryBytes > 0 {
			c.timer = time.AfterFunc(time.Millisecond, func() {
				r.mu.Lock()
				defer r.mu.Unlock()
				r.exit(c, 137, true)
			})
		}
	default:
		c.State, c.FinishedAt, c.ExitCode, c.Pid = runtime.Exited, time.Now(), 128, 0
		c.Err = fmt.Sprintf("failed to create containerd task: exec: %q: executable file not found in $PATH", words[0])
		close(c.exited)
	}
	return nil
}

func (r *Runtime) after(c *container, d time.Duration, code int) {
	c.timer = time.AfterFunc(d, func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.exit(c, code, false)
	})
}

// exit is called with the lock held.
func (r *Runtime) exit(c *container, code int, oom bool) {
	if c.timer != nil {
		c.timer.Stop()
	}
	if c.State == runtime.Exited {
		return
	}
	c.State, c.FinishedAt, c.ExitCode, c.OOMKilled, c.Pid = runtime.Exited, time.Now(), code, oom, 0
	close(c.exited)
	for w := range r.watchers {
		w <- runtime.Event{PodUID: c.uid, ContainerID: c.ID}
	}
}

// Exec implements runtime.Containers. "exit N", "print WORDS" and "sleep N" are
// known, and "ready", which fails until SetReady.
func (r *Runtime) Exec(ctx context.Context, uid, id string, command []string, limit time.Duration) ([]byte, int, error) {
	r.mu.Lock()
	c := r.find(uid, id)
	if c == nil || c.State != runtime.Running {
		r.mu.Unlock()
		return nil, 0, fmt.Errorf("exec in container %s: %w", id, runtime.ErrNotFound)
	}
	ready := r.ready
	r.mu.Unlock()
	number := 0
	if len(command) > 1 {
		number, _ = strconv.Atoi(command[1])
	}
	switch command[0] {
	case "exit":
		return nil, number, nil
	case "write":
		c.written = safedir.Size{Bytes: int64(number) << 10, Inodes: 1}
		r.after(c, 0, 0)
	case "print":
		return []byte(strings.Join(command[1:], " ") + "\n"), 0, nil
	case "ready":
		if ready {
			return nil, 0, nil
		}
		return []byte("not ready\n"), 1, nil
	case "sleep":
		if limit > 0 {
			var release context.CancelFunc
			ctx, release = context.WithTimeoutCause(ctx, limit, runtime.ErrTimeout)
			defer release()
		}
		select {
		case <-time.After(time.Duration(number) * time.Second):
			return nil, 0, nil
		case <-c.exited:
			return nil, 137, nil
		case <-ctx.Done():
			return nil, 0, context.Cause(ctx)
		}
	}
	missing := fmt.Errorf("exec in container %s: exec: %q: executable file not found in $PATH", id, command[0])
	return nil, 0, &runtime.CommandError{Cause: missing}
}

// SetReady sets the result of the "ready" command.
func (r *Runtime) SetReady(ready bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.ready = ready
}

// Kill ends a running container as a crash would, with the given code.
func (r *Runtime) Kill(uid, name string, code int) {
	r.each(uid, name, func(c *container) { r.exit(c, code, false) })
}

// Unstart resets a container to Created, as if the agent had been killed before starting it.
func (r *Runtime) Unstart(uid, name string) {
	r.each(uid, name, func(c *container) { c.State, c.StartedAt, c.Pid = runtime.Created, time.Time{}, 0 })
}

// each calls do for every instance of a container, under the lock.
func (r *Runtime) each(uid, name string, do func(*container)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if p, ok := r.pods[uid]; ok {
		for _, c := range p.containers {
			if c.Name == name {
				do(c)
			}
		}
	}
}

func (r *Runtime) find(uid, id string) *container {
	if p, ok := r.pods[uid]; ok {
		for _, c := range p.containers {
			if c.ID == id {
				return c
			}
		}
	}
	return nil
}

// Stop implements runtime.Containers.
func (r *Runtime) Stop(ctx context.Context, uid, id string, grace time.Duration) error {
	r.mu.Lock()
	c := r.find(uid, id)
	if c == nil || c.State == runtime.Exited {
		r.mu.Unlock()
		return nil
	}
	program := ""
	if len(c.cfg.Command) > 0 {
		program = c.cfg.Command[0]
	}
	if program == "linger" && grace > 0 && c.timer == nil {
		seconds, _ := strconv.Atoi(c.cfg.Command[1])
		r.after(c, time.Duration(seconds)*time.Second, 0)
	}
	deaf := program == "ignore-term" || program == "sleep" || program == "linger"
	if !deaf && grace > 0 {
		r.exit(c, 143, false)
		r.mu.Unlock()
		return nil
	}
	r.mu.Unlock()
	timer := time.NewTimer(grace)
	defer timer.Stop()
	select {
	case <-c.exited:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	case <-timer.C:
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.exit(c, 137, false)
	return nil
}

// Signal implements runtime.Containers. SIGKILL ends any program, and SIGINT and SIGTERM end "serve". The programs log
// all other signals.
func (r *Runtime) Signal(_ context.Context, uid, id, signal string) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	c := r.find(uid, id)
	if c == nil || c.State != runtime.Running {
		return nil
	}
	words := slices.Concat(c.cfg.Command, c.cfg.Args, []string{"serve"})
	code, fatal := map[string]int{"SIGINT": 130, "SIGKILL": 137, "SIGTERM": 143}[signal]
	if fatal && (words[0] == "serve" || signal == "SIGKILL") {
		r.exit(c, code, false)
		return nil
	}
	return writeLog(c.LogPath, "got "+signal)
}

// Halt implements runtime.Containers. Call Reboot to simulate the rest of the shutdown.
func (r *Runtime) Halt(ctx context.Context, uid, id string, grace time.Duration) error {
	return r.Stop(ctx, uid, id, grace)
}

// Remove implements runtime.Containers.
func (r *Runtime) Remove(_ context.Context, uid, id string) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	p, ok := r.pods[uid]
	if !ok {
		return nil
	}
	for i, c := range p.containers {
		if c.ID == id {
			r.exit(c, 137, false)
			p.containers = append(p.containers[:i], p.containers[i+1:]...)
			return nil
		}
	}
	return nil
}
