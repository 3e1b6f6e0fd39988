package replicaset_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"pgregory.net/rapid"

	"github.com/musterhq/muster/internal/model/configrestart"
	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/internal/testing/randtest"
	"github.com/musterhq/muster/services/controllermanager/internal/replacement"
	"github.com/musterhq/muster/services/controllermanager/replicaset"
)

var changedAt = now.Add(-time.Minute)

func due(p *corev1.Pod) {
	mark := configrestart.Mark{State: configrestart.Due, Began: changedAt}
	p.Annotations = map[string]string{configrestart.StateAnnotation: mark.Value(p)}
}

func TestRestartFollowsItsGate(t *testing.T) {
	for name, c := range map[string]struct {
		gate    replacement.Gate
		deleted []string
	}{
		"open":                     {replacement.Gate{}, []string{"ready", "unready"}},
		"held":                     {replacement.Gate{Hold: "paused"}, nil},
		"during a rollout":         {replacement.Gate{Rolling: true}, []string{"unready"}},
		"a rollout failed since":   {replacement.Gate{Failed: changedAt}, nil},
		"a rollout failed earlier": {replacement.Gate{Failed: changedAt.Add(-time.Second)}, []string{"ready", "unready"}},
	} {
		plan := replicaset.Decide(replicaset.Observed{
			Set:     set(2),
			Pods:    []*corev1.Pod{pod("ready", due), pod("unready", due, notReady)},
			Restart: &replicaset.Restart{Gate: c.gate, Unavailable: 2},
			Now:     now,
		})
		var deleted []string
		for _, p := range plan.Delete {
			deleted = append(deleted, p.Name)
		}
		slices.Sort(deleted)
		if !slices.Equal(deleted, c.deleted) || plan.Create != len(c.deleted) {
			t.Errorf("%s: deletes %v and creates %d pods, want to replace %v", name, deleted, plan.Create, c.deleted)
		}
	}
}

// Whichever pods are due and ready, and in whichever order new pods become ready, the restart ends within its limits.
func TestRestartKeepsItsLimitsAndEnds(t *testing.T) {
	randtest.Check(t, func(t *rapid.T) {
		want := rapid.IntRange(1, 8).Draw(t, "replicas")
		limits := &replicaset.Restart{Surge: rapid.IntRange(0, 3).Draw(t, "surge")}
		limits.Unavailable = rapid.IntRange(max(0, 1-limits.Surge), 3).Draw(t, "unavailable")
		var pods []*corev1.Pod
		for i := range want {
			edits := rapid.SampledFrom([][]edit{{}, {due}, {due}, {due, notReady}}).Draw(t, "pod")
			pods = append(pods, pod(fmt.Sprint("old", i), edits...))
		}
		outdated := podstate.Count(pods, replacement.Due)
		created := 0
		for range 10 * want {
			floor := min(podstate.Count(pods, podstate.Ready), want-limits.Unavailable)
			plan := replicaset.Decide(replicaset.Observed{Set: set(int32(want)), Pods: pods, Restart: limits, Now: now})
			pods = slices.DeleteFunc(slices.Clone(pods), func(p *corev1.Pod) bool { return slices.Contains(plan.Delete, p) })
			for range plan.Create {
				pods = append(pods, pod(fmt.Sprint("new", created), waiting))
				created++
			}
			if ready := podstate.Count(pods, podstate.Ready); ready < floor || len(pods) > want+limits.Surge {
				t.Fatalf("%d of %d pods are ready", ready, len(pods))
			}
			starting := slices.DeleteFunc(slices.Clone(pods), func(p *corev1.Pod) bool { return p.Status.Phase != corev1.PodPending })
			if len(starting) > 0 {
				next := rapid.SampledFrom(starting).Draw(t, "next")
				*next = *pod(next.Name)
			}
		}
		if slices.ContainsFunc(pods, replacement.Due) || len(pods) != want || created != outdated {
			t.Fatalf("created %d pods for %d outdated pods, and ended with %v", created, outdated, names(pods))
		}
	})
}
