// Package scalar parses booleans, numbers, durations and lists as people type them. Flags, the configuration file and the
// cluster's settings all use it, so they accept the same values.
package scalar

import (
	"errors"
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/musterhq/muster/internal/userfile"
)

// Day is the duration of the unit d.
const Day = 24 * time.Hour

// durationUnit omits M, which could be months.
var durationUnit = regexp.MustCompile(`(\d) *(?:(?i:(d)(?:ays?)?|(h)(?:ours?|rs?)?|(m)in(?:ute)?s?|(s)(?:ec(?:ond)?s?)?)|(m)) *`)

var errDuration = errors.New("use a duration such as 90s, 15m, 6h or 2d")

// word removes what a word processor adds to a value.
func word(text string) string { return userfile.ASCII(userfile.Trim(text)) }

// Bool parses true, false, yes, no, on, off and their abbreviations, in any case.
func Bool(text string) (bool, error) {
	switch strings.ToLower(word(text)) {
	case "true", "t", "yes", "y", "on", "1":
		return true, nil
	case "false", "f", "no", "n", "off", "0":
		return false, nil
	}
	return false, errors.New("use true or false")
}

// Integer parses a whole number. A leading zero does not make the number octal.
func Integer(text string) (int64, error) {
	value, err := strconv.ParseInt(word(text), 10, 64)
	if errors.Is(err, strconv.ErrSyntax) {
		return strconv.ParseInt(word(text), 0, 64)
	}
	return value, err
}

// Duration parses a duration that is not negative, such as 90s, 1d12h or "2 days".
func Duration(text string) (time.Duration, error) {
	text = durationUnit.ReplaceAllStringFunc(word(text), func(unit string) string {
		return strings.ToLower(durationUnit.ReplaceAllString(unit, "$1$2$3$4$5$6"))
	})
	count, rest, hasDays := strings.Cut(text, "d")
	if !hasDays {
		return add(0, text)
	}
	days, err := strconv.ParseFloat(count, 64)
	inRange := days >= 0 && days < float64(math.MaxInt64/Day)
	if err != nil || !inRange {
		return 0, errDuration
	}
	total := time.Duration(days * float64(Day))
	if rest == "" {
		return total, nil
	}
	return add(total, rest)
}

// add adds a duration in Go's syntax.
func add(total time.Duration, text string) (time.Duration, error) {
	rest, err := time.ParseDuration(text)
	if err != nil || rest < 0 || total+rest < 0 {
		return 0, errDuration
	}
	return total + rest, nil
}

// List returns the trimmed items of a comma-separated list, without the empty items.
func List(text string) (items []string) {
	for item := range strings.SplitSeq(text, ",") {
		item = userfile.Trim(item)
		if item != "" {
			items = append(items, item)
		}
	}
	return items
}
