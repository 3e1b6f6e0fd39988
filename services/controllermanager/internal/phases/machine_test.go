package phases_test

import (
	"strings"
	"testing"
	"time"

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
	m.Judge(phases.Facts{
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
	if m.Hold(""); m.State.Held() || m.State.Message != "Aborted." {
		t.Errorf("released: %s", m.State)
	}
}
