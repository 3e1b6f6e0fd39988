package retention_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/musterhq/muster/internal/process/retention"
)

const (
	day  = 24 * time.Hour
	week = 7 * day
	year = 365 * day
)

// start returns a clock that is ahead by *skew.
func start(skew *time.Duration) *retention.Clock {
	return retention.New(func() time.Time { return time.Now().Add(*skew) })
}

func TestStepsNeverShortenAPeriod(t *testing.T) {
	for _, by := range []time.Duration{time.Hour, 10 * day, 20 * year, -10 * day, -20 * year} {
		for _, lasting := range []time.Duration{25 * time.Second, 2 * day, year} {
			synctest.Test(t, func(t *testing.T) {
				var skew time.Duration
				c := start(&skew)
				time.Sleep(30 * day)
				before := time.Now()
				skew = by
				during := time.Now().Add(skew)
				c.Now(week)
				time.Sleep(25 * time.Second)
				for passed := 25 * time.Second; passed < week; passed += time.Hour {
					if passed >= lasting {
						skew = 0
					}
					for _, written := range []time.Time{before, during} {
						if c.Cutoff(week).After(written) || c.Left(written, week) <= 0 {
							t.Fatalf("step of %v for %v: data of %v expired after %v", by, lasting, written, passed)
						}
					}
					time.Sleep(time.Hour)
				}
				time.Sleep(3 * day)
				if got, want := c.Cutoff(week), time.Now().Add(skew-week); !got.Equal(want) {
					t.Errorf("step of %v for %v: the cutoff stays at %v, want %v", by, lasting, got, want)
				}
			})
		}
	}
}

func TestRestartDuringAJump(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		written, skew := time.Now(), year
		c := start(&skew)
		time.Sleep(retention.StartDelay - time.Second)
		if c.Cutoff(week).After(written) || c.Left(written, week) != time.Second {
			t.Errorf("the cutoff is %v, and %v are left", c.Cutoff(week), c.Left(written, week))
		}
		time.Sleep(time.Second)
		if !c.Cutoff(week).After(written) || c.Left(written, week) > 0 {
			t.Error("data does not expire after a year of downtime")
		}
	})
}

func TestShortRestartDelaysNoDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		if left := retention.New(nil).Left(time.Now().Add(-time.Hour-time.Minute), time.Hour); left > 0 {
			t.Errorf("%v are left", left)
		}
	})
}

func TestManySteps(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var skew time.Duration
		c := start(&skew)
		for range 1000 {
			skew += day
			time.Sleep(time.Second)
			if !c.Now(week).Equal(time.Now()) {
				t.Fatalf("%v ahead, the time is %v", skew, c.Now(week))
			}
		}
	})
}

func TestSettled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var skew time.Duration
		c := start(&skew)
		for i, step := range []struct {
			skew, wait time.Duration
			want       bool
		}{{0, 0, false}, {0, time.Hour, true}, {year, 0, false}, {0, 0, true}, {-year, 0, false}, {-year, time.Hour, true}} {
			skew = step.skew
			time.Sleep(step.wait)
			if c.Settled() != step.want {
				t.Errorf("step %d: settled is not %t", i, step.want)
			}
		}
	})
}
