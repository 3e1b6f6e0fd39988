package schedule_test

import (
	"crypto/x509"
	"encoding/json"
	"math/big"
	"testing"
	"time"

	"github.com/musterhq/muster/services/controllermanager/features/ingress/acme/schedule"
)

const day = 24 * time.Hour

var start = time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)

// world follows the plans in virtual time. Before each it reads the record anew, as a new leader does.
type world struct {
	t      *testing.T
	now    time.Time
	want   schedule.Want
	held   schedule.Current
	record schedule.Record
	life   time.Duration
	serial int64
	// failing fails orders, with a Retry-After of limit if that is not 0.
	failing bool
	limit   time.Duration
	// window is the issuer's advice; nil is none.
	window func(*x509.Certificate) (start, end time.Time)

	orders []time.Duration // since the start
	asked  int
}

func newWorld(t *testing.T) *world {
	return &world{t: t, now: start, life: 90 * day, want: schedule.Want{Issuer: "ca", Hosts: []string{"a.test", "b.test"}, Version: "1"}}
}

func (w *world) decide() schedule.Plan {
	stored, _ := json.Marshal(w.record)
	w.record = schedule.Record{}
	if err := json.Unmarshal(stored, &w.record); err != nil {
		w.t.Fatal(err)
	}
	w.record = w.record.For(w.want)
	return schedule.Decide(w.now, w.want, w.held, w.record)
}

func (w *world) pass(d time.Duration) {
	w.t.Helper()
	end := w.now.Add(d)
	for range 10000 {
		switch plan := w.decide(); {
		case plan.Step == schedule.Order:
			w.order()
		case plan.Step == schedule.QueryRenewal:
			var from, to time.Time
			w.asked++
			if w.window != nil {
				from, to = w.window(w.held.Leaf)
			}
			w.record = w.record.Advised(w.now, w.held.Leaf, from, to, time.Time{})
		case plan.Until.After(end):
			w.now = end
			return
		default:
			w.now = plan.Until
		}
	}
	w.t.Fatalf("no rest at %v, after %d orders", w.now, len(w.orders))
}

func (w *world) order() {
	w.orders = append(w.orders, w.now.Sub(start))
	w.record = w.record.Begun(w.now, w.want, w.held.Leaf)
	switch {
	case w.limit > 0:
		w.record = w.record.Failed("too many", w.now.Add(w.limit))
	case w.failing:
		w.record = w.record.Failed("no", time.Time{})
	default:
		w.serial++
		leaf := &x509.Certificate{SerialNumber: big.NewInt(w.serial), DNSNames: w.want.Hosts, NotBefore: w.now, NotAfter: w.now.Add(w.life)}
		w.held, w.record = schedule.Current{Issuer: w.want.Issuer, Leaf: leaf}, w.record.Succeeded(w.now, leaf)
	}
}

func (w *world) ordered(n int) {
	w.t.Helper()
	if len(w.orders) != n {
		w.t.Fatalf("orders at %v, want %d", w.orders, n)
	}
}

func TestRenewsAtTwoThirdsWithJitter(t *testing.T) {
	for _, life := range []time.Duration{90 * day, 6 * day, time.Hour} {
		w := newWorld(t)
		w.life = life
		w.pass(10 * life)
		w.ordered(16)
		gaps := map[time.Duration]bool{}
		for i, at := range w.orders[1:] {
			gap := at - w.orders[i]
			gaps[gap] = true
			if gap > life*2/3 || gap < life*19/30 {
				t.Errorf("a certificate for %v was renewed after %v", life, gap)
			}
		}
		if len(gaps) < 10 {
			t.Errorf("certificates for %v are renewed at only %d ages", life, len(gaps))
		}
	}
}

func TestFollowsTheIssuersWindow(t *testing.T) {
	for name, c := range map[string]struct{ from, to, earliest, latest time.Duration }{
		"early":         {10 * day, 12 * day, 10 * day, 12 * day},
		"late":          {70 * day, 72 * day, 70 * day, 72 * day},
		"after the end": {95 * day, 96 * day, 81 * day, 81 * day},
		"upside down":   {12 * day, 10 * day, 57 * day, 60 * day},
	} {
		w := newWorld(t)
		w.window = func(l *x509.Certificate) (_, _ time.Time) { return l.NotBefore.Add(c.from), l.NotBefore.Add(c.to) }
		w.pass(89 * day)
		if w.orders[1] < c.earliest || w.orders[1] > c.latest {
			t.Errorf("%s: renewed after %v", name, w.orders[1])
		}
	}
}

