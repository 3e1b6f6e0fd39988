package objects_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	autoscalingv1 "k8s.io/api/autoscaling/v1"
	autoscalingv2 "k8s.io/api/autoscaling/v2"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/watch"

	"github.com/musterhq/muster/internal/testing/poll"
	"github.com/musterhq/muster/services/apiserver/internal/endpoints/codec"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
	"github.com/musterhq/muster/services/apiserver/internal/objects/objectstest"
)

func autoscalerIn(t *testing.T, s *objects.Service, gv schema.GroupVersion, name string) objects.Target {
	t.Helper()
	k, ok := s.Kinds().ByKind(gv.WithKind("HorizontalPodAutoscaler"))
	if !ok {
		t.Fatalf("no autoscalers in %s", gv)
	}
	return objects.Target{Kind: k, Namespace: "default", Name: name}
}

func newAutoscaler(name string) *autoscalingv1.HorizontalPodAutoscaler {
	return &autoscalingv1.HorizontalPodAutoscaler{
		Name: name, Namespace: "default",
		Spec: autoscalingv1.HorizontalPodAutoscalerSpec{
			MaxReplicas: 5, TargetCPUUtilizationPercentage: new(int32(50)),
			ScaleTargetRef: autoscalingv1.CrossVersionObjectReference{APIVersion: "apps/v1", Kind: "Deployment", Name: "web"},
		},
	}
}

// What is written in one version is stored once, and read in each.
func TestVersionsOfAKind(t *testing.T) {
	s, _ := objectstest.New(t)
	v1, v2 := autoscalerIn(t, s, autoscalingv1.SchemeGroupVersion, "a"), autoscalerIn(t, s, autoscalingv2.SchemeGroupVersion, "a")
	created, err := s.Create(admin, objects.Target{Kind: v1.Kind, Namespace: "default"}, newAutoscaler("a"), false)
	if err != nil {
		t.Fatal(err)
	}
	if obj := decode[*autoscalingv1.HorizontalPodAutoscaler](t, created); *obj.Spec.TargetCPUUtilizationPercentage != 50 || obj.APIVersion != "autoscaling/v1" {
		t.Errorf("created as %+v", obj)
	}
	both, err := s.Patch(admin, v2, objects.Patch{Type: types.MergePatchType, Validation: codec.Strict, Data: []byte(
		`{"spec":{"metrics":[{"type":"Resource","resource":{"name":"memory","target":{"type":"AverageValue","averageValue":"1Gi"}}},{"type":"Resource","resource":{"name":"cpu","target":{"type":"Utilization","averageUtilization":60}}}]}}`)}, false)
	if err != nil {
		t.Fatal(err)
	}
	// A patch is made on the version that the client speaks, and loses nothing else.
	patched, err := s.Patch(admin, v1, objects.Patch{Type: types.StrategicMergePatchType, Validation: codec.Strict, Data: []byte(`{"spec":{"targetCPUUtilizationPercentage":70}}`)}, false)
	if err != nil {
		t.Fatal(err)
	}
	if obj := decode[*autoscalingv1.HorizontalPodAutoscaler](t, patched); *obj.Spec.TargetCPUUtilizationPercentage != 70 || obj.Generation != 3 || patched.Revision <= both.Revision {
		t.Errorf("patched to %+v at %d", obj, patched.Revision)
	}
	got, err := s.Get(admin, v2, "")
	if err != nil {
		t.Fatal(err)
	}
	now := decode[*autoscalingv2.HorizontalPodAutoscaler](t, got)
	if m := now.Spec.Metrics; len(m) != 2 || m[0].Resource.Name != corev1.ResourceMemory || *m[1].Resource.Target.AverageUtilization != 70 {
		t.Errorf("metrics after a patch in version 1: %+v", m)
	}
	if len(now.Annotations) > 0 {
		t.Errorf("version 2 shows annotations of version 1: %v", now.Annotations)
	}
	meta, err := readMeta(s, v1)
	if err != nil || meta.Annotations["autoscaling.alpha.kubernetes.io/metrics"] == "" {
		t.Errorf("metadata in version 1: %v, %v", meta, err)
	}
	now.Spec.MaxReplicas = 9
	if _, err := s.Update(admin, v2, now, false); err != nil {
		t.Fatal(err)
	}
	gone, err := s.Delete(admin, v1, metav1.DeleteOptions{})
	if err != nil {
		t.Fatal(err)
	}
	if obj := decode[*autoscalingv1.HorizontalPodAutoscaler](t, gone.Object); obj.Spec.MaxReplicas != 9 {
		t.Errorf("deleted %+v", obj)
	}
}

func readMeta(s *objects.Service, t objects.Target) (*metav1.ObjectMeta, error) {
	got, err := s.Get(admin, t, "")
	if err != nil {
		return nil, err
	}
	return got.Meta()
}

