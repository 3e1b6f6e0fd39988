package autobackup

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/musterhq/muster/internal/model/level"
)

const day = 24 * time.Hour

// history is a destination that is pruned by age after each backup.
type history struct {
	files []file
	now   time.Time
}

func (h *history) take(n int, every time.Duration, manual bool) {
	for range n {
		h.now = h.now.Add(every)
		taken := file{Name: h.now.Format("01-02T15:04"), Taken: h.now, Manual: manual}
		h.files = destination{Files: slices.Insert(slices.Clone(h.files), 0, taken)}.ordered(h.files)
		for _, old := range expiredByAge(h.files) {
			h.files = slices.DeleteFunc(h.files, func(f file) bool { return f.Name == old.Name })
		}
	}
}

func (h *history) names(manual bool) (names []string) {
	for _, f := range h.files {
		if f.Manual == manual {
			names = append(names, f.Name)
		}
	}
	return names
}

// twoMonths ends on Sunday, 1 March, at noon.
func twoMonths() *history {
	h := &history{now: time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)}
	h.take(119, 12*time.Hour, false)
	return h
}

func TestBackupsAreKeptByAge(t *testing.T) {
	h := twoMonths()
	const kept = "[03-01T12:00 03-01T00:00 02-28T12:00 02-28T00:00 02-27T12:00 " +
		"02-27T00:00 02-26T00:00 02-25T00:00 02-24T00:00 02-23T00:00 " +
		"02-16T00:00 02-09T00:00 02-02T00:00 01-26T00:00]"
	expect(t, "scheduled", h.names(false), kept)
	h.take(100, time.Minute, true)
	expect(t, "scheduled, after manual backups", h.names(false), kept)
	expect(t, "manual", h.names(true), "[03-01T13:40 03-01T13:39 03-01T13:38 03-01T13:37 03-01T13:36]")
	h.take(70, 12*time.Hour, false)
	expect(t, "manual, 5 weeks later", h.names(true), "[]")
}

func TestHistoryLastsFourWeeks(t *testing.T) {
	for _, every := range []time.Duration{time.Hour, 12 * time.Hour, day} {
		for _, manual := range []bool{false, true} {
			h := twoMonths()
			for range 60 * day / every {
				h.take(1, every, manual)
				if age := h.now.Sub(h.files[len(h.files)-1].Taken); age < 28*day || age > 35*day || len(h.files) > maxByAge {
					t.Fatalf("every %v, manual %v: %d backups reach back %v", every, manual, len(h.files), age)
				}
			}
		}
	}
}

func TestWrongClockExpiresNoHistory(t *testing.T) {
	h := twoMonths()
	h.take(1, 3650*day, false)
	h.take(1, -3650*day+time.Hour, false)
	if names := h.names(false); !slices.Contains(names, "02-02T00:00") || !slices.Contains(names, "02-24T00:00") {
		t.Errorf("the backups are %v", names)
	}
}

func TestUntestedBackupsDisplaceNone(t *testing.T) {
	files := twoMonths().files
	bad := file{Name: "bad", Taken: files[0].Taken.Add(-time.Minute), TrialError: "damaged"}
	expect(t, "pruned among many", slices.Equal(expiredByAge(slices.Insert(slices.Clone(files), 1, bad)), []file{bad}), "true")
	expect(t, "pruned among few", expiredByAge([]file{files[0], bad}), "[]")
}

func TestEachHourOfTheLastDayKeepsABackup(t *testing.T) {
	h := twoMonths()
	h.take(150, 20*time.Minute, false)
	for hours := range 24 {
		hour := h.now.Add(-time.Duration(hours) * time.Hour).Format("01-02T15:00")
		if !slices.Contains(h.names(false), hour) {
			t.Errorf("%s is not among %v", hour, h.names(false))
		}
	}
}

func TestANumberOfBackupsKeepsItsHistory(t *testing.T) {
	expect(t, "by age", Settings{Every: DefaultEvery}.interval(), "1h0m0s")
	expect(t, "by number", Settings{Every: DefaultEvery, Keep: 28}.interval(), "12h0m0s")
}

func TestDestinationsKeepByAgeWithoutANumber(t *testing.T) {
	for name, c := range map[string]struct {
		keep int
		want string
	}{
		"new":                {0, "[true 7]"},
		"new, with a number": {5, "[false 5]"},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, level.Floor)
			w.keep = c.keep
			s, _ := w.start("s1", t.TempDir(), 20*time.Minute, true)
			w.pass(31 * time.Minute)
			for range 6 {
				w.now(s)
			}
			expect(t, name, []any{places(s)[0].GetByAge(), len(held(w.bucket.Dir))}, c.want)
		})
	}
}

func TestDayKeepsItsFirstCompleteBackup(t *testing.T) {
	h := &history{now: time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)}
	h.take(2, time.Hour, false)
	h.files[1].VolumesFailed = 1
	h.files[0].VolumesLost = 1
	h.take(3*24, time.Hour, false)
	expect(t, "oldest", h.files[len(h.files)-1].Name, "01-01T03:00")
}
