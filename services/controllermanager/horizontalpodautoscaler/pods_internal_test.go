package horizontalpodautoscaler

import (
	"context"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	appsv1 "k8s.io/api/apps/v1"
	autoscalingv1 "k8s.io/api/autoscaling/v1"
	autoscalingv2 "k8s.io/api/autoscaling/v2"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/internal/model/rollout"
	"github.com/musterhq/muster/internal/testing/randtest"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/controller"
	"github.com/musterhq/muster/sdk/sdktest"
)

// Pods that only have the labels of a target's are not counted, if it is known whose they are.
func TestPodsOfATarget(t *testing.T) {
	randtest.Bubble(t, func(t *testing.T) {
		client := sdktest.New(t).Client(t)
		caches := controller.NewCaches(controller.CachesConfig{Client: client})
		pods := newTargetPods(caches)
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan error, 1)
		go func() { done <- caches.Run(ctx) }()
		defer func() { cancel(); <-done }()

		named := func(name, owner string) metav1.ObjectMeta {
			m := metav1.ObjectMeta{Namespace: "default", Name: name, UID: types.UID(name)}
			if owner != "" {
				m.OwnerReferences = []metav1.OwnerReference{{Name: owner, UID: types.UID(owner), Controller: new(true)}}
			}
			return m
		}
		for _, set := range []string{"web-1 web", "web-2 web", "db-1 db"} {
			name, owner, _ := strings.Cut(set, " ")
			made, err := sdk.Create(ctx, client, &appsv1.ReplicaSet{ObjectMeta: named(name, owner)})
			if err != nil {
				t.Fatal(err)
			}
			if _, err := sdk.Create(ctx, client, &corev1.Pod{ObjectMeta: named("of-"+name, string(made.UID))}); err != nil {
				t.Fatal(err)
			}
		}
		for _, pod := range []string{"of-migrate migrate", "alone "} {
			name, owner, _ := strings.Cut(pod, " ")
			if _, err := sdk.Create(ctx, client, &corev1.Pod{ObjectMeta: named(name, owner)}); err != nil {
				t.Fatal(err)
			}
		}
		synctest.Wait()
		for _, tt := range []struct{ typ, target, want string }{
			{"k8s.io.api.apps.v1.Deployment", "web", "of-web-1 of-web-2"},
			{"k8s.io.api.batch.v1.Job", "migrate", "of-migrate"},
			{"custom.example.com.v1.Ship", "ship", "alone of-db-1 of-migrate of-web-1 of-web-2"},
		} {
			var got []string
			for _, pod := range pods.of("default", pods.selection(tt.typ, &autoscalingv1.Scale{ObjectMeta: named(tt.target, "")})) {
				got = append(got, pod.Name)
			}
			slices.Sort(got)
			if strings.Join(got, " ") != tt.want {
				t.Errorf("pods of %s: %v, want %s", tt.target, got, tt.want)
			}
		}
	})
}

// The idle side of a blue-green rollout would halve the average CPU usage, and double the replicas that memory requires.
func TestWithdrawnPodsAreNotCounted(t *testing.T) {
	for _, tt := range []struct {
		weight    int
		blueReady corev1.ConditionStatus
		want      string
	}{
		{0, corev1.ConditionTrue, "blue"},
		{10, corev1.ConditionTrue, "blue green"},
		{100, corev1.ConditionTrue, "green"},
		{0, corev1.ConditionFalse, "blue green"},
	} {
		randtest.Bubble(t, func(t *testing.T) {
			client := sdktest.New(t).Client(t)
			caches := controller.NewCaches(controller.CachesConfig{Client: client})
			pods := newTargetPods(caches)
			ctx, cancel := context.WithCancel(t.Context())
			done := make(chan error, 1)
			go func() { done <- caches.Run(ctx) }()
			defer func() { cancel(); <-done }()

			add := func(name string, ready corev1.ConditionStatus, annotations map[string]string) {
				set, err := sdk.Create(ctx, client, &appsv1.ReplicaSet{
					Namespace: "default", Name: name, Annotations: annotations,
					OwnerReferences: []metav1.OwnerReference{{UID: "web", Controller: new(true)}}})
				if err != nil {
					t.Fatal(err)
				}
				pod, err := sdk.Create(ctx, client, &corev1.Pod{
					Namespace: "default", Name: name, OwnerReferences: []metav1.OwnerReference{{UID: set.UID, Controller: new(true)}}})
				if err == nil {
					pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: ready}}
					_, err = sdk.UpdateStatus(ctx, client, pod)
				}
				if err != nil {
					t.Fatal(err)
				}
			}
			state := rollout.State{Stable: "blue", Traffic: &rollout.Traffic{Weight: tt.weight}}
			add("blue", tt.blueReady, nil)
			add("green", corev1.ConditionTrue, map[string]string{"deployment.kubernetes.io/revision": "2", rollout.StateAnnotation: state.String()})
			synctest.Wait()
			var got []string
			for _, pod := range pods.of("default", pods.selection("k8s.io.api.apps.v1.Deployment", &autoscalingv1.Scale{UID: "web"})) {
				got = append(got, pod.Name)
			}
			slices.Sort(got)
			if strings.Join(got, " ") != tt.want {
				t.Errorf("%+v: got %v", tt, got)
			}
		})
	}
}

