package traffic

import (
	"fmt"
	"testing"
	"time"
)

func TestOnlyAnUnusualWaitIsAHang(t *testing.T) {
	var m Meter
	start := time.Unix(1e9, 0)
	for _, step := range []struct {
		name       string
		at, waited time.Duration
		abandoned  bool
		want       uint64
	}{
		{"a quick response", 0, time.Millisecond, false, 0},
		{"a hang", 0, 5 * time.Second, true, 1},
		{"a long poll", time.Minute, 30 * time.Second, false, 1},
		{"a user leaves a long poll", 4 * time.Minute, 20 * time.Second, true, 1},
		{"a long poll hangs", 4 * time.Minute, 40 * time.Second, true, 2},
		{"no long poll returns any more", 7 * time.Minute, 20 * time.Second, true, 3},
	} {
		m.count(&Record{Began: start.Add(step.at), Status: 200, Waited: step.waited, Abandoned: step.abandoned}, 0)
		if m.hung != step.want {
			t.Fatalf("%s: got %d hung requests, want %d", step.name, m.hung, step.want)
		}
	}
}

func TestLongPollsAreNeitherHangsNorLatency(t *testing.T) {
	abandoned := func(path string, overtaken bool) Record {
		return Record{Path: path, Status: StatusClientClosed, Waited: time.Minute, Abandoned: true, Overtaken: overtaken}
	}
	page := abandoned("/new", true)
	page.Page = true
	var m Meter
	for _, step := range []struct {
		name           string
		record         Record
		hung, measured bool
	}{
		{"a prompt response", Record{Path: "/api", Status: 200, Waited: time.Millisecond}, false, true},
		{"that URL hangs while others respond", abandoned("/api", true), true, true},
		{"a page hangs while others respond", page, true, true},
		{"the endpoint responds to nothing", abandoned("/other", false), true, true},
		{"a long poll", abandoned("/poll", true), false, false},
		{"a long poll without other requests", abandoned("/poll", false), false, false},
		{"a long poll ends", Record{Path: "/events", Status: 204, Waited: 25 * time.Second}, false, false},
		{"a page hangs for less than that", Record{Page: true, Status: StatusClientClosed, Waited: 9 * time.Second, Abandoned: true}, true, true},
		{"a client leaves a stream", Record{Path: "/events", Status: 200, Waited: 5 * time.Second, Interrupted: true}, false, false},
		{"a slow response", Record{Path: "/report", Status: 200, Waited: 5 * time.Second}, false, true},
		{"a prompt URL becomes very slow", Record{Path: "/api", Status: 200, Waited: 25 * time.Second}, false, true},
	} {
		before := m.hung
		seconds := m.seconds
		step.record.Began = time.Unix(1e9, 0)
		m.count(&step.record, step.record.Waited)
		if hung, measured := m.hung > before, m.seconds > seconds; hung != step.hung || measured != step.measured {
			t.Errorf("%s: hung is %t, and measured is %t", step.name, hung, measured)
		}
	}
}

func TestLongPollsThatNoRequestOvertakes(t *testing.T) {
	left := func(path string, seconds time.Duration) Record {
		return Record{Path: path, Status: StatusClientClosed, Waited: seconds * time.Second, Abandoned: true}
	}
	served := func(path string) Record {
		return Record{Path: path, Query: "q=1", Status: 200, Waited: time.Millisecond}
	}
	for name, c := range map[string]struct {
		records []Record
		hung    uint64
	}{
		"only polls":              {[]Record{left("/poll", 25), left("/poll", 25), left("/poll", 25)}, 0},
		"polls between responses": {[]Record{left("/poll", 3), served("/"), left("/poll", 3), left("/poll", 3)}, 1},
		"impatient clients":       {[]Record{served("/"), left("/api", 3), left("/api", 3), left("/api", 3)}, 3},
		"a path that was served":  {[]Record{served("/search"), left("/search", 25), left("/search", 25)}, 2},
		"all paths hang":          {[]Record{left("/a", 25), left("/b", 25), left("/c", 25), left("/b", 25)}, 3},
	} {
		var m Meter
		for _, r := range c.records {
			r.Began = time.Unix(1e9, 0)
			m.count(&r, r.Waited)
		}
		if m.hung != c.hung {
			t.Errorf("%s: got %d hung requests, want %d", name, m.hung, c.hung)
		}
	}
}

func TestFewEndpointsAreCounted(t *testing.T) {
	var all failingEndpoints
	start := time.Unix(1e9, 0)
	for i := range 100 {
		all.add(fmt.Sprint(i%10), start)
	}
	if len(all) != maxFailingEndpoints || all[0].count != 10 {
		t.Errorf("got %v", all)
	}
	all.add("new", start.Add(time.Hour))
	if len(all) != 1 {
		t.Errorf("an hour later: %v", all)
	}
}
