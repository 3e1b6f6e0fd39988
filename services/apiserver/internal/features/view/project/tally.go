package project

import (
	"fmt"

	viewv1 "github.com/musterhq/muster/proto/muster/view/v1"
	"github.com/musterhq/muster/services/apiserver/internal/features/diagnosis/health"
)

const (
	inactive    = viewv1.Health_HEALTH_INACTIVE
	healthy     = viewv1.Health_HEALTH_HEALTHY
	progressing = viewv1.Health_HEALTH_PROGRESSING
	degraded    = viewv1.Health_HEALTH_DEGRADED
	failing     = viewv1.Health_HEALTH_FAILING
)

// Condition is a health with its status word.
type Condition struct {
	Health viewv1.Health
	Status string
}

// These are the status words of a workload whose pods are being created, or still run although it asks for none.
const (
	Starting = "Starting"
	Stopping = "Stopping"
)

// UpdateFailing is the status word of a workload whose previous pods still work, and whose new pods do not.
const UpdateFailing = "UpdateFailing"

// Count says how many of the pods or services that are expected to work do so. For a Job, it has the completions.
type Count struct{ Ready, Desired int32 }

// String returns the count as "2/3".
func (c Count) String() string { return fmt.Sprintf("%d/%d", c.Ready, c.Desired) }

// Text is String, or "" if nothing is expected to work.
func (c Count) Text() string {
	if c.Desired <= 0 {
		return ""
	}
	return Count{min(max(c.Ready, 0), c.Desired), c.Desired}.String()
}

// Service is the state of a workload in an application.
type Service struct {
	Condition
	Pods Count
	// Ready is true if the workload does its work, apart from failed requests.
	Ready bool
	// Stopped is true if a user has stopped the workload, and it has not been scaled up since.
	Stopped bool
	// OneOff is true for `muster compose run`, whose user has seen the result.
	OneOff bool
	// Job is true for a workload that runs once.
	Job bool
}

// WithMarks applies what a Compose project says about the workload. marks may be nil.
func (s Service) WithMarks(marks *Marks) Service {
	if marks == nil {
		return s
	}
	s.OneOff = marks.OneOff
	isOver := s.Health == inactive || s.isFailedJob() // A stop can make a Job fail.
	if !marks.Stopped || (!isOver && s.Status != Stopping) {
		return s
	}
	if isOver {
		s.Condition = Condition{inactive, health.Stopped}
	}
	s.Pods = Count{}
	s.Ready = false
	s.Stopped = true
	return s
}

func (s Service) isFailedJob() bool { return s.Job && s.Health == failing }

// Tally combines the services of a project, for both its status word and its count. The zero value has none.
type Tally struct {
	worst Condition
	// The services that have finished or are scaled to zero are in none of the counts.
	ready, unready, failedJobs, stopped int32
}

// Add counts a service.
func (t *Tally) Add(s Service) {
	switch {
	case s.OneOff:
		return
	case s.Stopped && s.Health == inactive:
		t.stopped++
	case s.Ready:
		t.ready++
	case s.isFailedJob():
		t.failedJobs++
	case s.Health != inactive:
		t.unready++
	}
	if s.Health > t.worst.Health {
		t.worst = s.Condition
	}
}

// Services counts the ready services.
func (t Tally) Services() Count {
	return Count{t.ready, t.ready + t.unready + t.failedJobs + t.stopped}
}

// Condition combines the services with the condition of the last deployment, which may be zero.
func (t Tally) Condition(deployment Condition) Condition {
	c := t.ofServices()
	switch {
	case c == Condition{} && deployment == Condition{}:
		return Condition{inactive, "NotDeployed"}
	case c == Condition{} && deployment.Health == healthy: // The workloads may have been deleted since.
		return Condition{inactive, "NoServices"}
	case c == Condition{}, deployment.Health > max(c.Health, healthy):
		return deployment
	case c.Health == healthy && deployment.Health == inactive: // The services run, but get no updates.
		return Condition{healthy, deployment.Status}
	}
	return c
}

func (t Tally) ofServices() Condition {
	switch {
	case t.stopped > 0 && t.ready+t.unready == 0:
		return Condition{inactive, health.Stopped}
	case t.worst.Health != healthy:
		return t.worst
	case t.stopped > 0:
		return Condition{healthy, "PartlyStopped"}
	}
	return Condition{healthy, "Ready"}
}
