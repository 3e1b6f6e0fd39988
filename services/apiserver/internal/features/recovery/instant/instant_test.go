package instant_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/backuphook"
	volumev1 "github.com/musterhq/muster/proto/muster/volume/v1"
)

const (
	prepare = volumev1.BarrierStep_BARRIER_STEP_PREPARE
	freeze  = volumev1.BarrierStep_BARRIER_STEP_FREEZE
	thaw    = volumev1.BarrierStep_BARRIER_STEP_THAW
)

func slow(step volumev1.BarrierStep, delays ...time.Duration) *agent {
	return &agent{delays: map[volumev1.BarrierStep][]time.Duration{step: delays}}
}

func TestBarrier(t *testing.T) {
	for name, tc := range map[string]struct {
		second   *agent
		together bool
		prepared int
	}{
		"prompt":        {&agent{}, true, 1},
		"long copy":     {slow(prepare, time.Minute), true, 2},
		"endless copy":  {slow(prepare, 2*time.Hour), false, 1},
		"slow freeze":   {slow(freeze, 900*time.Millisecond), true, 1},
		"late once":     {slow(freeze, time.Minute), true, 2},
		"late twice":    {slow(freeze, time.Minute, time.Minute), false, 2},
		"changed once":  {&agent{rejections: 1}, true, 2},
		"changed twice": {&agent{rejections: 2}, false, 2},
		"no capture":    {&agent{absent: true}, false, 1},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				first := &agent{}
				c := &cluster{agents: []*agent{first, tc.second}}
				together, err := c.capture(t.Context())
				if err != nil || together != tc.together || first.prepared != tc.prepared || len(c.events) == 0 {
					t.Errorf("together: %v, error: %v, preparations: %d, events: %v", together, err, first.prepared, c.events)
				}
				if pause := first.thawed.Sub(first.frozen); pause > time.Second {
					t.Errorf("the first node waited for %v", pause)
				}
				if together && first.thawed.Before(tc.second.frozen) {
					t.Error("the pauses do not overlap")
				}
			})
		})
	}
}

// podWith returns a running pod. settings are further fields and values of its pre hook.
func podWith(name, pre, post string, settings ...string) *corev1.Pod {
	annotations := map[string]string{backuphook.Pre.Key("command"): pre, backuphook.Post.Key("command"): post}
	for i := 0; i < len(settings); i += 2 {
		annotations[backuphook.Pre.Key(settings[i])] = settings[i+1]
	}
	return &corev1.Pod{
		Namespace: "shop", Name: name, Annotations: annotations,
		Spec:   corev1.PodSpec{NodeName: "0", Containers: []corev1.Container{{Name: name}}},
		Status: corev1.PodStatus{Phase: corev1.PodRunning},
	}
}

func TestHooks(t *testing.T) {
	pending := podWith("a", "fail", "")
	pending.Status.Phase = corev1.PodPending
	for name, tc := range map[string]struct {
		pod           *corev1.Pod
		events, error string
	}{
		"success":   {podWith("a", `["lock", "all"]`, "unlock", "container", "x"), "x:lock b:dump a:unlock b:rm uploaded", "<nil>"},
		"failure":   {podWith("a", "fail", "unlock"), "a:fail a:unlock", "noise no space"},
		"continue":  {podWith("a", "fail", "", "on-error", "Continue"), "a:fail b:dump b:rm uploaded", "<nil>"},
		"post":      {podWith("a", "", "fail"), "b:dump a:fail b:rm uploaded", "the post-backup hook of pod shop/a failed: exit code 3"},
		"timeout":   {podWith("a", "hang", "", "timeout", "5m"), "a:hang", "within 5m0s"},
		"no unit":   {podWith("a", "hang", "", "timeout", "300"), "a:hang", "within 30s"},
		"pending":   {pending, "b:dump b:rm uploaded", "<nil>"},
		"fsfreeze":  {podWith("a", `["/sbin/fsfreeze", "-f", "/data"]`, ""), "b:dump b:rm uploaded", "<nil>"},
		"in script": {podWith("a", `["sh", "-c", "dump; fsfreeze -f /data"]`, ""), "", "remove it from the command"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := &cluster{agents: []*agent{{}}}
				_, err := c.capture(t.Context(), tc.pod, podWith("b", "dump", "rm"))
				text := fmt.Sprint(err)
				if got := strings.Join(c.events, " "); got != tc.events || !strings.Contains(text, tc.error) || len(text) > 400 {
					t.Errorf("events: %s; error: %v", got, err)
				}
			})
		})
	}
}

func TestPostHookRunsAfterCancellation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		c := &cluster{agents: []*agent{{}, slow(prepare, time.Minute)}}
		together, err := c.capture(ctx, podWith("a", "lock", "unlock"))
		if together || err != nil || c.events[1] != "a:unlock" {
			t.Error(together, err, c.events)
		}
	})
}
