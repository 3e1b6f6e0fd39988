package warnings_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"

	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/internal/model/message/cause"
	"github.com/musterhq/muster/internal/model/warning"
	"github.com/musterhq/muster/internal/testing/randtest"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/controller"
	"github.com/musterhq/muster/sdk/events"
	"github.com/musterhq/muster/sdk/sdktest"
	"github.com/musterhq/muster/services/controllermanager/features/ingress/warnings"
)

var (
	there = &corev1.Service{Namespace: "a", Name: "s", UID: "there"}
	gone  = &corev1.Service{Namespace: "a", Name: "s", UID: "gone"}
)

// leader is a reporter in its term, with what it has said.
type leader struct {
	*warnings.Source
	recorder *events.Recorder
	stop     func()

	mu   sync.Mutex
	said []string
}

func lead(t *testing.T, client *sdk.Client) *leader {
	l := &leader{recorder: events.New(events.Config{Client: client, Component: warnings.Component})}
	reporter := warnings.New(client, l)
	l.Source = reporter.Source(func(_, _, _ string) sdk.AnyObject { return there })
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { _ = reporter.Run(ctx) })
	running.Go(func() { _ = l.recorder.Run(ctx) })
	l.stop = func() { cancel(); running.Wait() }
	t.Cleanup(l.stop)
	return l
}

func (l *leader) EventAbout(obj sdk.AnyObject, kind, reason, format string, args ...any) {
	l.recorder.EventAbout(obj, kind, reason, format, args...)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.said = append(l.said, kind+" "+reason)
}

// within returns what is said in so much time, sorted.
func (l *leader) within(d time.Duration) []string {
	synctest.Sleep(d)
	l.mu.Lock()
	defer l.mu.Unlock()
	said := l.said
	l.said = nil
	return slices.Sorted(slices.Values(said))
}

func bad(messages ...string) (out []warnings.Finding) {
	for _, m := range messages {
		out = append(out, warnings.Finding{Object: there, Reason: "Bad", Message: m})
	}
	return out
}

func TestWarningIsRepeatedAndResolved(t *testing.T) {
	randtest.Bubble(t, func(t *testing.T) {
		l := lead(t, sdktest.New(t).Client(t))
		slow := []warnings.Finding{{Object: there, Reason: "Slow", Delay: 3 * time.Minute}}
		note := []warnings.Finding{{Object: there, Reason: "Note", Note: true}}
		for i, step := range []struct {
			key       string
			findings  []warnings.Finding
			undecided string
			minutes   time.Duration
			want      string
		}{
			{"a", bad("x", "x"), "", 1, "Warning Bad"}, {"a", bad("x"), "", 1, ""}, {"b", bad("x"), "", 30, "Warning Bad"},
			{"a", nil, "", 1, ""}, {"b", nil, "Bad", 1, ""}, {"b", bad("y"), "", 1, "Normal Outdated, Warning Bad"}, {"b", nil, "", 60, "Normal Resolved"},
			{"a", slow, "", 1, ""}, {"a", nil, "", 5, ""}, {"a", slow, "", 4, "Warning Slow"},
			{"a", note, "", 90, "Normal Note, Normal Resolved"}, {"a", nil, "", 1, ""},
			{"a", []warnings.Finding{{Object: gone, Reason: "Bad"}}, "", 1, "Warning Bad"}, {"a", nil, "", 60, ""},
		} {
			l.Report(controller.Request{Name: step.key}, step.findings, step.undecided)
			if got := strings.Join(l.within(step.minutes*time.Minute), ", "); got != step.want {
				t.Errorf("step %d: got %q, want %q", i, got, step.want)
			}
		}
	})
}

