package phases_test

import (
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/rollout"
	"github.com/musterhq/muster/services/controllermanager/internal/phases"
)

func TestOnlyARecentlyStableRevisionSkipsTheSteps(t *testing.T) {
	now := time.Unix(1e9, 0)
	for name, tc := range map[string]struct {
		stable string
		phase  rollout.Phase
		age    time.Duration
		own    *rollout.State
		skips  bool
	}{
		"the previous revision":  {"v2", rollout.Succeeded, 100 * time.Hour, nil, true},
		"replaced recently":      {"v3", rollout.Succeeded, time.Hour, nil, true},
		"replaced long ago":      {"v3", rollout.Succeeded, 25 * time.Hour, nil, false},
		"never replaced":         {"v3", rollout.RolledBack, time.Hour, nil, false},
		"its last return failed": {"v2", rollout.Succeeded, time.Hour, &rollout.State{Phase: rollout.RolledBack}, false},
	} {
		m := phases.Machine{Output: new(phases.Output), Policy: &rollout.Policy{Steps: make([]rollout.Step, 2)}, Name: "v1", State: tc.own, Now: now}
		m.Begin(tc.stable, map[string]*rollout.State{"v2": {Phase: tc.phase, Stable: "v1", Since: metav1.NewTime(now.Add(-tc.age))}})
		if skips := m.State.Phase == rollout.Promoting; skips != tc.skips {
			t.Errorf("%s: %s", name, m.State)
		}
	}
}

func TestReturnIgnoresTheMeasurementsOfTheFault(t *testing.T) {
	m := phases.Machine{Output: new(phases.Output), Policy: &rollout.Policy{Steps: make([]rollout.Step, 1)}, Name: "v1"}
	m.Begin("v2", map[string]*rollout.State{"v2": {Phase: rollout.Succeeded, Stable: "v1"}})
	m.Evaluate(phases.Facts{
		Available: func() bool { return true },
		Measure:   func() []rollout.Result { return []rollout.Result{{Check: "Query", Outcome: rollout.Failing}} },
	})
	if m.State.Phase != rollout.Succeeded {
		t.Error(m.State)
	}
}

func TestHoldEndsWithItsReason(t *testing.T) {
	m := phases.Machine{Output: new(phases.Output), State: &rollout.State{Message: "Aborted."}}
	m.Hold("one")
	m.Hold("two")
	if s := m.State; !s.Held() || strings.Contains(s.Message, "one") || !strings.HasSuffix(s.Message, "because two.") {
		t.Errorf("held: %s", s)
	}
	m.Hold("")
	if m.State.Held() || m.State.Message != "Aborted." {
		t.Errorf("released: %s", m.State)
	}
}

func TestCauseOfARejectionDecides(t *testing.T) {
	start := time.Unix(1e9, 0)
	for cause, want := range map[rollout.RejectionCause]rollout.Phase{
		rollout.Denied:        rollout.RolledBack,
		rollout.QuotaExceeded: rollout.Starting,
		"":                    rollout.Starting,
	} {
		m := phases.Machine{Output: new(phases.Output), Policy: &rollout.Policy{Steps: make([]rollout.Step, 1)}, Name: "v2", Now: start}
		m.Begin("v1", nil)
		m.Evaluate(phases.Facts{
			Rejection: phases.Rejection{Cause: cause, Message: "any wording", Since: start},
			Available: func() bool { return false },
			Measure:   func() []rollout.Result { return nil },
		})
		if m.State.Phase != want {
			t.Errorf("cause %q: %s", cause, m.State)
		}
	}
}

func TestOutageOfTheServersFailsNoRollout(t *testing.T) {
	start := time.Unix(1e9, 0)
	stale := &corev1.Pod{Status: corev1.PodStatus{Conditions: []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionFalse}}}}
	for sinceElection, want := range map[time.Duration]rollout.Phase{9 * time.Second: rollout.Starting, 10 * time.Second: rollout.RolledBack} {
		policy := &rollout.Policy{Steps: make([]rollout.Step, 1), Checks: rollout.Checks{ReadyTimeout: time.Minute}}
		m := phases.Machine{Output: new(phases.Output), Policy: policy, Name: "v2", Now: start}
		m.Begin("v1", nil)
		m.Elected = start.Add(time.Hour)
		m.Now = m.Elected.Add(sinceElection)
		m.Evaluate(phases.Facts{
			New: phases.Side{Pods: []*corev1.Pod{stale}}, Overdue: "it made no progress",
			Available: func() bool { return false }, Measure: func() []rollout.Result { return nil },
		})
		if m.State.Phase != want {
			t.Errorf("%v after the election: %s", sinceElection, m.State)
		}
	}
}

func TestRestartDelaysTheEndOfAStep(t *testing.T) {
	start := time.Unix(1e9, 0)
	restart := metav1.NewTime(start.Add(3 * time.Second))
	pod := &corev1.Pod{Status: corev1.PodStatus{Conditions: []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}}}
	facts := phases.Facts{
		New:       phases.Side{Pods: []*corev1.Pod{pod}},
		Available: func() bool { return true },
		Measure:   func() []rollout.Result { return nil },
	}
	policy := &rollout.Policy{Steps: []rollout.Step{{Duration: 5 * time.Second}}, Checks: rollout.Checks{MaxRestarts: 1}}
	m := phases.Machine{Output: new(phases.Output), Policy: policy, Name: "v2", Now: start}
	m.Begin("v1", nil)
	m.Evaluate(facts)
	pod.Status.ContainerStatuses = []corev1.ContainerStatus{{
		RestartCount:         1,
		State:                corev1.ContainerState{Running: &corev1.ContainerStateRunning{StartedAt: restart}},
		LastTerminationState: corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{ExitCode: 3, FinishedAt: restart}},
	}}
	for i, want := range []rollout.Phase{rollout.Observing, rollout.Succeeded} {
		m.Now = restart.Add(time.Duration(4+i) * time.Second)
		m.Evaluate(facts)
		if m.State.Phase != want {
			t.Errorf("%d seconds after the restart: %s", 4+i, m.State)
		}
	}
}
