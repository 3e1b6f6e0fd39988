package pressure

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/musterhq/muster/internal/bounded"
	"github.com/musterhq/muster/internal/model/diskpolicy"
)

// Amount is a quantity, or a percentage of the capacity.
type Amount struct {
	Number  int64
	Percent float64
	// maxPercent limits Number to a percentage of the capacity, unless it is 0.
	maxPercent int64
	// capped makes Percent a diskpolicy.Share.
	capped bool
}

// Of returns the amount for a given capacity.
func (a Amount) Of(capacity int64) int64 {
	if a.capped {
		return diskpolicy.Share(capacity, int64(a.Percent))
	}
	if a.Percent > 0 {
		return int64(float64(capacity) * a.Percent / 100)
	}
	if a.maxPercent > 0 {
		return min(a.Number, capacity*a.maxPercent/100)
	}
	return a.Number
}

// String formats the amount as in the settings.
func (a Amount) String() string {
	if a.Percent > 0 {
		return strconv.FormatFloat(a.Percent, 'f', -1, 64) + "%"
	}
	return resource.NewQuantity(a.Number, resource.BinarySI).String()
}

// on returns the amount that applies to a capacity, for messages.
func (a Amount) on(capacity int64) Amount {
	if a.capped && capacity > diskpolicy.LargeDisk {
		return Amount{Number: a.Of(capacity)}
	}
	return a
}

func parseAmount(text string) (Amount, error) {
	if percent, ok := strings.CutSuffix(text, "%"); ok {
		value, err := strconv.ParseFloat(percent, 64)
		if err != nil || !(value >= 0 && value <= 100) {
			return Amount{}, fmt.Errorf("%q is not a percentage between 0%% and 100%%", text)
		}
		return Amount{Percent: value}, nil
	}
	q, err := bounded.Quantity(text)
	if err != nil || q.Sign() < 0 {
		return Amount{}, fmt.Errorf("invalid quantity %q: use a value such as 500Mi or 10%%", text)
	}
	return Amount{Number: q.Value()}, nil
}

// Threshold is an eviction threshold.
type Threshold struct {
	Signal Signal
	Below  Amount
	// GracePeriod is how long the threshold must be met before pods are evicted. Zero makes it a hard
	// threshold, which also overrides the pods' own grace periods.
	GracePeriod time.Duration
	// MinReclaim is how much more than Below must be available for the pressure to end.
	MinReclaim Amount
	// ConditionOnly is true if the threshold sets the condition and blocks new pods, but evicts none.
	ConditionOnly bool
}

func (t Threshold) hard() bool { return t.GracePeriod == 0 }

// met reports whether the threshold is met. again is true if it was met in the previous sample.
func (t Threshold) met(o Observation, again bool) bool {
	least := t.Below.Of(o.Capacity)
	if again {
		least += t.MinReclaim.Of(o.Capacity)
	}
	return o.Available < least
}
