// Package fake is a container runtime without processes, for tests in virtual time. Its images have these
// programs: "sleep N" exits after N seconds, "exit N" exits immediately with that code, "serve" and "ingress"
// run until SIGTERM, "ignore-term" until SIGKILL, "linger N" until N seconds after SIGTERM, "print WORDS"
// writes a line and exits, "write N" writes a file of N KiB, and "eat-memory" is OOM-killed if it has a
// memory limit. Any other program is not found.
package fake

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"sort"
	"sync"
	"time"

	"github.com/distribution/reference"

	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/internal/linux/safedir"
)

// Runtime implements runtime.Runtime. It outlives the agent that uses it, as
// containers do.
type Runtime struct {
	mu       sync.Mutex
	pods     map[string]*pod
	images   map[string]runtime.Image
	registry map[string]bool
	loaded   map[string]int      // number of loads
	volumes  map[string][]string // VOLUMEs of each image
	users    map[string]string   // USER of each image
	pulls    int
	pullTime time.Duration
	disk     int64
	ready    bool
	watchers map[chan runtime.Event]struct{}
	ports    map[portKey]func(net.Conn)
}

type pod struct {
	sandbox    runtime.Sandbox
	containers []*container
	resizes    []Resize
}

type container struct {
	runtime.Container
	cfg    runtime.ContainerConfig
	uid    string
	timer  *time.Timer
	exited chan struct{}
	memory int64 // bytes in use
	// cores is the CPU usage since the time since, and spent the CPU time before.
	cores float64
	since time.Time
	spent time.Duration
	// written is the size of the writable layer.
	written safedir.Size
	// console serves attached clients.
	console *console
}

var _ runtime.Runtime = (*Runtime)(nil)

// New returns a runtime that can pull the given images. None is present yet.
func New(registry ...string) *Runtime {
	r := &Runtime{
		pods: map[string]*pod{}, images: map[string]runtime.Image{},
		registry: map[string]bool{}, loaded: map[string]int{}, users: map[string]string{}, volumes: map[string][]string{},
		disk: 1 << 40, watchers: map[chan runtime.Event]struct{}{},
		ports: map[portKey]func(net.Conn){},
	}
	r.Publish(registry...)
	return r
}

// Publish adds images to the registry.
func (r *Runtime) Publish(refs ...string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, ref := range refs {
		r.registry[normal(ref)] = true
	}
}

// Load adds images to those that were loaded into the cluster. Each call changes their content.
func (r *Runtime) Load(refs ...string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, ref := range refs {
		r.loaded[normal(ref)]++
	}
}

func normal(ref string) string {
	named, err := reference.ParseDockerRef(ref)
	if err != nil {
		return ref
	}
	return named.String()
}

// Version implements runtime.Runtime.
func (r *Runtime) Version(context.Context) (string, error) { return "fake://1.0.0", nil }

// Handlers implements runtime.Runtime.
func (r *Runtime) Handlers(context.Context) []runtime.Handler {
	return []runtime.Handler{{RecursiveReadOnly: true}, {Name: "runc", RecursiveReadOnly: true}}
}

// Pods implements runtime.Sandboxes.
func (r *Runtime) Pods(context.Context) ([]runtime.Pod, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	var out []runtime.Pod
	for _, p := range r.pods {
		out = append(out, p.snapshot())
	}
	sort.Slice(out, func(i, j int) bool { return out[i].Sandbox.CreatedAt.Before(out[j].Sandbox.CreatedAt) })
	return out, nil
}

// Pod implements runtime.Sandboxes.
func (r *Runtime) Pod(_ context.Context, uid string) (runtime.Pod, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	p, ok := r.pods[uid]
	if !ok {
		return runtime.Pod{}, fmt.Errorf("pod %s: %w", uid, runtime.ErrNotFound)
	}
	return p.snapshot(), nil
}

func (p *pod) snapshot() runtime.Pod {
	out := runtime.Pod{Sandbox: p.sandbox}
	for _, c := range p.containers {
		out.Containers = append(out.Containers, c.Container)
	}
	return out
}

// EnsureSandbox implements runtime.Sandboxes.
func (r *Runtime) EnsureSandbox(_ context.Context, s runtime.SandboxConfig) (runtime.Sandbox, error) {
	if s.Handler != "" && s.Handler != "runc" {
		return runtime.Sandbox{}, fmt.Errorf("failed to get sandbox runtime: no runtime for %q is configured", s.Handler)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	p, ok := r.pods[s.PodUID]
	if ok && p.sandbox.Ready {
		return p.sandbox, nil
	}
	if !ok {
		p = &pod{}
		r.pods[s.PodUID] = p
	}
	p.sandbox = runtime.Sandbox{
		PodUID: s.PodUID, Namespace: s.Namespace, Name: s.Name, ID: "sandbox-" + s.PodUID, Handler: s.Handler, CgroupPath: s.CgroupParent + "/pod" + s.PodUID,
		CreatedAt: time.Now(), Annotations: s.Annotations, Resources: s.Resources, Ready: true,
	}
	if !s.HostNetwork {
		p.sandbox.NetNS = "/fake/" + s.PodUID
	}
	return p.sandbox, nil
}

// Reboot simulates a reboot: all containers are lost, and the sandboxes must be recreated.
func (r *Runtime) Reboot() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, p := range r.pods {
		p.sandbox.Ready = false
		for _, c := range p.containers {
			if c.State != runtime.Exited {
				c.Lost = true
				r.exit(c, 255, false)
			}
			c.Former = true
		}
	}
}

// RemoveSandbox implements runtime.Sandboxes.
func (r *Runtime) RemoveSandbox(_ context.Context, uid string) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if p, ok := r.pods[uid]; ok {
		for _, c := range p.containers {
			r.exit(c, 137, false)
		}
		delete(r.pods, uid)
	}
	return nil
}

// Events implements runtime.Containers.
func (r *Runtime) Events(ctx context.Context, yield func(runtime.Event)) error {
	ch := make(chan runtime.Event, 1024)
	r.mu.Lock()
	r.watchers[ch] = struct{}{}
	r.mu.Unlock()
	defer func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		delete(r.watchers, ch)
	}()
	yield(runtime.Event{})
	for {
		select {
		case e := <-ch:
			yield(e)
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func writeLog(path, text string) error {
	if path == "" {
		return nil
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	f, err := os.OpenFile(path, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o640)
	if err != nil {
		return err
	}
	if _, err := fmt.Fprintf(f, "%s stdout F %s\n", time.Now().Format(time.RFC3339Nano), text); err != nil {
		return err
	}
	return f.Close()
}
