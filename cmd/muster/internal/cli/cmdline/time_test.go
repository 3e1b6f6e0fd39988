package cmdline_test

import (
	"testing"
	"time"

	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
)

func TestTimeFlag(t *testing.T) {
	now := time.Date(2026, 3, 10, 12, 0, 0, 0, time.UTC)
	for text, want := range map[string]time.Time{
		"15m":                       now.Add(-15 * time.Minute),
		"2 hours ago":               now.Add(-2 * time.Hour),
		"1 day ago":                 now.Add(-24 * time.Hour),
		"90s ago":                   now.Add(-90 * time.Second),
		"2d":                        now.Add(-48 * time.Hour),
		"1.5d":                      now.Add(-36 * time.Hour),
		"1d2h30m":                   now.Add(-26*time.Hour - 30*time.Minute),
		"2026-01-31T08:00:00+01:00": time.Date(2026, 1, 31, 7, 0, 0, 0, time.UTC),
		"2026-01-31 08:00":          time.Date(2026, 1, 31, 8, 0, 0, 0, time.Local),
		"2026-01-31":                time.Date(2026, 1, 31, 0, 0, 0, 0, time.Local),
	} {
		var flag cmdline.Time
		if err := flag.Set(text); err != nil || !flag.At(now).Equal(want) {
			t.Errorf("%q is %v, %v; want %v", text, flag.At(now), err, want)
		}
	}
	var flag cmdline.Time
	for _, text := range []string{"", "d", "5", "-1h", "-1d", "1d-1h", "NaNd", "999999999d", "106750d999h", "yesterday"} {
		if flag.Set(text) == nil {
			t.Errorf("%q was accepted", text)
		}
	}
	if got := flag.At(now); !got.IsZero() {
		t.Errorf("an unset flag is %v", got)
	}
}
