package fake

import (
	"context"
	"fmt"
	"time"

	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/internal/linux/safedir"
)

// Usage implements runtime.Sandboxes.
func (r *Runtime) Usage(_ context.Context, uid string) (pod runtime.Usage, containers map[string]runtime.Usage, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	p, ok := r.pods[uid]
	if !ok {
		return pod, nil, fmt.Errorf("sandbox %s: %w", uid, runtime.ErrNotFound)
	}
	containers = map[string]runtime.Usage{}
	for _, c := range p.containers {
		if c.State == runtime.Running {
			containers[c.ID] = runtime.Usage{CPU: c.cpu(), Memory: c.memory, WorkingSet: c.memory, Processes: 1}
			pod.Memory, pod.WorkingSet, pod.Processes = pod.Memory+c.memory, pod.WorkingSet+c.memory, pod.Processes+1
			pod.CPU += c.cpu()
		}
	}
	return pod, containers, nil
}

// Traffic implements runtime.Sandboxes.
func (r *Runtime) Traffic(_ context.Context, uid string) ([]runtime.Traffic, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	p, ok := r.pods[uid]
	if !ok {
		return nil, fmt.Errorf("sandbox %s: %w", uid, runtime.ErrNotFound)
	}
	if p.sandbox.NetNS == "" {
		return nil, nil
	}
	return []runtime.Traffic{{Interface: "eth0"}}, nil
}

// Use sets a container's memory usage.
func (r *Runtime) Use(uid, name string, bytes int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, c := range r.pods[uid].containers {
		if c.Name == name {
			c.memory = bytes
		}
	}
}

// Work sets a container's CPU usage, in cores.
func (r *Runtime) Work(uid, name string, cores float64) {
	r.each(uid, name, func(c *container) { c.spent, c.cores, c.since = c.cpu(), cores, time.Now() })
}

// cpu returns the container's CPU time.
func (c *container) cpu() time.Duration {
	return c.spent + time.Duration(c.cores*float64(time.Since(c.since)))
}

// WritableLayers implements runtime.Sandboxes.
func (r *Runtime) WritableLayers(_ context.Context, uid string) (map[string]safedir.Size, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	out := map[string]safedir.Size{}
	if p, ok := r.pods[uid]; ok {
		for _, c := range p.containers { // oldest first
			out[c.Name] = c.written
		}
	}
	return out, nil
}

// Write sets the size of a container's writable layer.
func (r *Runtime) Write(uid, name string, bytes int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, c := range r.pods[uid].containers {
		if c.Name == name {
			c.written = safedir.Size{Bytes: bytes, Inodes: 1}
		}
	}
}

// WriteAll sets the size of every container's writable layer.
func (r *Runtime) WriteAll(bytes int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, p := range r.pods {
		for _, c := range p.containers {
			c.written = safedir.Size{Bytes: bytes, Inodes: 1}
		}
	}
}
