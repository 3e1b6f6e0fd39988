package phases

import (
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/rollout"
	"github.com/musterhq/muster/services/controllermanager/internal/verdict"
)

// Side is one revision of a workload.
type Side struct {
	Pods []*corev1.Pod
	Spec *corev1.PodSpec
}

// MaxQuotedBytes limits a text that the state quotes from another component, such as a webhook.
const MaxQuotedBytes = 300

// Rejection is why the API server rejects new pods.
type Rejection struct {
	Cause   rollout.RejectionCause
	Message string
	Since   time.Time
}

// Facts is what an adapter reports about its workload.
type Facts struct {
	New, Stable Side
	// Rejection is zero unless the API server rejects new pods.
	Rejection Rejection
	// Available reports whether the new revision has the available pods that the current step needs.
	Available func() bool
	// Measure returns the results of the checks of traffic and of the query.
	Measure func() []rollout.Result
	// Idle means that the workload has no replicas.
	Idle bool
	// Held means that the workload must keep pods of other revisions.
	Held bool
	// MayDropSurge means that stable pods may be removed first if the new pods lack capacity.
	MayDropSurge bool
	// Overdue describes a missed progress deadline, or is empty.
	Overdue string
}

// Evaluate runs the checks, and then fails or advances a rollout that has no verdict.
func (m *Machine) Evaluate(f Facts) {
	s := m.State
	if s.Phase.Final() {
		return
	}
	if s.Phase == rollout.Observing && interrupted(f, s.Since.Time) {
		m.Enter(rollout.Starting)
	}
	s.Results = m.check(f)
	outcome, deciding := verdict.Overall(s.Results)
	switch {
	case outcome == rollout.Failing:
		m.fail(m.Policy.Halt, "a check failed: "+describe(deciding))
	case m.Paused:
		s.SetMessage("The Deployment is paused. The checks continue.")
	case m.missedDeadline(f):
		m.fail(m.Policy.Halt, f.Overdue)
	default:
		if s.Phase != rollout.Promoting {
			m.advance(f, outcome)
		}
		promoted := s.Phase == rollout.Promoting && m.complete(f, outcome) && !f.Held
		if promoted && m.Passed(m.Clock().Current()) {
			m.Succeed("The rollout succeeded.")
		} else {
			s.SetMessage(m.waitingFor(f))
		}
	}
}

// interrupted reports whether there has been a time since start in which no node reported on a new pod.
func interrupted(f Facts, start time.Time) bool {
	since, reported := verdict.AnyReportedSince(f.New.Pods)
	if !reported {
		return !f.Available() // While the counts lag behind the pods, the observation would begin again immediately.
	}
	return since.After(start)
}

// missedDeadline reports whether the revision is the cause of a missed progress deadline. After a reboot, a pod first
// gets its ready timeout.
func (m *Machine) missedDeadline(f Facts) bool {
	if f.Overdue == "" || Blocked(m.State) {
		return false
	}
	for _, pod := range f.New.Pods {
		since, reported := verdict.ReportedSince(pod)
		if !reported || !m.Passed(since.Add(m.Policy.Checks.ReadyTimeout)) {
			return false
		}
	}
	return m.Passed(m.Clock().Current())
}

// advance moves through the phases of a step.
func (m *Machine) advance(f Facts, outcome rollout.Outcome) {
	s := m.State
	step := m.Policy.Steps[s.Step]
	switch {
	case m.requested(rollout.PromoteFull):
		m.endStep(s.Steps, "was promoted by a user, who skipped the remaining steps")
	case m.requested(rollout.Promote):
		m.endStep(s.Step+1, "was promoted by a user")
	case f.Idle && s.Phase != rollout.Starting:
		m.Enter(rollout.Starting) // Time without pods must not count as observation.
	case s.Phase == rollout.Starting && !f.Available():
	case step.Manual && s.Phase != rollout.AwaitingApproval:
		m.Enter(rollout.AwaitingApproval)
		m.Event(corev1.EventTypeNormal, "RolloutAwaitingApproval", `Step %d of %d of %s awaits approval: run "muster rollout promote"`,
			s.Step+1, s.Steps, m.Name)
	case !step.Manual && s.Phase != rollout.Observing:
		m.Enter(rollout.Observing)
	}
	if s.Phase == rollout.Observing {
		s.Until = metav1.NewTime(s.Since.Add(step.Duration))
		end := m.Clock().Deadline(s.Since.Time, step.Duration)
		recovered := verdict.Recovered(f.New.Pods, step.Duration, m.Clock())
		if m.Passed(end) && m.Passed(recovered) && f.Available() && outcome != rollout.Unknown {
			m.endStep(s.Step+1, "passed")
		}
	}
}

func (m *Machine) endStep(next int, how string) {
	s := m.State
	m.Event(corev1.EventTypeNormal, "RolloutStepCompleted", "Step %d of %d of %s %s. %s",
		s.Step+1, s.Steps, m.Name, how, describe(s.Results...))
	m.skipTo(next)
}

// complete reports whether a promotion is over. Blue-green must have switched, and keeps the previous pods for a time,
// but not while the new pods wait for the capacity that those pods occupy.
func (m *Machine) complete(f Facts, outcome rollout.Outcome) bool {
	s := m.State
	if s.Strategy != rollout.BlueGreen {
		return f.Available()
	}
	if s.Weight() != 100 {
		return false
	}
	if s.Until.IsZero() {
		s.Until = metav1.NewTime(s.Shifted.Add(m.Policy.SwitchBack))
	}
	switchBackOver := m.returning() || m.Passed(s.Until.Time)
	switch {
	case m.requested(rollout.Promote, rollout.PromoteFull):
		return true
	case !switchBackOver:
		return false
	case Blocked(s):
		return true
	}
	conclusive := m.returning() || outcome != rollout.Unknown
	return f.Available() && conclusive
}

// waitingFor describes a rollout without a verdict. It has no measurements, because each change costs a write.
func (m *Machine) waitingFor(f Facts) string {
	s := m.State
	outcome, result := verdict.Overall(s.Results)
	timeIsUp := !s.Until.IsZero() && !m.Now.Before(s.Until.Time)
	what := "checking the new pods"
	switch {
	case f.Idle:
		what = "waiting for the Deployment to have replicas"
	case Blocked(s):
		what = "waiting for capacity, because new pods cannot be created or scheduled"
	case !f.Available() || s.Phase == rollout.Starting:
		what = "waiting for the new pods to become available"
	case s.Phase == rollout.AwaitingApproval:
		what = `awaiting approval with "muster rollout promote"`
	case outcome == rollout.Unknown && timeIsUp:
		what = "waiting for a result of the " + result.Check + " check"
	case s.Weight() == 100:
		what = "the new pods have the traffic, and the previous pods are kept for a switch back"
	}
	if s.Phase == rollout.Promoting {
		return "Promoting: " + what + "."
	}
	return fmt.Sprintf("Step %d of %d: %s.", s.Step+1, s.Steps, what)
}
