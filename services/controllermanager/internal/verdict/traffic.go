package verdict

import (
	"cmp"
	"fmt"

	"github.com/musterhq/muster/internal/model/rollout"
)

const (
	// errorTolerance is the error rate that never fails a revision.
	errorTolerance = 0.01
	// errorLimit is the limit on the error rate without a baseline.
	errorLimit = 0.1
	// outageRate is the error rate at which a step waits even if the stable side is no better.
	outageRate = 0.5
	notYet     = "not measured yet"
)

// Measurement is the input of Traffic. The zero value means that nothing was measured yet.
type Measurement struct {
	// Counted is true if New and Stable are current. Otherwise they may be partial, and CountError may say why.
	Counted     bool
	CountError  string
	New, Stable rollout.Side

	// Queried is true if Series is the query's current result. Otherwise QueryError may say why.
	Queried    bool
	QueryError string
	// Series describes the first series that the query returned. It is empty if there is none.
	Series string
}

// Traffic checks the error rate, and the latency and the query if they are configured.
func Traffic(checks rollout.Checks, m Measurement) []rollout.Result {
	results := []rollout.Result{m.qualify(m.errors())}
	if checks.MaxLatency > 0 {
		results = append(results, m.qualify(m.latency(checks)))
	}
	return append(results, Query(checks, m)...)
}

// Query checks only the query, if there is one. It is for a rollout whose traffic is not divided.
func Query(checks rollout.Checks, m Measurement) []rollout.Result {
	switch {
	case checks.Query == "":
		return nil
	case !m.Queried:
		return []rollout.Result{{Check: "Query", Outcome: rollout.Unknown, New: cmp.Or(m.QueryError, notYet)}}
	case m.Series != "":
		return []rollout.Result{{Check: "Query", Outcome: rollout.Failing, New: "the query returned " + m.Series}}
	}
	return []rollout.Result{{Check: "Query", Outcome: rollout.Passing, New: "the query returned no series"}}
}

// qualify accounts for missing counts. Partial counts can fail a revision, but cannot pass it.
func (m *Measurement) qualify(r rollout.Result) rollout.Result {
	switch {
	case r.Outcome == rollout.Failing:
	case !m.Counted:
		return rollout.Result{Check: r.Check, Outcome: rollout.Unknown, New: cmp.Or(m.CountError, notYet)}
	case m.New.Attempts == 0:
		r.Outcome = rollout.NoData
		r.New = "no requests through the ingress, so the pods' health decides"
	}
	return r
}

func (m *Measurement) errors() rollout.Result {
	fresh := sample{float64(m.New.Failures), float64(m.New.Attempts)}
	stable := sample{float64(m.Stable.Failures), float64(m.Stable.Attempts)}
	r := describe("Errors", "failed", fresh, stable)
	if fresh.bad > 0 && lacksBaseline(fresh, stable) {
		r.Stable = fmt.Sprintf("too few requests to compare, so the limit is %g%%", 100*errorLimit)
	}
	// Failures in a burst are not independent, so the longest burst counts as one failure.
	fresh.bad -= float64(m.New.Burst)
	fresh.all -= float64(m.New.Burst)
	r.Outcome = test{tolerance: errorTolerance, fixedLimit: errorLimit}.compare(fresh, stable)
	if r.Outcome == rollout.Passing && fresh.bad > 1 && fresh.rate() > outageRate {
		r.Outcome = rollout.Unknown
	}
	return r
}

func (m *Measurement) latency(checks rollout.Checks) rollout.Result {
	slow, limit := m.New.Slower(checks.MaxLatency)
	slowStable, _ := m.Stable.Slower(checks.MaxLatency)
	fresh := sample{float64(slow), float64(m.New.Attempts - m.New.Failures)}
	stable := sample{float64(slowStable), float64(m.Stable.Attempts - m.Stable.Failures)}
	r := describe("Latency", "took over "+limit.String(), fresh, stable)
	slowRate := 1 - checks.LatencyQuantile
	r.Outcome = test{tolerance: slowRate, fixedLimit: slowRate}.compare(fresh, stable)
	return r
}

func describe(check, verb string, fresh, stable sample) rollout.Result {
	text := func(s sample) string {
		if s.all == 0 {
			return "no requests"
		}
		return fmt.Sprintf("%.0f of %.0f requests %s", s.bad, s.all, verb)
	}
	return rollout.Result{Check: check, New: text(fresh), Stable: text(stable)}
}
