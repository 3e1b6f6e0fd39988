package alert_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/musterhq/muster/services/apiserver/internal/features/alerts/alert"
)

// world runs the passes of a leader. Its receivers are "all", and one for each of the namespaces shop and blog.
type world struct {
	t        *testing.T
	set      alert.Set
	now      time.Time
	silences []alert.Silence
	// unstable is Result.Unstable. failed and changed are the past of every workload.
	unstable        map[alert.Workload]time.Duration
	failed, changed time.Time
	// unrecovered has the workloads that do not work.
	unrecovered map[alert.Workload]alert.Impairment
	messages    map[string][]string
}

func newWorld(t *testing.T) *world {
	return &world{t: t, set: alert.Set{}, now: start, messages: map[string][]string{}}
}

// workload parses NAMESPACE/NAME.
func workload(text string) alert.Workload {
	namespace, name, _ := strings.Cut(text, "/")
	return alert.Workload{Kind: "Deployment", Namespace: namespace, Name: name}
}

func problem(name string, victims ...string) alert.Finding {
	f := alert.Finding{ID: name,
		Description: alert.Description{Name: name, Title: name, Severity: alert.Critical, Labels: map[string]string{"id": name}}}
	for _, victim := range victims {
		f.Victims = append(f.Victims, workload(victim))
		f.Namespaces = append(f.Namespaces, workload(victim).Namespace)
	}
	f.Namespaces = slices.Compact(f.Namespaces)
	if len(f.Namespaces) == 1 {
		f.Namespace = f.Namespaces[0]
	}
	return f
}

func (w *world) down(victims ...string) {
	w.unrecovered = map[alert.Workload]alert.Impairment{}
	for _, victim := range victims {
		w.unrecovered[workload(victim)] = alert.Impairment{Down: true}
	}
}

func (w *world) run(d time.Duration, found ...alert.Finding) {
	receivers := []alert.Audience{{ID: "all"}, {ID: "shop", Namespaces: []string{"shop"}}, {ID: "blog", Namespaces: []string{"blog"}}}
	for end := w.now.Add(d); w.now.Before(end); w.now = w.now.Add(15 * time.Second) {
		w.set.Observe(alert.Result{
			Source: alert.Problems, At: w.now, For: time.Minute, KeepFiringFor: time.Minute, Room: 10,
			Found: found, Unrecovered: w.unrecovered, Unstable: w.unstable,
			Past: func(alert.Workload) (failed, changed time.Time) { return w.failed, w.changed },
		})
		w.set.Prune([]string{"all", "shop", "blog"}, w.now)
		for _, to := range receivers {
			batch := w.set.Due(to, w.silences, w.now)
			w.set.Attempt(batch, to.ID)
			for _, a := range slices.Concat(batch.New, batch.Resolved) {
				message := strings.TrimSpace(fmt.Sprint(a.State(), " ", a.Name, ": ", a.Title, " ", a.Update()))
				w.messages[to.ID] = append(w.messages[to.ID], message)
			}
			w.set.Delivered(batch, to.ID, w.now)
		}
	}
}

func (w *world) expect(receiver string, want ...string) {
	w.t.Helper()
	if got := w.messages[receiver]; !slices.Equal(got, want) {
		w.t.Errorf("%s got %q, want %q", receiver, got, want)
	}
	delete(w.messages, receiver)
}

func TestANewVictimIsNewsOnce(t *testing.T) {
	w := newWorld(t)
	one := problem("Full", "blog/test")
	two := problem("Full", "blog/test", "shop/web")
	w.run(2*time.Minute, one)
	w.run(30*time.Second, two)
	w.run(5*time.Minute, one)
	w.expect("all", "firing Full: Full")
	w.expect("shop")
	w.run(2*time.Minute, two)
	w.expect("all", "firing Full: Full now also affects deployment/web in shop")
	w.expect("shop", "firing Full: Full")
	w.down("shop/web")
	w.run(time.Hour, one)
	w.expect("shop")
	w.down()
	w.run(2*time.Minute, one)
	w.expect("shop", "resolved Full: web in shop is no longer affected by Full")
	for range 10 {
		w.run(3*time.Minute, two)
		w.run(3*time.Minute, one)
	}
	w.expect("all")
	w.expect("shop", "firing Full: Full")
	w.expect("blog", "firing Full: Full")
}

