package rollout

import (
	"slices"
	"time"
)

// CountsPath is where an ingress proxy serves Counts as JSON, on its status port. The query parameters "namespace"
// and "trial" name the trial.
const CountsPath = "/trial"

// Counts are the attempts that a proxy has sent to each side since it learned of a trial.
type Counts struct {
	New    Side `json:"new,omitzero"`
	Stable Side `json:"stable,omitzero"`
}

// Side counts the attempts of one side. A request that is retried has several attempts.
type Side struct {
	Attempts uint64 `json:"attempts"`
	Failures uint64 `json:"failures"`
	// Burst is how many failures followed the first one within burstWindow, in the longest such run.
	Burst uint64 `json:"burst"`
	// Latency counts the successful attempts by LatencyBucket.
	Latency [len(latencyBounds) + 1]uint64 `json:"latency"`

	runBegan time.Time
	run      uint64
}

// burstWindow covers the attempts that fail together, as when a pod's connections are reset.
const burstWindow = 200 * time.Millisecond

// latencyBounds are the upper bounds of the latency buckets, in milliseconds.
var latencyBounds = [...]int64{
	1, 2, 3, 4, 5, 6, 8, 10, 15, 20, 25, 30, 40, 50, 60, 75, 80, 100, 120, 150, 200, 250, 300, 350, 400, 500, 600, 750, 800,
	1000, 1200, 1500, 2000, 2500, 3000, 4000, 5000, 6000, 8000, 10_000, 15_000, 20_000, 30_000, 45_000, 60_000, 120_000, 300_000,
}

// LatencyBucket returns the index of the first bucket whose upper bound is at least d.
func LatencyBucket(d time.Duration) int {
	i, _ := slices.BinarySearch(latencyBounds[:], (d + time.Millisecond - 1).Milliseconds())
	return i
}

// Slower returns how many attempts took longer than limit, which is rounded up to the bound of its bucket.
func (s *Side) Slower(limit time.Duration) (n uint64, rounded time.Duration) {
	bucket := LatencyBucket(limit)
	for _, count := range s.Latency[bucket+1:] {
		n += count
	}
	if bucket < len(latencyBounds) {
		limit = time.Duration(latencyBounds[bucket]) * time.Millisecond
	}
	return n, limit
}

// Succeed records a successful attempt.
func (s *Side) Succeed(took time.Duration) {
	s.Attempts++
	s.Latency[LatencyBucket(took)]++
}

// Fail records a failed attempt.
func (s *Side) Fail(now time.Time) {
	s.Attempts++
	s.Failures++
	s.run++
	if now.Sub(s.runBegan) > burstWindow {
		s.runBegan = now
		s.run = 0
	}
	s.Burst = max(s.Burst, s.run)
}

// Add adds the counts of another proxy.
func (s *Side) Add(other *Side) {
	s.Attempts += other.Attempts
	s.Failures += other.Failures
	s.Burst += other.Burst
	for i, n := range other.Latency {
		s.Latency[i] += n
	}
}