// Two autoscalers are one too many for a target, but not for two whose pods have the same labels.
func TestOverlappingSelections(t *testing.T) {
	var all states
	shop := labels.SelectorFromSet(labels.Set{"app": "shop"})
	for _, tt := range []struct {
		name      string
		selection selection
		want      string
	}{
		{"web", selection{shop, []types.UID{"web", "web-1"}}, ""},
		{"worker", selection{shop, []types.UID{"worker", "worker-1"}}, ""},
		{"again", selection{shop, []types.UID{"web", "web-1", "web-2"}}, "web"},
		{"a set of it", selection{shop, []types.UID{"web-1"}}, "again web"},
		{"by labels", selection{shop, nil}, "a set of it again web worker"},
		{"a set of it", noSelection(), ""},
		{"again", noSelection(), ""},
		{"web", selection{shop, []types.UID{"web", "web-1"}}, "by labels"},
	} {
		hpa := &autoscalingv2.HorizontalPodAutoscaler{Namespace: "default", Name: tt.name, UID: types.UID(tt.name)}
		others := all.share(hpa, tt.selection)
		maps.DeleteFunc(others, func(_ string, s labels.Selector) bool { return !s.Matches(labels.Set{"app": "shop"}) })
		if got := strings.Join(slices.Sorted(maps.Keys(others)), " "); got != tt.want && len(tt.selection.owners)+len(tt.want) > 0 {
			t.Errorf("%s has the rivals %q, want %q", tt.name, got, tt.want)
		}
	}
}

// A status that only says how busy the pods are is not written every two seconds.
func TestSignificantChange(t *testing.T) {
	was := autoscalingv2.HorizontalPodAutoscalerStatus{CurrentReplicas: 2, DesiredReplicas: 2, Conditions: []autoscalingv2.HorizontalPodAutoscalerCondition{
		{Type: autoscalingv2.AbleToScale, Status: corev1.ConditionTrue, Reason: "ReadyForNewScale"},
	}}
	for name, change := range map[string]func(*autoscalingv2.HorizontalPodAutoscalerStatus){
		"replicas": func(s *autoscalingv2.HorizontalPodAutoscalerStatus) { s.CurrentReplicas++ },
		"holds":    func(s *autoscalingv2.HorizontalPodAutoscalerStatus) { s.Conditions[0].Status = corev1.ConditionFalse },
		"another": func(s *autoscalingv2.HorizontalPodAutoscalerStatus) {
			s.Conditions = append(s.Conditions, autoscalingv2.HorizontalPodAutoscalerCondition{Type: autoscalingv2.ScalingActive})
		},
		"-words": func(s *autoscalingv2.HorizontalPodAutoscalerStatus) { s.Conditions[0].Reason = "ScaleDownStabilized" },
		"-used": func(s *autoscalingv2.HorizontalPodAutoscalerStatus) {
			s.CurrentMetrics = []autoscalingv2.MetricStatus{{Type: autoscalingv2.ResourceMetricSourceType}}
		},
	} {
		is := was.DeepCopy()
		change(is)
		if got, want := significantChange(was, *is), name[0] != '-'; got != want {
			t.Errorf("%s: news is %v", name, got)
		}
	}
}
