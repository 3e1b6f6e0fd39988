package verdict_test

import (
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/dockercompat"
	"github.com/musterhq/muster/internal/model/podsleep"
	"github.com/musterhq/muster/internal/model/rollout"
	"github.com/musterhq/muster/services/controllermanager/internal/verdict"
)

// at returns a time in seconds since the rollout began.
func at(seconds int) metav1.Time { return metav1.Unix(1e9+int64(seconds), 0) }

func podWith(c corev1.PodCondition, containers ...corev1.ContainerStatus) *corev1.Pod {
	return &corev1.Pod{
		Name: "web", CreationTimestamp: at(-1000),
		Status: corev1.PodStatus{Conditions: []corev1.PodCondition{c}, ContainerStatuses: containers},
	}
}

func ready(since int, containers ...corev1.ContainerStatus) *corev1.Pod {
	return podWith(corev1.PodCondition{Type: corev1.PodReady, Status: corev1.ConditionTrue, LastTransitionTime: at(since)}, containers...)
}

func unready(since int, containers ...corev1.ContainerStatus) *corev1.Pod {
	return podWith(corev1.PodCondition{Type: corev1.PodReady, Status: corev1.ConditionFalse, LastTransitionTime: at(since)}, containers...)
}

func looping(restarts int32, crashed int) corev1.ContainerStatus {
	return corev1.ContainerStatus{
		Name: "app", RestartCount: restarts, State: corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: "CrashLoopBackOff"}},
		LastTerminationState: corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{ExitCode: 3, FinishedAt: at(crashed)}},
	}
}

func restarted(restarts int32, crashed, started int) corev1.ContainerStatus {
	c := looping(restarts, crashed)
	c.State = corev1.ContainerState{Running: &corev1.ContainerStateRunning{StartedAt: at(started)}}
	return c
}

func TestHealth(t *testing.T) {
	type pods = []*corev1.Pod
	lost := podWith(corev1.PodCondition{Type: corev1.PodReady, Status: corev1.ConditionFalse, Reason: "NodeNotReady"})
	unreported := podWith(corev1.PodCondition{Type: corev1.PodScheduled, Status: corev1.ConditionTrue})
	unschedulable := podWith(corev1.PodCondition{Type: corev1.PodScheduled, Status: corev1.ConditionFalse})
	good := ready(-900)
	woken := ready(-900, restarted(1, -950, 15))
	woken.Status.Conditions = append(woken.Status.Conditions,
		corev1.PodCondition{Type: podsleep.Condition, Reason: podsleep.ReasonAwake, LastTransitionTime: at(16)})
	readyAgain := woken.DeepCopy() // after its node was briefly unreachable
	readyAgain.Status.Conditions[0].LastTransitionTime = at(18)
	rebooted := restarted(2, 10, 400)
	rebooted.LastTerminationState.Terminated.Reason = "Unknown"
	failed := unready(5)
	failed.Annotations = map[string]string{dockercompat.ContainerOptions: `{"app":{"restart":{"limit":0}}}`}
	failed.Status.ContainerStatuses = []corev1.ContainerStatus{{Name: "app", State: looping(0, 5).LastTerminationState}}
	completed := unready(5)
	completed.Annotations, completed.Status.Phase = map[string]string{dockercompat.KeepCompleted: "true"}, corev1.PodSucceeded
	completed.OwnerReferences = []metav1.OwnerReference{{Kind: "ReplicaSet", Controller: new(true)}}
	for name, c := range map[string]struct {
		fresh, stable pods
		now           int
		want          string // of readiness and restarts
		recheck       time.Duration
	}{
		"no pods":                       {nil, pods{good}, 9, "NoData NoData", 0},
		"a server exits with 0":         {pods{completed}, pods{good}, 9, "Failing NoData", 0},
		"no restart follows a crash":    {pods{failed}, pods{good}, 9, "Failing Passing", 0},
		"both have completed":           {pods{completed}, pods{completed}, 9, "NoData NoData", 0},
		"healthy":                       {pods{ready(5)}, pods{good}, 500, "Passing Passing", 0},
		"starting":                      {pods{unready(10)}, pods{good}, 100, "Unknown Passing", 30 * time.Second},
		"never ready":                   {pods{unready(10)}, pods{good}, 130, "Failing Passing", 0},
		"unschedulable":                 {pods{unschedulable}, pods{good}, 130, "Unknown NoData", 0},
		"a retry restarts the timeout":  {pods{unready(-500)}, pods{good}, 100, "Unknown Passing", 20 * time.Second},
		"both unready":                  {pods{unready(10)}, pods{unready(12), good}, 500, "Unknown Passing", 0},
		"few stable pods unready":       {pods{unready(10)}, pods{unready(12), good, good}, 500, "Failing Passing", 0},
		"stable recovered first":        {pods{unready(10)}, pods{ready(490)}, 500, "Unknown Passing", 110 * time.Second},
		"only stable recovered":         {pods{unready(10)}, pods{ready(380)}, 500, "Failing Passing", 0},
		"lost nodes":                    {pods{lost, unreported, ready(5)}, pods{good}, 500, "Passing Passing", 0},
		"all on lost nodes":             {pods{lost}, pods{good}, 500, "Unknown NoData", 0},
		"lost stable pods are no alibi": {pods{unready(10)}, pods{lost, good}, 500, "Failing Passing", 0},
		"after a reboot":                {pods{unready(10, rebooted)}, pods{good}, 410, "Unknown Passing", 110 * time.Second},
		"one restart":                   {pods{ready(12, restarted(1, 10, 11))}, pods{good}, 20, "Passing Passing", 0},
		"two restarts":                  {pods{ready(22, restarted(2, 10, 20))}, pods{good}, 30, "Passing Failing", 50 * time.Second},
		"crash loop":                    {pods{unready(0, looping(2, 20))}, pods{ready(-900, restarted(7, -950, -940))}, 21, "Unknown Failing", 0},
		"a wake is no restart":          {pods{unready(0, looping(2, 20))}, pods{woken}, 21, "Unknown Failing", 0},
		"a wake before a readiness gap": {pods{unready(0, looping(2, 20))}, pods{readyAgain}, 21, "Unknown Failing", 0},
		"both crash":                    {pods{unready(0, looping(5, 200))}, pods{unready(0, looping(5, 100))}, 300, "Unknown Unknown", 0},
		"backoff outlasts the outage":   {pods{unready(0, looping(6, 400))}, pods{ready(420, restarted(6, 119, 419))}, 690, "Unknown Unknown", 0},
		"crashes after the outage":      {pods{unready(0, looping(7, 701))}, pods{ready(420, restarted(6, 119, 419))}, 702, "Unknown Failing", 0},
		"recovered, stable pods gone":   {pods{ready(60, restarted(3, 20, 59))}, nil, 200, "Passing Passing", 0},
		"crashed before the retry":      {pods{ready(1, restarted(3, -20, 1))}, pods{good}, 5, "Passing Passing", 0},
	} {
		clock := verdict.NewClock(at(0).Time, at(-5).Time, at(c.now).Time)
		got, recheck := verdict.Health(rollout.Checks{MaxRestarts: 1, ReadyTimeout: 2 * time.Minute}, c.fresh, c.stable, clock)
		if string(got[0].Outcome+" "+got[1].Outcome) != c.want || recheck != c.recheck {
			t.Errorf("%s: got %+v and %s, want %s and %s", name, got, recheck, c.want, c.recheck)
		}
	}
}