// A list and a watch show the version that they were asked in, in each encoding.
func TestVersionsOfAList(t *testing.T) {
	s, _ := objectstest.New(t)
	v1, v2 := autoscalerIn(t, s, autoscalingv1.SchemeGroupVersion, ""), autoscalerIn(t, s, autoscalingv2.SchemeGroupVersion, "")
	if _, err := s.Create(admin, v1, newAutoscaler("a"), false); err != nil {
		t.Fatal(err)
	}
	for target, percent := range map[objects.Target]string{v1: `"targetCPUUtilizationPercentage":50`, v2: `"averageUtilization":50`} {
		page, err := s.List(admin, target, objects.ListOptions{})
		if err != nil || len(page.Items) != 1 {
			t.Fatalf("%d objects, %v", len(page.Items), err)
		}
		for range 2 { // The second time it might be cached.
			text, err := s.JSON(page.Items[0])
			if err != nil || !strings.Contains(string(text), percent) || !strings.Contains(string(text), target.Kind.GVK.GroupVersion().String()) {
				t.Errorf("%s: %s, %v", target.Kind.GVK, text, err)
			}
		}
		obj := target.Kind.New()
		if err := obj.Unmarshal(page.Items[0].Protobuf()); err != nil || obj.GetResourceVersion() == "" || obj.GetName() != "a" {
			t.Errorf("%s in protobuf: %+v, %v", target.Kind.GVK, obj, err)
		}
	}
	ctx, cancel := context.WithTimeout(admin, poll.Limit)
	defer cancel()
	w, err := s.Watch(ctx, v1, objects.WatchOptions{ResourceVersion: "0"})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := s.DeleteCollection(admin, v2, objects.ListOptions{}, metav1.DeleteOptions{}); err != nil {
		t.Fatal(err)
	}
	var seen []watch.EventType
	for len(seen) < 2 {
		events, err := w.Next(ctx)
		if err != nil {
			t.Fatal(err)
		}
		for _, e := range events {
			seen = append(seen, e.Type)
			if obj := decode[*autoscalingv1.HorizontalPodAutoscaler](t, e.Object); *obj.Spec.TargetCPUUtilizationPercentage != 50 {
				t.Errorf("%s: %+v", e.Type, obj)
			}
		}
	}
	if seen[0] != watch.Added || seen[1] != watch.Deleted {
		t.Errorf("watched %v", seen)
	}
}

// A transaction that changes an object in two versions answers each change in its own, with the
// object as it is stored in the end.
func TestTransactionInTwoVersions(t *testing.T) {
	merge := func(on objects.Target, data string) objects.Change {
		return objects.Change{Target: on, Patch: &objects.Patch{Type: types.MergePatchType, Validation: codec.Strict, Data: []byte(data)}}
	}
	t.Run("that the server knows", func(t *testing.T) {
		s, _ := objectstest.New(t)
		v1, v2 := autoscalerIn(t, s, autoscalingv1.SchemeGroupVersion, "a"), autoscalerIn(t, s, autoscalingv2.SchemeGroupVersion, "a")
		outcomes, err := s.Transact(admin, []objects.Change{
			{Target: objects.Target{Kind: v1.Kind, Namespace: "default"}, Create: newAutoscaler("a")},
			merge(v2, `{"spec":{"maxReplicas":7}}`), merge(v1, `{"spec":{"minReplicas":3}}`), merge(v2, `{"metadata":{"labels":{"a":"b"}}}`),
		}, false)
		if err != nil {
			t.Fatal(err)
		}
		for _, i := range []int{0, 2} {
			if obj := decode[*autoscalingv1.HorizontalPodAutoscaler](t, outcomes[i].Object); obj.APIVersion != "autoscaling/v1" || obj.Spec.MaxReplicas != 7 || *obj.Spec.MinReplicas != 3 || obj.Labels["a"] != "b" {
				t.Errorf("change %d answers %+v", i, obj)
			}
		}
		for _, i := range []int{1, 3} {
			if obj := decode[*autoscalingv2.HorizontalPodAutoscaler](t, outcomes[i].Object); obj.APIVersion != "autoscaling/v2" || len(obj.Spec.Metrics) != 1 || *obj.Spec.MinReplicas != 3 {
				t.Errorf("change %d answers %+v", i, obj)
			}
		}
	})
	t.Run("that a webhook converts", func(t *testing.T) {
		l := newLibrary(t)
		l.add("v1", `{metadata: {name: a, namespace: default}, spec: {name: Emma}}`)
		outcomes, err := l.Transact(admin, []objects.Change{
			merge(l.books("v1", "a"), `{"spec":{"pages":9}}`), merge(l.books("v2", "a"), `{"spec":{"title":"Sanditon"}}`),
		}, false)
		if err != nil {
			t.Fatal(err)
		}
		for i, want := range []string{"map[name:Sanditon pages:9]", "map[pages:9 title:Sanditon]"} {
			if got := fmt.Sprint(contentOf(t, l.see(fmt.Sprint("v", i+1), outcomes[i].Object, nil))["spec"]); got != want {
				t.Errorf("change %d answers %s, want %s", i, got, want)
			}
		}
	})
}
