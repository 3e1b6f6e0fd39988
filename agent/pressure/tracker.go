package pressure

import (
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/node"
)

// Observation is the available amount and the capacity of a resource.
type Observation struct{ Available, Capacity int64 }

// Observations is one sample of the node's resources.
type Observations struct {
	// Signals omits the signals that could not be measured.
	Signals map[Signal]Observation
	// OneDisk is true if imagefs and nodefs are the same filesystem.
	OneDisk bool
}

// add sets the condition of a threshold that is met, or was met recently.
func add(s *node.Pressure, t Threshold, lately bool) {
	m, _ := of(t.Signal)
	switch m.condition {
	case corev1.NodeMemoryPressure:
		s.Memory = true
	case corev1.NodePIDPressure:
		s.PIDs = true
	case corev1.NodeDiskPressure:
		if s.Disk {
			return
		}
		s.Disk, s.DiskThreshold = true, t.Below.String()
		if t.Signal.inodes() {
			s.DiskThreshold += " of the inodes"
		}
		s.FullDisk = fmt.Sprintf("less than %s of the %s is free, so no new pods are scheduled on this node: delete data or enlarge the filesystem", t.Below, m.what)
		if lately {
			s.FullDisk = fmt.Sprintf("less than %s of the %s was free recently, so no new pods are scheduled on this node until the transition period ends", t.Below, m.what)
		}
	}
}

// tracker follows the thresholds over time, in the order of Settings.Thresholds. It has no clock and no lock.
type tracker struct {
	thresholds []Threshold
	transition time.Duration
	// since is when each threshold began to be met, and last when it was last met, by index.
	since, last map[int]time.Time
}

// evaluate processes a sample. It returns the pressure conditions, which stay set for the transition period,
// and the thresholds that require an eviction, the most urgent first.
func (t *tracker) evaluate(observed Observations, now time.Time) (state node.Pressure, due []Threshold) {
	since, last := map[int]time.Time{}, map[int]time.Time{}
	var lately []Threshold
	for i, threshold := range t.thresholds {
		first, before := t.since[i]
		o, known := observed.Signals[threshold.Signal]
		threshold.Below = threshold.Below.on(o.Capacity)
		if !known || !threshold.met(o, before) {
			if at, ever := t.last[i]; ever && now.Sub(at) < t.transition {
				last[i], lately = at, append(lately, threshold)
			}
			continue
		}
		if !before {
			first = now
		}
		since[i], last[i] = first, now
		add(&state, threshold, false)
		if !threshold.ConditionOnly && now.Sub(first) >= threshold.GracePeriod {
			due = append(due, threshold)
		}
	}
	for _, threshold := range lately {
		add(&state, threshold, true)
	}
	t.since, t.last = since, last
	return state, due
}
