package verdict

import (
	"math"

	"github.com/musterhq/muster/internal/model/rollout"
)

const (
	// threshold is the log-likelihood ratio at which the new side fails. It is much higher than a single test would
	// need, because the test is repeated on every measurement. TestHealthyCanaries checks the false alarm rate.
	threshold = 9
	// minBad is the fewest bad requests that can fail the new side.
	minBad = 5
	// oddsRatio is how much worse than the stable side the new side may be, in addition to a test's tolerance.
	oddsRatio = 1.5
	// The stable side is no baseline if it has less than one in baselineRatio requests.
	baselineRatio = 200
	// minWithoutBaseline is the fewest requests that are tested against the fixed limit.
	minWithoutBaseline = 50
)

// sample is the number of bad requests among all requests of one side.
type sample struct{ bad, all float64 }

func (s sample) rate() float64 { return s.bad / max(s.all, 1) }

// evidence returns the log-likelihood ratio of the sample's own rate against the rate p.
func (s sample) evidence(p float64) (sum float64) {
	for _, cell := range [][2]float64{{s.bad, p}, {s.all - s.bad, 1 - p}} {
		if cell[0] > 0 {
			sum += cell[0] * math.Log(cell[0]/s.all/cell[1])
		}
	}
	return sum
}

// test is a sequential generalized likelihood ratio test on the rate of bad requests. It depends only on the totals
// since the trial began, so it needs no state.
type test struct {
	// tolerance is the rate that the new side may add to that of the stable side.
	tolerance float64
	// fixedLimit is the limit if the stable side has no traffic, as after a blue-green switch.
	fixedLimit float64
}

// compare returns Failing if the new side is significantly worse, and Unknown while it only appears so.
func (t test) compare(fresh, stable sample) rollout.Outcome {
	p := stable.rate()
	limit := t.tolerance + oddsRatio*p/(1+(oddsRatio-1)*p)
	pooled := sample{fresh.bad + stable.bad, fresh.all + stable.all}.rate()
	evidence := min(fresh.evidence(pooled)+stable.evidence(pooled), fresh.evidence(t.tolerance))
	if lacksBaseline(fresh, stable) {
		limit = t.fixedLimit
		if fresh.all >= minWithoutBaseline {
			evidence = fresh.evidence(limit)
		}
	}
	switch {
	case fresh.bad < 2 || fresh.rate() <= limit:
		return rollout.Passing
	case fresh.bad >= minBad && evidence >= threshold:
		return rollout.Failing
	}
	return rollout.Unknown
}

func lacksBaseline(fresh, stable sample) bool { return stable.all*baselineRatio < fresh.all }