func TestNoticesARecallWithinHours(t *testing.T) {
	w := newWorld(t)
	w.pass(5*day + time.Hour)
	if w.asked != 21 {
		t.Errorf("asked %d times in five days", w.asked)
	}
	first := w.held.Leaf
	w.window = func(l *x509.Certificate) (from, to time.Time) {
		if l == first {
			return start, start.Add(time.Hour)
		}
		return from, to
	}
	w.pass(6 * time.Hour)
	w.ordered(2)
}

func TestFailuresStayWithinLetsEncryptsLimits(t *testing.T) {
	w := newWorld(t)
	w.failing = true
	w.pass(time.Hour)
	w.ordered(5)
	w.pass(30 * day)
	if n := len(w.orders); n < 55 || n > 70 {
		t.Errorf("%d attempts in a month, want about two a day", n)
	}
	w.failing, w.orders = false, nil
	w.pass(14 * time.Hour)
	w.ordered(1)
}

func TestTriesHarderBeforeTheEnd(t *testing.T) {
	w := newWorld(t)
	w.pass(day)
	w.failing = true
	w.pass(89*day - time.Hour)
	w.orders = nil
	w.pass(time.Hour)
	if len(w.orders) < 3 || len(w.orders) > 4 {
		t.Errorf("attempts in the last hour: %v", w.orders)
	}
}

func TestRetryEndsBackoffButNotRateLimit(t *testing.T) {
	w := newWorld(t)
	w.failing = true
	w.pass(time.Minute)
	w.want.Version, w.limit = "2", 3*time.Hour
	w.pass(0)
	w.ordered(2)
	w.want.Version, w.limit, w.failing = "3", 0, false
	w.pass(3*time.Hour - time.Second)
	w.ordered(2)
	if w.record.Limit != "too many" {
		t.Errorf("the reason for the limit has become %q", w.record.Limit)
	}
	if until := w.record.Needed(); until != w.now.Add(time.Second) {
		t.Errorf("the record is kept until %v", until)
	}
	w.pass(time.Second)
	w.ordered(3)
}

func TestChanges(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*world)
		why    string
	}{
		"a host more":    {func(w *world) { w.want.Hosts = []string{"a.test", "b.test", "c.test"} }, "the current certificate does not cover c.test"},
		"a host less":    {func(w *world) { w.want.Hosts = []string{"a.test"} }, ""},
		"another issuer": {func(w *world) { w.want.Issuer = "other" }, "the current certificate is from ca"},
		"a retry":        {func(w *world) { w.want.Version = "2" }, ""},
		"no Secret":      {func(w *world) { w.held = schedule.Current{} }, "no certificate exists yet"},
		"no record":      {func(w *world) { w.record = schedule.Record{} }, ""},
	} {
		w := newWorld(t)
		w.pass(day)
		c.change(w)
		if plan := w.decide(); plan.Why != c.why || (plan.Step == schedule.Order) != (c.why != "") {
			t.Errorf("%s: %+v, want an order only for %q", name, plan, c.why)
		}
	}
}

func TestASecretThatKeepsVanishing(t *testing.T) {
	w := newWorld(t)
	for range 47 * 60 {
		w.held = schedule.Current{}
		w.pass(time.Minute)
	}
	w.ordered(6)
}

func TestInterruptedOrderIsResumedAFewTimes(t *testing.T) {
	w := newWorld(t)
	attempts := 0
	for ; attempts < 100 && w.decide().Step == schedule.Order; attempts++ {
		w.record = w.record.Begun(w.now, w.want, nil)
		w.record.Attempt.Order = "https://ca.test/order/1"
	}
	if attempts != 4 {
		t.Errorf("%d attempts without a pause, want 4", attempts)
	}
}

func TestAnOrderThatStallsIsGivenUpAfterADay(t *testing.T) {
	r := schedule.Record{}.For(schedule.Want{}).Placed(start, "https://ca.test/order/1", "key").For(schedule.Want{Version: "retried"})
	if early, late := r.Stalled(start.Add(day-time.Second)), r.Stalled(start.Add(day)); early.Attempt.Order == "" || late.Attempt.Order != "" {
		t.Errorf("before the day is over: %+v, then: %+v", early.Attempt, late.Attempt)
	}
}
