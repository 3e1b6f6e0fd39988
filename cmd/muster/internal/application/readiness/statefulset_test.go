package readiness_test

import (
	"context"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/cmd/muster/internal/application/readiness"
	"github.com/musterhq/muster/internal/testing/randtest"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/sdktest"
)

var statefulSetKind = appsv1.SchemeGroupVersion.WithKind("StatefulSet")

// createStatefulSet creates the StatefulSet db, whose template is the revision "new". Each pod is "REVISION STATE".
func createStatefulSet(t *testing.T, api *sdk.Client, strategy appsv1.StatefulSetUpdateStrategy, pods ...string) {
	ctx := t.Context()
	labels := map[string]string{"app": "db"}
	set := &appsv1.StatefulSet{Namespace: "a", Name: "db"}
	set.Spec = appsv1.StatefulSetSpec{Replicas: new(int32(len(pods))), Selector: &metav1.LabelSelector{MatchLabels: labels}, UpdateStrategy: strategy}
	set = must(sdk.Create(ctx, api, set))
	owner := []metav1.OwnerReference{*metav1.NewControllerRef(set, statefulSetKind)}
	revision := &appsv1.ControllerRevision{Namespace: "a", Name: "new", Labels: labels, OwnerReferences: owner}
	revision.Data.Raw = []byte(`{"spec":{"template":{}}}`)
	must(sdk.Create(ctx, api, revision))
	set.Status = appsv1.StatefulSetStatus{ObservedGeneration: set.Generation, CurrentRevision: "old", UpdateRevision: "new"}
	for i, text := range pods {
		hash, state, _ := strings.Cut(text, " ")
		pod := &corev1.Pod{Namespace: "a", Name: fmt.Sprint("db-", i), OwnerReferences: owner}
		pod.Labels = map[string]string{"app": "db", appsv1.ControllerRevisionHashLabelKey: hash}
		pod = must(sdk.Create(ctx, api, pod))
		pod.Status = podStatus(state)
		must(sdk.UpdateStatus(ctx, api, pod))
		set.Status.Replicas++
		if state == "ready" {
			set.Status.ReadyReplicas++
			set.Status.AvailableReplicas++
		}
		if hash == "new" {
			set.Status.UpdatedReplicas++
		}
	}
	must(sdk.UpdateStatus(ctx, api, set))
}

func podStatus(state string) corev1.PodStatus {
	ready := corev1.PodCondition{Type: corev1.PodReady, Status: corev1.ConditionFalse, LastTransitionTime: metav1.Now()}
	c := corev1.ContainerStatus{Name: "db", Started: new(state != "starting")}
	c.State.Running = &corev1.ContainerStateRunning{StartedAt: metav1.Now()}
	switch state {
	case "ready":
		ready.Status = corev1.ConditionTrue
		c.Ready = true
	case "lost":
		ready.Reason = "NodeNotReady"
	case "crashes":
		c.State = corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: "CrashLoopBackOff"}}
		c.LastTerminationState.Terminated = &corev1.ContainerStateTerminated{ExitCode: 3}
	}
	return corev1.PodStatus{Phase: corev1.PodRunning, Conditions: []corev1.PodCondition{ready}, ContainerStatuses: []corev1.ContainerStatus{c}}
}

func waitForStatefulSet(t *testing.T, w *readiness.Waiter) error {
	ctx, cancel := context.WithTimeout(t.Context(), 90*time.Second)
	defer cancel()
	return w.Wait(ctx, []readiness.Object{{GroupVersionKind: statefulSetKind, Namespace: "a", Name: "db", Title: "statefulset/db"}})
}

func TestOnlyABrokenPodThatBlocksAnUpdateIsDeleted(t *testing.T) {
	rolling := appsv1.StatefulSetUpdateStrategy{Type: appsv1.RollingUpdateStatefulSetStrategyType}
	partitioned := rolling
	partitioned.RollingUpdate = &appsv1.RollingUpdateStatefulSetStrategy{Partition: new(int32(1))}
	onDelete := appsv1.StatefulSetUpdateStrategy{Type: appsv1.OnDeleteStatefulSetStrategyType}
	for name, tc := range map[string]struct {
		strategy appsv1.StatefulSetUpdateStrategy
		pods     []string
		deleted  string
	}{
		"reverted":               {rolling, []string{"new ready", "bad crashes"}, "db-1"},
		"never ready":            {rolling, []string{"old ready", "bad unready"}, "db-1"},
		"one at a time":          {rolling, []string{"old crashes", "old crashes"}, "db-0"},
		"above the partition":    {partitioned, []string{"old ready", "bad crashes"}, "db-1"},
		"healthy":                {rolling, []string{"old ready", "bad ready"}, ""},
		"starting":               {rolling, []string{"bad starting"}, ""},
		"recovering its data":    {rolling, []string{"old unready"}, ""},
		"on a lost node":         {rolling, []string{"bad lost"}, ""},
		"the update fails too":   {rolling, []string{"old crashes", "new crashes"}, ""},
		"below the partition":    {partitioned, []string{"old crashes", "old ready"}, ""},
		"would not be recreated": {partitioned, []string{"old crashes", "bad crashes"}, ""},
		"OnDelete":               {onDelete, []string{"bad crashes"}, ""},
	} {
		randtest.Bubble(t, func(t *testing.T) {
			w := &readiness.Waiter{Client: sdktest.New(t).Client(t), Out: io.Discard, Err: io.Discard, RepairsStatefulSets: true}
			createStatefulSet(t, w.Client, tc.strategy, tc.pods...)
			_ = waitForStatefulSet(t, w) // No controller runs.
			var deleted string
			for i := range tc.pods {
				pod, err := sdk.Get[*corev1.Pod](t.Context(), w.Client, "a", fmt.Sprint("db-", i))
				if err != nil || pod.DeletionTimestamp != nil {
					deleted += fmt.Sprint("db-", i)
				}
			}
			if deleted != tc.deleted {
				t.Errorf("%s: deleted %q, want %q", name, deleted, tc.deleted)
			}
		})
	}
}

func TestReadyWorkloadIsObserved(t *testing.T) {
	for state, want := range map[string]string{"ready": "<nil>", "crashes": "keep exiting, and it was not rolled back; pod db-0"} {
		randtest.Bubble(t, func(t *testing.T) {
			w := &readiness.Waiter{Client: sdktest.New(t).Client(t), Out: io.Discard, Err: io.Discard, Observation: 5 * time.Second}
			createStatefulSet(t, w.Client, appsv1.StatefulSetUpdateStrategy{}, "new ready")
			start := time.Now()
			time.AfterFunc(3*time.Second, func() {
				pod := must(sdk.Get[*corev1.Pod](t.Context(), w.Client, "a", "db-0"))
				pod.Status = podStatus(state)
				must(sdk.UpdateStatus(t.Context(), w.Client, pod))
			})
			err := waitForStatefulSet(t, w)
			if !strings.Contains(fmt.Sprint(err), want) || time.Since(start) < w.Observation {
				t.Errorf("%s: %v after %v, want %q", state, err, time.Since(start), want)
			}
		})
	}
}
