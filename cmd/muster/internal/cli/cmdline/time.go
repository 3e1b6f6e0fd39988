package cmdline

import (
	"errors"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/musterhq/muster/internal/userfile/scalar"
)

// Duration is a flag value like time.Duration that also accepts days, such as 2d or 1d12h. It is never negative.
type Duration time.Duration

// Set implements pflag.Value.
func (d *Duration) Set(text string) error {
	value, err := scalar.Duration(text)
	if err != nil {
		return err
	}
	*d = Duration(value)
	return nil
}

// String implements pflag.Value.
func (d *Duration) String() string {
	value := time.Duration(*d)
	switch {
	case value == 0:
		return "0"
	case value%scalar.Day == 0:
		return strconv.FormatInt(int64(value/scalar.Day), 10) + "d"
	}
	return value.String()
}

// Type implements pflag.Value.
func (*Duration) Type() string { return "duration" }

// TimeFormats describes the values of a Time, for the help of flags.
const TimeFormats = "a duration before now, such as 15m or 2d, or a time, such as 2026-01-31T08:00:00Z or \"2026-01-31 08:00\" (local time)"

// Time is a flag value for a point in time, such as --since or --until. See TimeFormats. To give the flag a
// default, call Set before you add the flag.
type Time struct {
	text string
	ago  Duration
	at   time.Time
}

var spelledOut = regexp.MustCompile(`^([0-9.]+) ?(second|minute|hour|day)s?$`)

// abbreviate turns "2 hours ago" and "2h ago" into "2h", and "now" into "0s".
func abbreviate(text string) string {
	if text == "now" {
		return "0s"
	}
	text = strings.TrimSuffix(text, " ago")
	if match := spelledOut.FindStringSubmatch(text); match != nil {
		return match[1] + match[2][:1]
	}
	return text
}

// Set implements pflag.Value.
func (t *Time) Set(text string) error {
	parsed := Time{text: text}
	err := parsed.ago.Set(abbreviate(text))
	for _, layout := range []string{time.RFC3339, "2006-01-02T15:04:05", "2006-01-02T15:04", time.DateTime, "2006-01-02 15:04", time.DateOnly} {
		if err != nil {
			parsed.at, err = time.ParseInLocation(layout, text, time.Local)
		}
	}
	if err != nil {
		return errors.New("use " + TimeFormats)
	}
	*t = parsed
	return nil
}

// String implements pflag.Value. It returns the value as the user wrote it, or "" if the flag is not set.
func (t *Time) String() string { return t.text }

// Type implements pflag.Value.
func (*Time) Type() string { return "time" }

// At returns the selected time, or the zero time if the flag is not set.
func (t *Time) At(now time.Time) time.Time {
	if t.text == "" || !t.at.IsZero() {
		return t.at
	}
	return now.Add(-time.Duration(t.ago))
}