func TestWarningKeepsItsCauseWhateverTheMessage(t *testing.T) {
	randtest.Bubble(t, func(t *testing.T) {
		client := sdktest.New(t).Client(t)
		ing := &networkingv1.Ingress{ObjectMeta: there.ObjectMeta}
		want := map[string]finding.Finding{"InvalidPath": warning.RouteRejected(""), "InvalidAnnotation": {}}
		l := lead(t, client)
		l.Report(controller.Request{}, []warnings.Finding{
			{Object: ing, Reason: "InvalidPath", Message: strings.Repeat("/long", 300) + " answer 503", Cause: want["InvalidPath"]},
			{Object: ing, Reason: "InvalidAnnotation", Message: "a harmless 100% of a quoted value returns 503"},
		})
		l.within(time.Hour) // The warnings are repeated.
		page, err := sdk.List[*corev1.Event](t.Context(), client, sdk.ListOptions{})
		if err != nil || len(page.Items) != len(want) {
			t.Fatalf("events = %v, %v", page, err)
		}
		for _, e := range page.Items {
			if got := cause.OfEvent(e); got != want[e.Reason] {
				t.Errorf("%s: cause = %+v, want %+v", e.Reason, got, want[e.Reason])
			}
		}
	})
}

func TestManyWarningsAreSpreadOverSeconds(t *testing.T) {
	randtest.Bubble(t, func(t *testing.T) {
		l := lead(t, sdktest.New(t).Client(t))
		l.within(time.Minute)
		var many []warnings.Finding
		for i := range 150 {
			many = append(many, warnings.Finding{Object: there, Reason: fmt.Sprint("Bad", i)})
		}
		l.Report(controller.Request{}, many)
		if first, later := len(l.within(0)), len(l.within(time.Minute)); first != 100 || later != 50 {
			t.Errorf("%d at once, and %d later", first, later)
		}
	})
}

func TestAnObjectGetsOnlySoManyWarningsOfAReason(t *testing.T) {
	randtest.Bubble(t, func(t *testing.T) {
		l := lead(t, sdktest.New(t).Client(t))
		var many []warnings.Finding
		for i := range 500 {
			many = append(many, bad(fmt.Sprint(i))...)
		}
		l.Report(controller.Request{}, many)
		first := len(l.within(time.Minute))
		l.Report(controller.Request{}, nil)
		if ends := len(l.within(time.Minute)); first != 50 || ends != 50 {
			t.Errorf("%d warnings, and %d ends", first, ends)
		}
	})
}

func TestEventOfAnotherNamespaceIsNotInherited(t *testing.T) {
	randtest.Bubble(t, func(t *testing.T) {
		client := sdktest.New(t).Client(t)
		if _, err := sdk.Create(t.Context(), client, &corev1.Event{
			Namespace: "b", Name: "e", Type: corev1.EventTypeWarning, Reason: "Bad", Message: "of b", ReportingController: warnings.Component,
			InvolvedObject: corev1.ObjectReference{Kind: "Service", Namespace: there.Namespace, Name: there.Name, UID: there.UID},
		}); err != nil {
			t.Fatal(err)
		}
		if said := lead(t, client).within(time.Minute); len(said) > 0 {
			t.Errorf("said is %q", said)
		}
	})
}

func TestNextLeaderResolvesStaleWarnings(t *testing.T) {
	randtest.Bubble(t, func(t *testing.T) {
		client, long := sdktest.New(t).Client(t), strings.Repeat("€", 1000)
		first := lead(t, client)
		first.Report(controller.Request{}, bad("stays", "goes", long, long[3:]+"goes too"))
		first.within(time.Minute)
		first.stop()
		next := lead(t, client)
		next.Report(controller.Request{}, bad("stays"))
		next.within(time.Minute)
		page, err := sdk.List[*corev1.Event](t.Context(), client, sdk.ListOptions{})
		if err != nil {
			t.Fatal(err)
		}
		if active := warning.Active(page.Items, there.UID); len(active) != 1 || active[0].Message != "stays" {
			t.Errorf("these stand: %v", active)
		}
	})
}