func TestManyVictimsAreFewMessages(t *testing.T) {
	w := newWorld(t)
	var victims []string
	for i := range 200 {
		victims = append(victims, fmt.Sprintf("shop/w%03d", i))
		w.run(15*time.Second, problem("Full", victims...))
	}
	w.run(20*time.Minute, problem("Full", victims...))
	if got := w.messages["all"]; len(got) < 3 || len(got) > 10 {
		t.Errorf("got %q", got)
	}
}

func TestAChangedCauseIsAnUpdate(t *testing.T) {
	w := newWorld(t)
	crash := problem("Crash", "shop/web")
	image := problem("Image", "shop/web")
	w.down("shop/web")
	w.run(2*time.Minute, crash)
	w.run(time.Hour)
	w.run(2*time.Minute, image)
	w.run(2*time.Minute, crash)
	w.run(2*time.Minute, image, crash)
	w.expect("all", "firing Crash: Crash", "firing Crash: Image the cause has changed")
	w.silences = []alert.Silence{{Alert: "Crash", Expires: w.now.Add(time.Hour)}}
	w.run(5*time.Minute, problem("Full", "shop/web"))
	w.expect("all")
	if a := w.set["Crash"]; len(w.set) != 1 || a.Labels["id"] != "Crash" || a.CurrentCause() != "Full" {
		t.Errorf("the alerts are %+v", w.set)
	}
	w.down()
	w.run(2 * time.Minute)
	w.expect("all", "resolved Crash: Full")
}

func TestCausesThatAreEachBriefFireTogether(t *testing.T) {
	w := newWorld(t)
	w.down("shop/web")
	for _, name := range []string{"A", "B", "C"} {
		w.run(45*time.Second, problem(name, "shop/web"))
		w.run(15 * time.Second)
	}
	if got := w.messages["all"]; len(got) == 0 || !strings.HasPrefix(got[0], "firing B") {
		t.Errorf("got %q", got)
	}
}

func TestVictimsPartAndIncidentsMerge(t *testing.T) {
	w := newWorld(t)
	w.down("shop/a", "shop/b")
	w.run(2*time.Minute, problem("Secret", "shop/a", "shop/b"))
	w.run(2*time.Minute, problem("Crash", "shop/a"), problem("Image", "shop/b"))
	w.expect("all", "firing Secret: Secret", "firing Secret: Crash the cause has changed", "firing Image: Image")
	w.run(time.Hour, problem("Image", "shop/a", "shop/b"))
	w.expect("all", "firing Image: Image now also affects deployment/a")
	if got := w.set["Secret"].Incident.Into; got != "Image" {
		t.Errorf("the first incident has merged into %q", got)
	}
	// The first problem returns for another workload, while its ID is still in use.
	w.run(2*time.Minute, problem("Image", "shop/a", "shop/b"), problem("Secret", "blog/c"))
	w.expect("blog", "firing Secret: Secret")
	w.expect("all", "firing Secret: Secret")
	w.down()
	w.run(2 * time.Minute)
	if got := w.messages["all"]; len(got) != 3 {
		t.Errorf("got %q", got)
	}
}

func TestAWarningDoesNotHideAnotherProblem(t *testing.T) {
	w := newWorld(t)
	denied := problem("Denied", "shop/web")
	denied.Severity = alert.Warning
	w.run(2*time.Minute, denied)
	w.run(2*time.Minute, problem("Crash", "shop/web"), denied)
	w.expect("all", "firing Denied: Denied", "firing Crash: Crash")
}

func TestANodeHandsItsVictimsOver(t *testing.T) {
	w := newWorld(t)
	node := problem("Node", "shop/web")
	node.Labels["node"] = "n1"
	w.down("shop/web")
	w.run(2*time.Minute, node)
	w.run(5 * time.Minute)
	w.run(3*time.Minute, problem("Crash", "shop/web"))
	w.expect("all", "firing Node: Node", "firing Crash: Crash", "resolved Node: Node")
}

