package alert_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/musterhq/muster/services/apiserver/internal/features/alerts/alert"
)

var api, worker = problem("API", "shop/api"), problem("Worker", "shop/worker")

func database() alert.Finding {
	f := problem("DB", "shop/api", "shop/db", "shop/worker")
	f.Effects = []string{api.ID, worker.ID}
	return f
}

func TestEffectsThatHaveFiredMergeIntoTheirCause(t *testing.T) {
	w := newWorld(t)
	w.down("shop/api", "shop/db", "shop/worker")
	w.run(2*time.Minute, api, worker)
	w.expect("all", "firing API: API", "firing Worker: Worker")
	w.run(45*time.Second, database())
	w.expect("all", "firing DB: DB")
	if began := w.set["DB"].Began(); !began.Equal(start) {
		t.Errorf("the incident began at %s", began)
	}
	w.run(5*time.Hour, database())
	w.expect("all", "firing DB: DB") // a reminder
	if open := w.set.Due(alert.Audience{ID: "all"}, nil, w.now).Ongoing; len(open) != 3 {
		t.Errorf("Alertmanager would keep only %d alerts open", len(open))
	}
	w.down("shop/worker")
	w.run(4*time.Minute, worker)
	w.expect("all")
	w.down()
	w.run(2 * time.Minute)
	if got := w.messages["all"]; len(got) != 3 || len(w.set.Due(alert.Audience{ID: "new"}, nil, w.now).New) > 0 {
		t.Errorf("got %q", got)
	}
}

func TestAPendingEffectCountsForItsCause(t *testing.T) {
	w := newWorld(t)
	w.down("shop/api", "shop/db", "shop/worker")
	w.run(45*time.Second, api, worker)
	w.run(time.Minute, database())
	w.expect("all", "firing DB: DB")
	if len(w.set) != 1 {
		t.Errorf("the alerts are %+v", w.set)
	}
}

func TestAnEffectThatOutlastsItsBackoffIsNews(t *testing.T) {
	w := newWorld(t)
	w.down("shop/api", "shop/db", "shop/worker")
	w.run(2*time.Minute, database())
	w.down("shop/api", "shop/worker")
	w.run(5*time.Minute, api, worker)
	w.expect("all", "firing DB: DB")
	w.run(2*time.Minute, api, worker)
	w.expect("all", "firing DB: API the cause has changed", "firing Worker: Worker")
}

func TestAnIncidentKeepsItsStart(t *testing.T) {
	began := start.Add(-time.Hour)
	dated := func(name string, onset time.Time, victims ...string) alert.Finding {
		f := problem(name, victims...)
		f.Onset = onset
		return f
	}
	w := newWorld(t)
	w.down("shop/a", "shop/b")
	w.run(30*time.Second, dated("Secret", began, "shop/a", "shop/b"))
	w.set.RestartPending(alert.Problems, w.now)
	w.run(2*time.Minute, dated("Secret", w.now, "shop/a", "shop/b"))
	w.run(2*time.Minute, dated("Crash", w.now, "shop/a"), dated("Image", w.now, "shop/b"))
	for _, id := range []string{"Secret", "Image"} {
		if got := w.set[id].Began(); !got.Equal(began) {
			t.Errorf("%s began at %s", id, got)
		}
	}
	w.down()
	w.run(5 * time.Minute)
	returned := w.now
	w.run(2*time.Minute, dated("Image", began, "shop/b"))
	if got := w.set["Image"].Began(); !got.Equal(returned) {
		t.Errorf("the recurrence began at %s", got)
	}
}

func TestAnotherVictimThatIsDownIsNotHeldBack(t *testing.T) {
	w := newWorld(t)
	var victims []string
	for i := range 10 {
		victims = append(victims, fmt.Sprint("shop/w", i))
		w.down(victims...)
		w.run(2*time.Minute, problem("Full", victims...))
		if got := w.messages["all"]; len(got) != i+1 {
			t.Fatalf("after %d victims, got %q", i+1, got)
		}
	}
}
