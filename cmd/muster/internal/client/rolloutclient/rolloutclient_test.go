package rolloutclient_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/musterhq/muster/cmd/muster/internal/client/rolloutclient"
	"github.com/musterhq/muster/internal/model/rollout"
	"github.com/musterhq/muster/internal/testing/randtest"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/sdktest"
)

// world is a Deployment whose controller is played by the test.
type world struct {
	t *testing.T
	rolloutclient.Client
	deployment *appsv1.Deployment
	set        *appsv1.ReplicaSet
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

var (
	labels   = map[string]string{"app": "web"}
	selector = &metav1.LabelSelector{MatchLabels: labels}
	template = corev1.PodTemplateSpec{Labels: labels}
)

func newWorld(t *testing.T, state rollout.State) *world {
	w := &world{t: t, API: sdktest.New(t).Client(t), Target: rolloutclient.Target{Kind: "Deployment", Namespace: "default", Name: "web"}}
	w.deployment = must(sdk.Create(t.Context(), w.API, &appsv1.Deployment{
		Namespace: "default", Name: "web", Annotations: map[string]string{rollout.StrategyAnnotation: "canary"},
		Spec: appsv1.DeploymentSpec{Selector: selector, Template: template},
	}))
	w.set = must(sdk.Create(t.Context(), w.API, &appsv1.ReplicaSet{
		Namespace: "default", Name: "web-2", Labels: labels, Annotations: map[string]string{"deployment.kubernetes.io/revision": "2"},
		OwnerReferences: []metav1.OwnerReference{*metav1.NewControllerRef(w.deployment, appsv1.SchemeGroupVersion.WithKind("Deployment"))},
		Spec:            appsv1.ReplicaSetSpec{Template: template},
	}))
	w.setState(state)
	w.change(func(*appsv1.Deployment) {})
	return w
}

func (w *world) setState(state rollout.State) {
	state.Stable = "web-1"
	w.set.Annotations[rollout.StateAnnotation] = state.String()
	w.set = must(sdk.Update(w.t.Context(), w.API, w.set))
}

// change updates the Deployment, and reports it as observed and available.
func (w *world) change(change func(*appsv1.Deployment)) {
	change(w.deployment)
	d := must(sdk.Update(w.t.Context(), w.API, w.deployment))
	d.Status = appsv1.DeploymentStatus{ObservedGeneration: d.Generation, Replicas: 1, UpdatedReplicas: 1, AvailableReplicas: 1}
	w.deployment = must(sdk.UpdateStatus(w.t.Context(), w.API, d))
}

func (w *world) request() string {
	return must(sdk.Get[*appsv1.Deployment](w.t.Context(), w.API, "default", "web")).Annotations[rollout.RequestAnnotation]
}

func TestVerdictBelongsToItsTemplate(t *testing.T) {
	for want, change := range map[rollout.Phase]func(*appsv1.Deployment){
		rollout.RolledBack:    func(*appsv1.Deployment) {},
		rollout.Succeeded:     func(d *appsv1.Deployment) { d.Annotations = nil },
		rolloutclient.Pending: func(d *appsv1.Deployment) { d.Spec.Template.Spec.Hostname = "new" },
		rolloutclient.Paused:  func(d *appsv1.Deployment) { d.Spec.Template.Spec.Hostname, d.Spec.Paused = "new", true },
	} {
		randtest.Bubble(t, func(t *testing.T) {
			w := newWorld(t, rollout.State{Phase: rollout.RolledBack})
			w.change(change)
			if s := must(w.Status(t.Context())); s.Phase != want || (s.Err() != nil) != (want == rollout.RolledBack) {
				t.Errorf("got %s, %v; want %s", s.Phase, s.Err(), want)
			}
		})
	}
}

func TestSurplusPodsDelaySuccess(t *testing.T) {
	randtest.Bubble(t, func(t *testing.T) {
		w := newWorld(t, rollout.State{Phase: rollout.Succeeded})
		w.change(func(d *appsv1.Deployment) { d.Spec.Replicas = new(int32) })
		if s := must(w.Status(t.Context())); s.Phase != rolloutclient.Updating {
			t.Errorf("got %s, want %s", s.Phase, rolloutclient.Updating)
		}
	})
}

func TestStatusOfStatefulSet(t *testing.T) {
	randtest.Bubble(t, func(t *testing.T) {
		c := rolloutclient.Client{API: sdktest.New(t).Client(t), Target: must(rolloutclient.ParseTarget([]string{"sts", "db"}))}
		c.Target.Namespace = "default"
		set := must(sdk.Create(t.Context(), c.API, &appsv1.StatefulSet{
			Namespace: "default", Name: "db", Annotations: map[string]string{rollout.StrategyAnnotation: "rolling"},
			Spec: appsv1.StatefulSetSpec{Selector: selector, Template: template},
		}))
		must(sdk.Create(t.Context(), c.API, &appsv1.ControllerRevision{
			Namespace: "default", Name: "db-2", Labels: labels, Annotations: map[string]string{rollout.StateAnnotation: `{"phase":"Halted"}`},
			OwnerReferences: []metav1.OwnerReference{*metav1.NewControllerRef(set, appsv1.SchemeGroupVersion.WithKind("StatefulSet"))},
			Revision:        2, Data: runtime.RawExtension{Raw: []byte(`{"spec":{"template":{"$patch":"replace","metadata":{"labels":{"app":"web"}}}}}`)},
		}))
		for observed, want := range map[int64]rollout.Phase{set.Generation - 1: rolloutclient.Pending, set.Generation: rollout.Halted} {
			set.Status.ObservedGeneration = observed
			set = must(sdk.UpdateStatus(t.Context(), c.API, set))
			if s := must(c.Status(t.Context())); s.Phase != want {
				t.Errorf("generation %d of %d is observed: got %s, want %s", observed, set.Generation, s.Phase, want)
			}
		}
	})
}

func TestAbortFollowsTheStep(t *testing.T) {
	randtest.Bubble(t, func(t *testing.T) {
		w := newWorld(t, rollout.State{Phase: rollout.Observing, Attempt: 1})
		result := make(chan error, 1)
		go func() { _, err := w.Act(t.Context(), rollout.Abort); result <- err }()
		for step := range 2 {
			w.setState(rollout.State{Phase: rollout.Observing, Attempt: 1, Step: step})
			time.Sleep(2 * time.Second)
			if got, want := w.request(), fmt.Sprint("abort web-2/1/", step); got != want || len(result) > 0 {
				t.Errorf("the request is %q, want %q; %d results", got, want, len(result))
			}
		}
		w.setState(rollout.State{Phase: rollout.RolledBack, Attempt: 1, Step: 1})
		if err := <-result; err != nil {
			t.Error(err)
		}
	})
}

func TestNothingToActOn(t *testing.T) {
	for _, c := range []struct {
		action rollout.Action
		phase  rollout.Phase
		want   string
	}{
		{rollout.Promote, rollout.Halted, "has halted"},
		{rollout.PromoteFull, rollout.Promoting, "no step left"},
		{rollout.Abort, rollout.RolledBack, "was rolled back"},
		{rollout.Abort, rollout.Succeeded, "kubectl rollout undo"},
		{rollout.Retry, rollout.Observing, "nothing to retry"},
	} {
		randtest.Bubble(t, func(t *testing.T) {
			w := newWorld(t, rollout.State{Strategy: rollout.BlueGreen, Phase: c.phase})
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			if _, err := w.Act(ctx, c.action); !strings.Contains(fmt.Sprint(err), c.want) || w.request() != "" {
				t.Errorf("%s in %s: %v, with the request %q", c.action, c.phase, err, w.request())
			}
		})
	}
}

func TestPrinter(t *testing.T) {
	var log, screen strings.Builder
	printers := []*rolloutclient.Printer{{Out: &log}, {Out: &screen, Width: func() int { return 80 }}}
	for i, phase := range []rollout.Phase{rollout.Observing, rollout.Observing, rollout.Observing, rollout.RolledBack} {
		s := rolloutclient.Status{Kind: "Deployment", Name: "web", Revision: 2, Phase: phase, Message: "Text\x1b.", State: &rollout.State{
			Strategy: rollout.Canary, Phase: phase, Steps: 2, Traffic: &rollout.Traffic{Weight: 10},
			Results: []rollout.Result{{Check: "Errors", Outcome: rollout.Passing, New: fmt.Sprint(i, " failed")}},
		}}
		for _, p := range printers {
			if err := p.Print(s, time.Time{}.Add(time.Duration(i)*time.Second)); err != nil {
				t.Fatal(err)
			}
		}
	}
	numbers := func(failed int) string {
		return fmt.Sprintf("          Pods: 0 desired, 0 updated, 0 available\n          CHECK    OUTCOME   NEW        STABLE\n          Errors   Passing   %d failed   -\n", failed)
	}
	const message = "          Text\\x1b.\n"
	want := "deployment/web, revision 2 (canary)\n00:00:00  Observing, step 1 of 2, 10% of the traffic\n" +
		message + numbers(0) + message + numbers(2) + "00:00:03  RolledBack: Text\\x1b.\n" + numbers(3)
	if log.String() != want {
		t.Errorf("got\n%s\nwant\n%s", &log, want)
	}
	if got := strings.Count(screen.String(), "\x1b[4A"); got != 2 {
		t.Errorf("the terminal is redrawn %d times: %q", got, &screen)
	}
}

func TestPrinterShowsThePreview(t *testing.T) {
	var log strings.Builder
	state := &rollout.State{Traffic: &rollout.Traffic{Preview: rollout.Preview{Header: "A=b=", Cookie: "c=d"}}}
	err := (&rolloutclient.Printer{Out: &log}).Print(rolloutclient.Status{Phase: rollout.Observing, State: state}, time.Time{})
	if want := "Preview header: A: b=\n          Preview cookie: c=d\n"; err != nil || !strings.HasSuffix(log.String(), want) {
		t.Errorf("got %q, %v; want the suffix %q", &log, err, want)
	}
}