func TestOnlyADegradedVictimIsGivenUp(t *testing.T) {
	for name, c := range map[string]struct {
		impairment alert.Impairment
		held       time.Duration
	}{
		"degraded":              {held: 15 * time.Minute},
		"a CronJob runs again":  {impairment: alert.Impairment{Down: true, LastSuccess: start.Add(2 * time.Minute)}},
		"a CronJob still fails": {impairment: alert.Impairment{Down: true, LastSuccess: start}, held: 3 * time.Hour},
	} {
		w := newWorld(t)
		w.unrecovered = map[alert.Workload]alert.Impairment{workload("shop/web"): c.impairment}
		w.run(2*time.Minute, problem(name, "shop/web"))
		w.run(c.held)
		w.expect("all", "firing "+name+": "+name)
		if c.held > time.Hour {
			w.down()
		}
		w.run(2 * time.Minute)
		w.expect("all", "resolved "+name+": "+name)
	}
}

func TestFlappingIsNoFlood(t *testing.T) {
	w := newWorld(t)
	for i := range 12 {
		w.run(3*time.Minute, problem(fmt.Sprint("Cause", i%2), "shop/web"))
		w.run(12 * time.Minute)
	}
	if got := w.messages["all"]; len(got) > 6 || !strings.HasPrefix(got[len(got)-1], "firing") {
		t.Errorf("got %q", got)
	}
	w.run(time.Hour)
	if got := w.messages["all"]; !strings.HasPrefix(got[len(got)-1], "resolved") {
		t.Errorf("got %q", got)
	}
}

func TestSilencesOfNodesCoverTheirVictims(t *testing.T) {
	w := newWorld(t)
	silence := func(node string, d time.Duration) alert.Silence {
		return alert.Silence{Labels: map[string]string{"node": node}, Expires: w.now.Add(d)}
	}
	drained := problem("Cordoned", "blog/db", "shop/db")
	drained.Nodes = map[alert.Workload][][]string{workload("blog/db"): {{"n1"}, {"n2"}}, workload("shop/db"): {{"n1", "n3"}}}
	w.silences = []alert.Silence{silence("n1", time.Hour), silence("n2", 10*time.Minute)}
	w.run(10*time.Minute, drained)
	w.expect("all")
	w.run(50*time.Minute, drained)
	w.expect("all", "firing Cordoned: Cordoned")
	w.expect("blog", "firing Cordoned: Cordoned")
	w.expect("shop")
	w.run(time.Minute, drained)
	w.expect("shop", "firing Cordoned: Cordoned")
}

func TestADeliveryMayOutlastItsAlert(t *testing.T) {
	set := alert.Set{}
	to := alert.Audience{ID: "r"}
	now := start.Add(time.Minute)
	set.Observe(alert.Result{At: start, Room: 1, Found: finding(alert.Warning)})
	firing := set.Due(to, nil, now)
	set.Attempt(firing, "r")
	set.Observe(alert.Result{At: now})
	set.Delivered(firing, "r", now)
	resolved := set.Due(to, nil, now)
	if len(set) != 1 || len(resolved.Resolved) != 1 {
		t.Fatalf("the alerts are %+v", set)
	}
	set.Observe(alert.Result{At: now, Room: 1, Found: finding(alert.Warning)})
	set.Delivered(resolved, "r", now)
	if again := set.Due(to, nil, now.Add(time.Minute)); len(set) != 1 || len(again.New) != 1 {
		t.Errorf("the recurrence is not sent: %+v", set)
	}
	empty := alert.Set{}
	empty.Delivered(firing, "r", now)
	if len(empty) > 0 {
		t.Errorf("a delivery has created %+v", empty)
	}
}

func TestALogLineStaysInItsNamespace(t *testing.T) {
	w := newWorld(t)
	shared := problem("Shared", "blog/a", "shop/b")
	shared.LastLogLine = func() string { return "secret" }
	w.run(2*time.Minute, shared)
	later := w.now.Add(time.Minute)
	all := w.set.Due(alert.Audience{ID: "new"}, nil, later).New[0]
	shop := w.set.Due(alert.Audience{ID: "new", Namespaces: []string{"shop"}}, nil, later).New[0]
	if all.LastLogLine == nil || shop.LastLogLine != nil {
		t.Error("only a receiver without a filter may get the line")
	}
}

