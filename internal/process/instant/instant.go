// Package instant compares and formats points in time. It reads no clock.
package instant

import (
	"slices"
	"time"
)

// Latest is max for at least one time.
func Latest(times ...time.Time) time.Time { return slices.MaxFunc(times, time.Time.Compare) }

// Earliest is min for at least one time. The zero time is earlier than any other.
func Earliest(times ...time.Time) time.Time { return slices.MinFunc(times, time.Time.Compare) }

// Format formats a time for people, in its own zone and to the minute, such as "2027-01-08 14:30 UTC".
func Format(t time.Time) string { return t.Format("2006-01-02 15:04 MST") }
