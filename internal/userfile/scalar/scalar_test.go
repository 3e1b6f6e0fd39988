package scalar_test

import (
	"slices"
	"testing"
	"time"

	"github.com/musterhq/muster/internal/userfile/scalar"
)

func check[T comparable](t *testing.T, parse func(string) (T, error), valid map[string]T, invalid ...string) {
	t.Helper()
	for text, want := range valid {
		got, err := parse(text)
		if err != nil || got != want {
			t.Errorf("%q: got %v and %v, want %v", text, got, err, want)
		}
	}
	for _, text := range invalid {
		got, err := parse(text)
		if err == nil {
			t.Errorf("%q was accepted as %v", text, got)
		}
	}
}

func TestBool(t *testing.T) {
	valid := map[string]bool{"true": true, "Yes": true, " ON\u00a0": true, "1": true, "false": false, "N": false, "off": false}
	check(t, scalar.Bool, valid, "", "2", "enabled")
}

func TestInteger(t *testing.T) {
	valid := map[string]int64{"10": 10, "010": 10, " -3 ": -3, "0x10": 16, "1_000": 1000}
	check(t, scalar.Integer, valid, "", "1.5", "ten", "9223372036854775808")
}

func TestDuration(t *testing.T) {
	valid := map[string]time.Duration{
		"0": 0, "90s": 90 * time.Second, "500ms": 500 * time.Millisecond, "15 Minutes": 15 * time.Minute, "1 hr 30 min": 90 * time.Minute,
		"1d": scalar.Day, "2 days": 2 * scalar.Day, "1d12h": 36 * time.Hour, "0.5d": 12 * time.Hour,
	}
	check(t, scalar.Duration, valid, "", "5", "d", "1M", "-1h", "-1d", "1d-1h", "NaNd", "200000d", "106000d100000h")
}

func TestList(t *testing.T) {
	if got := scalar.List(" a, b c ,,"); !slices.Equal(got, []string{"a", "b c"}) {
		t.Errorf("got %q", got)
	}
}