func TestANamespacesResolutionHasItsDuration(t *testing.T) {
	w := newWorld(t)
	w.run(time.Hour, problem("Full", "blog/test"))
	w.run(10*time.Minute, problem("Full", "blog/test", "shop/web"))
	w.run(2*time.Minute, problem("Full", "blog/test"))
	late := alert.Audience{ID: "all", Namespaces: []string{"shop"}} // Unlike "shop", it is still owed a resolution.
	resolved := w.set.Due(late, nil, w.now).Resolved[0]
	if lasted := resolved.Cleared.Sub(resolved.Since); lasted != 10*time.Minute {
		t.Errorf("it lasted %s", lasted)
	}
}

func TestAnIncidentLeavesItsNamespaceWithAnyOfItsProblems(t *testing.T) {
	w := newWorld(t)
	crash := problem("Crash", "shop/web")
	w.run(2*time.Minute, crash)
	w.run(2*time.Minute, crash, problem("Image", "shop/web"))
	if a := w.set["Crash"]; len(w.set) != 1 || a.Namespace != "shop" {
		t.Fatalf("the alerts are %+v", w.set)
	}
	for _, second := range []alert.Finding{problem("Image", "bank/db", "shop/web"), problem("Image", "shop/web")} {
		w.run(15*time.Second, crash, second)
		if a := w.set["Crash"]; a.Namespace != "" {
			t.Errorf("%s sees %+v", a.Namespace, a.Incident.Victims)
		}
	}
}

func TestANamespaceBeyondTheLimitStillGetsItsMessages(t *testing.T) {
	w := newWorld(t)
	wide := problem("Wide", "a/db")
	wide.Namespace = ""
	for i := range 1000 {
		wide.Namespaces = append(wide.Namespaces, fmt.Sprint("n", i))
	}
	wide.Namespaces = append(wide.Namespaces, "shop")
	w.down("a/db")
	w.run(2*time.Minute, wide)
	if n := len(w.set["Wide"].Incident.Victims); n != 101 {
		t.Errorf("the incident has %d victims", n)
	}
	w.run(2 * time.Minute)
	w.expect("shop", "firing Wide: Wide")
	w.down()
	w.run(2 * time.Minute)
	w.expect("shop", "resolved Wide: Wide")
	w.expect("blog")
}

func TestDowntimeIsNoNewsAfterItsCause(t *testing.T) {
	symptom := func(id, victim string) alert.Finding {
		f := problem("Unavailable", victim)
		f.ID = id
		f.Symptom = true
		return f
	}
	w := newWorld(t)
	shared := problem("MissingSecret", "shop/api", "shop/web")
	for range 3 {
		w.run(2*time.Minute, shared)
		w.run(4*time.Minute, symptom("api", "shop/api"), symptom("web", "shop/web"))
	}
	w.expect("all", "firing MissingSecret: MissingSecret")
	w.run(2 * time.Minute)
	w.expect("all", "resolved MissingSecret: MissingSecret")

	w = newWorld(t)
	w.run(2*time.Minute, problem("NotReady", "shop/web"))
	w.run(4*time.Minute, symptom("NotReady", "shop/web"))
	w.expect("all", "firing NotReady: NotReady")

	w = newWorld(t)
	w.run(2*time.Minute, problem("MissingSecret", "shop/api"))
	w.run(30*time.Second, shared)
	w.run(2*time.Minute, problem("MissingSecret", "shop/api"), symptom("web", "shop/web"))
	w.expect("all", "firing MissingSecret: MissingSecret", "firing Unavailable: Unavailable")
}

func TestAnUnstableVictimMustOutlastItsPauses(t *testing.T) {
	for name, c := range map[string]struct {
		then     func(*world)
		resolves time.Duration
	}{
		"the next leader has no history": {func(w *world) { w.failed = time.Time{} }, 8 * time.Minute},
		"it fails between two searches":  {func(w *world) { w.failed = w.now }, 10 * time.Minute},
		"it was changed":                 {func(w *world) { w.changed = w.now }, time.Minute},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			w.unstable = map[alert.Workload]time.Duration{workload("shop/web"): 10 * time.Minute}
			w.failed = w.now
			w.run(2*time.Minute, problem("Crash", "shop/web"))
			w.unstable = nil
			c.then(w)
			w.run(c.resolves - 15*time.Second)
			w.expect("shop", "firing Crash: Crash")
			w.run(time.Minute)
			w.expect("shop", "resolved Crash: Crash")
		})
	}
}
