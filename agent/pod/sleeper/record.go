package sleeper

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/pod/plan"
	"github.com/musterhq/muster/agent/pod/podspec"
	"github.com/musterhq/muster/agent/pod/runstate"
	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/internal/linux/durable"
)

// record is on disk before any container is stopped for sleep, so that no agent mistakes those exits for
// crashes. It is removed when all containers have started again.
type record struct {
	Containers map[string]plan.Sleeper `json:"containers"`
	// Over is true once the wake has ended. After a failed wake, some containers may not have started yet.
	Over bool `json:"over,omitempty"`
}

func recordOf(o *plan.Observed) record {
	r, latest := record{Containers: map[string]plan.Sleeper{}}, o.Latest()
	for _, c := range podspec.LongRunning(o.Pod) {
		r.Containers[c.Name] = plan.Sleeper{Attempt: latest[c.Name].Attempt, CreatedAt: latest[c.Name].CreatedAt}
	}
	return r
}

func (s *Sleeper) path() string { return filepath.Join(s.Dir, "sleep.json") }

// save stores a record, or removes it if it is empty. It need not survive a power loss, which ends the sleep.
func (s *Sleeper) save(r record) error {
	b, err := json.Marshal(r)
	switch {
	case err != nil:
	case r.Containers == nil:
		err = os.Remove(s.path())
		if errors.Is(err, os.ErrNotExist) {
			err = nil
		}
	default:
		err = durable.ReplaceFileNoSync(s.path(), b, 0o600)
	}
	if err != nil {
		return fmt.Errorf("record sleep: %w", err)
	}
	s.sleep.Record = r.Containers
	return nil
}

// Recall continues where the previous agent stopped. Only its first successful call has an effect.
func (s *Sleeper) Recall(state *runstate.State) error {
	if s.recalled {
		return nil
	}
	b, err := os.ReadFile(s.path())
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	var r record
	_ = json.Unmarshal(b, &r) // A power loss can truncate the file.
	s.sleep.Record, s.recalled = r.Containers, true
	o := plan.Observed{State: *state, Sleep: s.sleep}
	switch {
	case r.Containers == nil || r.Over || s.NewTrap == nil:
		s.Holds.markAwake()
	case len(o.Sleepers()) == len(r.Containers):
		s.sleep.Phase = plan.Asleep
		s.Holds.markDormant()
	default:
		s.sleep.Phase, s.sleep.WakeBegan = plan.Waking, time.Now()
		s.called.Store(true) // The previous agent may have held connections, whose clients retransmit.
	}
	return nil
}

// RetryWake makes a sleeper again of an instance that exited during the wake.
func (s *Sleeper) RetryWake(pod *corev1.Pod, c runtime.Container) error {
	next := maps.Clone(s.sleep.Record)
	next[c.Name] = plan.Sleeper{Attempt: c.Attempt, CreatedAt: c.CreatedAt, Fresh: true}
	if err := s.save(record{Containers: next}); err != nil {
		return err
	}
	s.Event(pod, corev1.EventTypeWarning, "FailedResume",
		"Container %s exited with code %d during the wake, and starts again without the files that it wrote outside volumes", c.Name, c.ExitCode)
	return nil
}

// RecordWakeOver tells the next agent that the wake has ended.
func (s *Sleeper) RecordWakeOver() error {
	return s.save(record{Containers: s.sleep.Record, Over: true})
}
