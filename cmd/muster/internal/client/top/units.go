package top

import (
	"math"
	"strconv"
	"strings"
)

// Unit is the unit of a metric's values.
type Unit string

// The units.
const (
	Cores          Unit = "cores"
	Bytes          Unit = "bytes"
	BytesPerSecond Unit = "bytes/second"
	PerSecond      Unit = "1/second"
	Seconds        Unit = "seconds"
	Count          Unit = "count"
	// Events are counted for each step, so their sum is the total for the period.
	Events Unit = "events"
)

// format writes a value without spaces, and like kubectl top where that has the unit.
func (u Unit) format(v float64) string {
	switch {
	case math.IsNaN(v):
		return "-"
	case u == Cores && v < 0.9995:
		return strconv.Itoa(int(math.Round(v*1000))) + "m"
	case u == Bytes:
		return binary(v)
	case u == BytesPerSecond:
		return binary(v) + "/s"
	case u == PerSecond:
		return short(v) + "/s"
	case u == Seconds && v < 0.9995:
		return short(v*1000) + "ms"
	case u == Seconds:
		return short(v) + "s"
	}
	return short(v)
}

func binary(v float64) string {
	suffixes := []string{"B", "Ki", "Mi", "Gi", "Ti", "Pi"}
	for v >= 1023.5 && len(suffixes) > 1 {
		v, suffixes = v/1024, suffixes[1:]
	}
	return short(v) + suffixes[0]
}

// short rounds to three digits or an integer, and omits trailing zeros.
func short(v float64) string {
	decimals := 2
	switch {
	case v >= 100:
		return strconv.FormatFloat(v, 'f', 0, 64)
	case v >= 10:
		decimals = 1
	}
	return strings.TrimSuffix(strings.TrimRight(strconv.FormatFloat(v, 'f', decimals, 64), "0"), ".")
}

// floor is the smallest top of a scale, so that the noise of an idle object does not look like load.
func (u Unit) floor() float64 {
	switch u {
	case Cores, Seconds:
		return 0.01
	case Bytes, BytesPerSecond:
		return 1024
	}
	return 1
}

// roundUp returns the top of an axis for values up to v. The top and its half are round numbers.
func (u Unit) roundUp(v float64) float64 {
	v = max(v, u.floor())
	base, multiples := 10.0, []float64{1, 2, 3, 4, 5, 6, 8, 10}
	if u == Bytes || u == BytesPerSecond {
		base, multiples = 2, []float64{1, 1.5, 2}
	}
	power := math.Pow(base, math.Floor(math.Log(v)/math.Log(base)))
	for _, m := range multiples {
		if m*power >= v*(1-1e-9) {
			return m * power
		}
	}
	return v
}
