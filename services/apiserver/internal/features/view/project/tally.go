package project

import (
	"strconv"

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

// Service is the state of a workload in a project.
type Service struct {
	Condition
	// Ready is true if the workload is healthy, apart from failed requests.
	Ready bool
	// Stopped is true if a user has stopped the workload, and it has not been scaled up since.
	Stopped bool
	// OneOff is true for `muster compose run`, whose user has seen the result.
	OneOff bool
	// Job is true for a workload that runs once.
	Job bool
}

// NewService returns the state of a workload.
func NewService(c Condition, marks *Marks, job bool) Service {
	s := Service{Condition: c, OneOff: marks.OneOff, Job: job}
	if marks.Stopped && (c.Health == inactive || s.isFailedJob()) { // A stop can make a Job fail.
		s.Condition = Condition{inactive, health.Stopped}
		s.Stopped = true
	}
	return s
}

func (s Service) isFailedJob() bool { return s.Job && s.Health == failing }

// Tally combines the services of a project. The zero value has none.
type Tally struct {
	worst Condition
	// The services that have finished or are scaled to zero are in none of the counts.
	ready, unready, failedJobs, stopped int
}

// Add counts a service.
func (t *Tally) Add(s Service) {
	switch {
	case s.OneOff:
		return
	case s.Stopped:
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

// Ready returns the ready services as "2/3", or "" if none is expected to run.
func (t Tally) Ready() string {
	total := t.ready + t.unready + t.failedJobs + t.stopped
	if total == 0 {
		return ""
	}
	return strconv.Itoa(t.ready) + "/" + strconv.Itoa(total)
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
