package pod

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/pod/podspec"
	"github.com/musterhq/muster/agent/pod/runstate"
	"github.com/musterhq/muster/agent/runtime"
)

// sleepRecord is on disk before any container is stopped for sleep, so that no agent mistakes those exits for
// crashes. It is removed when all containers have started again.
type sleepRecord struct {
	Containers map[string]sleeper `json:"containers"`
	// Over is true once the wake has ended. After a failed wake, some containers may not have started yet.
	Over bool `json:"over,omitempty"`
}

// sleeper identifies an instance that was stopped for sleep. Its successor has the same attempt and ID.
type sleeper struct {
	Attempt   int       `json:"attempt"`
	CreatedAt time.Time `json:"createdAt"`
	// Fresh is set for an instance that exited during the wake. Its successor starts with the image's files.
	Fresh bool `json:"fresh,omitempty"`
}

func recordOf(pod *corev1.Pod, latest map[string]runtime.Container) sleepRecord {
	r := sleepRecord{Containers: map[string]sleeper{}}
	for _, c := range podspec.LongRunning(pod) {
		r.Containers[c.Name] = sleeper{Attempt: latest[c.Name].Attempt, CreatedAt: latest[c.Name].CreatedAt}
	}
	return r
}

func (w *worker) sleepPath() string { return filepath.Join(w.Dir, "sleep.json") }

// saveSleep stores a record, or removes it if it is empty. It need not survive a power loss, which ends the sleep.
func (w *worker) saveSleep(r sleepRecord) error {
	name := w.sleepPath()
	b, err := json.Marshal(r)
	switch {
	case err != nil:
	case r.Containers == nil:
		if err = os.Remove(name); errors.Is(err, os.ErrNotExist) {
			err = nil
		}
	default:
		if err = os.WriteFile(name+".new", b, 0o600); err == nil {
			err = os.Rename(name+".new", name)
		}
	}
	if err != nil {
		return fmt.Errorf("record sleep: %w", err)
	}
	w.sleep.record = r
	return nil
}

// recallSleep continues where the previous agent stopped. It also ends the sleep of a pod that has lost its sandbox.
func (w *worker) recallSleep() error {
	s := &w.sleep
	if !s.recalled {
		b, err := os.ReadFile(w.sleepPath())
		if err != nil && !errors.Is(err, os.ErrNotExist) {
			return err
		}
		_ = json.Unmarshal(b, &s.record) // A power loss can truncate the file.
		switch s.recalled = true; {
		case s.record.Containers == nil || s.record.Over || w.cfg.NewTrap == nil:
			w.markAwake()
		case len(w.sleepers()) == len(s.record.Containers):
			s.phase = asleep
			w.markDormant()
		default:
			s.phase, s.wakeBegan = waking, time.Now()
			s.called.Store(true) // The previous agent may have held connections, whose clients retransmit.
		}
	}
	if !w.state.Sandbox.Ready {
		w.endSleep()
	}
	return nil
}

// sleepers returns the containers that were stopped for sleep, and have not started again.
func (w *worker) sleepers() map[string]sleeper {
	if w.sleep.record.Containers == nil {
		return nil
	}
	out, latest := map[string]sleeper{}, w.state.Latest()
	for name, s := range w.sleep.record.Containers {
		l := latest[name] // An absent container looks like one that was only created.
		if l.Attempt < s.Attempt || l.Attempt == s.Attempt && (l.State == runtime.Created || l.CreatedAt.Equal(s.CreatedAt)) {
			out[name] = s
		}
	}
	return out
}

// decide returns the plan for the pod's current state.
func (w *worker) decide(pod *corev1.Pod) plan {
	if w.sleep.record.Containers == nil {
		return decide(pod, w.state.State, w.remainingBackoff, w.up)
	}
	return decideWithSleepers(pod, w.state.State, w.sleepers(), w.sleep.phase, w.remainingBackoff, w.up)
}

// decideWithSleepers is decide for a pod that sleeps or wakes. A sleeper looks like a container that was never
// started, so it starts without a backoff and with the same attempt. It is pure.
func decideWithSleepers(pod *corev1.Pod, state runstate.State, sleepers map[string]sleeper, phase sleepPhase, wait remainingBackoff, up started) plan {
	state.Containers = slices.DeleteFunc(slices.Clone(state.Containers), func(c runtime.Container) bool {
		s, sleeps := sleepers[c.Name]
		return sleeps && c.Attempt == s.Attempt
	})
	for name, s := range sleepers {
		state.Containers = append(state.Containers, runtime.Container{Name: name, Attempt: s.Attempt, State: runtime.Created})
	}
	// Sleepers start in order, each after the sidecars before it. decide would not wait for a sidecar that
	// precedes a completed init container.
	latest, mayStart := state.Latest(), map[string]bool{}
	for _, c := range podspec.LongRunning(pod) {
		mayStart[c.Name] = phase != asleep
		if l := latest[c.Name]; podspec.IsInit(pod, c.Name) && (l.State != runtime.Running || !up(c, l.ID)) {
			break
		}
	}
	p := decide(pod, state, wait, up)
	p.initialized = true
	p.start = slices.DeleteFunc(p.start, func(s starting) bool {
		if _, sleeps := sleepers[s.container.Name]; sleeps {
			return !mayStart[s.container.Name]
		}
		return phase != awake && podspec.Container(pod, s.container.Name) == nil // An ephemeral container may need its target.
	})
	return p
}
