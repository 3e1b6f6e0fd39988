package combined_test

import (
	"context"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/musterhq/muster/agent/pod"
	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/agent/runtime/fake"
)

// application is a container runtime whose containers behave as the releases in their environment say.
type application struct{ *fake.Runtime }

func variable(config runtime.ContainerConfig, name string) release {
	for _, entry := range config.Env {
		if value, ok := strings.CutPrefix(entry, name+"="); ok {
			return release(value)
		}
	}
	return ""
}

func behaves(config runtime.ContainerConfig, behaviour string) bool {
	return variable(config, "VERSION").is(behaviour) || variable(config, "CONFIG").is(behaviour)
}

func (a application) CreateAndStart(ctx context.Context, uid string, config runtime.ContainerConfig) (runtime.Container, error) {
	switch oneShot := variable(config, "ONE_SHOT") != ""; {
	case behaves(config, "crash"), oneShot && behaves(config, "late"):
		config.Command = []string{"exit", "1"}
	case oneShot && !behaves(config, "unready"):
		config.Command = []string{"sleep", "1"}
	case behaves(config, "late"):
		config.Command = []string{"sleep", "7"}
	case variable(config, "VERSION") != "":
		config.Command = []string{"linger", "1"}
	}
	return a.Runtime.CreateAndStart(ctx, uid, config)
}

// Exec is the readiness probe.
func (a application) Exec(ctx context.Context, uid, id string, _ []string, limit time.Duration) ([]byte, int, error) {
	// A health check has no initial delay, and no pod may become ready within a tick.
	pod, _ := a.Pod(ctx, uid)
	starting := slices.ContainsFunc(pod.Containers, func(c runtime.Container) bool {
		return c.ID == id && c.Healthcheck != nil && time.Since(c.StartedAt) < 2*time.Second
	})
	code := when(starting, "1", "0")
	if config := a.Config(uid, "c"); behaves(config, "unready") || behaves(config, "crash") {
		code = "1"
	}
	return a.Runtime.Exec(ctx, uid, id, []string{"exit", code}, limit)
}

// traps has the traps of the pods that may sleep, by UID.
type traps struct{ byPod sync.Map }

func (t *traps) create(netns string, wake func()) pod.Trap {
	created := &trap{wake: wake, last: time.Now()}
	t.byPod.Store(path.Base(netns), created)
	return created
}

// connect is a client's connection to a pod.
func (t *traps) connect(uid string) {
	if found, ok := t.byPod.Load(uid); ok {
		found.(*trap).connect()
	}
}

// trap implements pod.Trap.
type trap struct {
	wake func()

	mu    sync.Mutex
	last  time.Time
	armed bool
}

func (t *trap) connect() {
	t.mu.Lock()
	t.last = time.Now()
	armed := t.armed
	t.mu.Unlock()
	if armed {
		t.wake()
	}
}

func (t *trap) IdleSince(time.Time) (time.Time, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.last, nil
}

func (t *trap) set(armed bool) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.armed = armed
	return nil
}

func (t *trap) Arm() (bool, error)       { return true, t.set(true) }
func (t *trap) Adopt() error             { return t.set(true) }
func (t *trap) Listening() (bool, error) { return true, nil }
func (t *trap) Release() error           { return t.set(false) }
func (t *trap) Remove() error            { return t.set(false) }
func (t *trap) Close()                   { _ = t.set(false) }
