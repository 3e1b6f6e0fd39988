package alert_test

import (
	"strings"
	"testing"
	"time"

	"github.com/musterhq/muster/services/apiserver/internal/features/alerts/alert"
)

var start = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

func finding(severity string) []alert.Finding {
	return []alert.Finding{{ID: "a", Severity: severity, Labels: map[string]string{"severity": severity}}}
}

// A script has a character for each 15 seconds: w and c find a warning and a critical problem, ? is an incomplete search,
// t finds a tentative problem, and a dot finds nothing. In down, x is a failing receiver. In want, F and R are messages that
// fire and resolve, and S resolves the former severity.
func TestMessagesOfAProblem(t *testing.T) {
	for name, c := range map[string]struct{ script, down, want string }{
		"brief":                 {"wwww........", "", "            "},
		"ends during the wait":  {"wwwwww......", "", "            "},
		"lasts":                 {"wwwwwwww......", "", "      F     R "},
		"returns in time":       {"wwwwwww...www.....", "", "      F          R"},
		"pending restarts":      {"www.wwwwwww", "", "          F"},
		"gets worse":            {"wwwwwwwwccww", "", "      F SF   "},
		"worse, and unheard":    {"wwwwwwwc......", "       xxxxx", "      F     SR "},
		"recurs milder":         {"ccccccc.....wwwwwww", "       xxxxxxxxxxx", "      F           SF"},
		"recovers":              {"wwtttttttt......", "", "                "},
		"recovers after firing": {"wwwwwtttt......", "", "               "},
		"fails again":           {"wtttttttwtttt", "", "        F    "},
		"incomplete search":     {"wwwwwww????????.....", "", "      F            R"},
		"receiver is late":      {"wwwwwwwwww", "xxxxxxxxx", "         F"},
		"receiver misses all":   {"wwwwwww.......", "xxxxxxxxxxxxx", "             R"},
		"recurs unresolved":     {"wwwwwww.....wwwwwww", "       xxxxxxxxx", "      F            "},
		"recurs briefly":        {"wwwwwww.....www....", "       xxxxxx", "      F      R     "},
	} {
		set, got := alert.Set{}, ""
		for i, step := range c.script {
			now := start.Add(time.Duration(i) * 15 * time.Second)
			result := alert.Result{Source: alert.Problems, At: now, For: time.Minute, KeepFiringFor: time.Minute, Room: 1}
			result.Unsure = func(alert.Alert) bool { return step == '?' }
			if severity := map[rune]string{'w': alert.Warning, 't': alert.Warning, 'c': alert.Critical}[step]; severity != "" {
				result.Found = finding(severity)
				result.Found[0].Tentative = step == 't'
			}
			set.Observe(result)
			set.Prune([]string{"r"}, now)
			batch := set.Due(alert.Audience{ID: "r"}, nil, now)
			set.Attempt(batch, "r")
			if (i < len(c.down) && c.down[i] == 'x') || !batch.HasNews() {
				got += " "
				continue
			}
			set.Delivered(batch, "r", now)
			got += strings.Repeat("S", len(batch.Superseded))
			got += strings.Repeat("F", len(batch.New)) + strings.Repeat("R", len(batch.Resolved))
		}
		if got != c.want {
			t.Errorf("%s:\n     %s\ngot  %s|\nwant %s|", name, c.script, got, c.want)
		}
	}
}

func TestFiltersAndSilences(t *testing.T) {
	shop := alert.Description{Name: "CrashLoop", Severity: alert.Warning, Namespace: "shop", Namespaces: []string{"shop"}}
	node := alert.Description{Name: "NodeNotReady", Severity: alert.Critical, Namespaces: []string{"blog", "shop"},
		Labels: map[string]string{"node": "n"}}
	set, now := alert.Set{}, start.Add(time.Minute)
	set.Observe(alert.Result{At: start, Room: 2, Found: []alert.Finding{{ID: "shop", Description: shop}, {ID: "node", Description: node}}})
	later := now.Add(time.Hour)
	for _, c := range []struct {
		to      alert.Audience
		silence alert.Silence
		want    string
	}{
		{want: "node shop"},
		{to: alert.Audience{Severity: alert.Critical}, want: "node"},
		{to: alert.Audience{Namespaces: []string{"blog"}}, want: "node"},
		{to: alert.Audience{Namespaces: []string{"other"}}},
		{silence: alert.Silence{Expires: later}},
		{silence: alert.Silence{Expires: now}, want: "node shop"},
		{silence: alert.Silence{Expires: later, Namespace: "shop"}, want: "node"},
		{silence: alert.Silence{Expires: later, Namespace: "shop", Alert: "node"}, want: "node shop"},
		{silence: alert.Silence{Expires: later, Alert: "CrashLoop"}, want: "node"},
		{silence: alert.Silence{Expires: later, Labels: map[string]string{"node": "n"}}, want: "shop"},
	} {
		var ids []string
		for _, a := range set.Due(c.to, []alert.Silence{c.silence}, now).New {
			ids = append(ids, a.ID)
		}
		if got := strings.Join(ids, " "); got != c.want {
			t.Errorf("%+v with %+v: got %q, want %q", c.to, c.silence, got, c.want)
		}
	}
}

func TestNewAlertsNeedRoom(t *testing.T) {
	set := alert.Set{}
	set.Observe(alert.Result{At: start, Room: 1, Found: finding(alert.Info)})
	dropped := set.Observe(alert.Result{At: start, Found: append([]alert.Finding{{ID: "b"}}, finding(alert.Info)...)})
	if dropped != 1 || len(set) != 1 || !set["a"].Firing() {
		t.Errorf("%d were dropped, and left %v", dropped, set)
	}
}

func TestPaceLimitsAFlood(t *testing.T) {
	for succeeds, want := range map[bool]int{true: 28, false: 33} {
		var pace alert.Pace
		requests := 0
		for now := start; now.Before(start.Add(time.Hour)); now = now.Add(15 * time.Second) {
			if pace.Allows(now, false) {
				pace, requests = pace.After(now, succeeds), requests+1
			}
		}
		if requests > want || requests < 12 {
			t.Errorf("%d requests in an hour if success is %v, want 12 to %d", requests, succeeds, want)
		}
	}
}

func TestATimeInTheFarFutureHasPassed(t *testing.T) {
	if !alert.Passed(start.AddDate(1, 0, 0), time.Hour, start) || alert.Passed(start.Add(time.Minute), time.Minute, start) {
		t.Error("only a clock that was far ahead ends a wait")
	}
}

func TestProblemsComeBeforeNewerResultsOfRules(t *testing.T) {
	problem, result := alert.Alert{Source: alert.Problems, Since: start}, alert.Alert{Source: "rule", Since: start.Add(time.Hour)}
	if alert.Compare(problem, result) >= 0 || alert.Compare(result, problem) <= 0 {
		t.Error("the rule's alert comes first")
	}
}
