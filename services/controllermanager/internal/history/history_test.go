package history_test

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/services/controllermanager/internal/history"
)

const label = appsv1.ControllerRevisionHashLabelKey

func setOf(image string) (*appsv1.DaemonSet, history.Set) {
	ds := &appsv1.DaemonSet{
		Namespace: "default", Name: "log", UID: "ds", Annotations: map[string]string{"kubernetes.io/change-cause": image},
		Spec: appsv1.DaemonSetSpec{Template: corev1.PodTemplateSpec{
			ObjectMeta: metav1.ObjectMeta{Labels: map[string]string{"app": "log"}},
			Spec: corev1.PodSpec{TerminationGracePeriodSeconds: new(int64(30)), Containers: []corev1.Container{{
				Name: "c", Image: image, Args: []string{"<&>"}, Ports: []corev1.ContainerPort{{ContainerPort: 80}},
				Resources: corev1.ResourceRequirements{Requests: corev1.ResourceList{"cpu": resource.MustParse("1500m")}}}}},
		}},
	}
	return ds, history.Set{Owner: ds, Kind: appsv1.SchemeGroupVersion.WithKind("DaemonSet"), Template: &ds.Spec.Template, HashLabel: label}
}

func decide(t *testing.T, set history.Set, revisions ...*appsv1.ControllerRevision) history.Plan {
	t.Helper()
	plan, err := history.Decide(set, revisions)
	if err != nil {
		t.Fatal(err)
	}
	return plan
}

// kubectl takes the template of a set through these steps, and compares bytes.
func TestDataIsWhatKubectlCompares(t *testing.T) {
	ds, set := setOf("v1")
	encoded, err := json.Marshal(ds)
	if err != nil {
		t.Fatal(err)
	}
	var raw struct {
		Spec struct {
			Template map[string]any `json:"template"`
		} `json:"spec"`
	}
	if err := json.Unmarshal(encoded, &raw); err != nil {
		t.Fatal(err)
	}
	raw.Spec.Template["$patch"] = "replace"
	want, err := json.Marshal(map[string]any{"spec": map[string]any{"template": raw.Spec.Template}})
	if err != nil {
		t.Fatal(err)
	}
	if got := decide(t, set).Current.Data.Raw; string(got) != string(want) {
		t.Errorf("stored %s\nwant   %s", got, want)
	}
}

func TestRevisionsAreNumbered(t *testing.T) {
	_, v1 := setOf("v1")
	_, v2 := setOf("v2")
	first := decide(t, v1)
	r := first.Current
	if !first.Create || r.Revision != 1 || r.Name != "log-"+r.Labels[label] || r.Labels["app"] != "log" || r.Annotations["kubernetes.io/change-cause"] != "v1" ||
		!metav1.IsControlledBy(r, v1.Owner) {
		t.Errorf("the first: %+v", r)
	}
	if again := decide(t, v1, r); again.Create || again.Update || again.Current != r {
		t.Errorf("the first again: %+v", again)
	}
	second := decide(t, v2, r)
	if !second.Create || second.Current.Revision != 2 || len(second.Old) != 1 || second.Current.Name == r.Name {
		t.Errorf("the second: %+v", second)
	}
	back := decide(t, v1, second.Current, r)
	if back.Create || !back.Update || back.Current.Name != r.Name || back.Current.Revision != 3 || r.Revision != 1 {
		t.Errorf("back: %+v", back)
	}
	if got := back.Hashes(label); len(got) != 2 || !got[r.Labels[label]] || got[second.Current.Labels[label]] {
		t.Errorf("hashes %v", got)
	}
}

func TestSameTemplateEncodedDifferently(t *testing.T) {
	_, set := setOf("v1")
	r := decide(t, set).Current
	older := r.DeepCopy()
	older.Data.Raw = []byte(`{"spec":{"template":{"$patch":"replace","metadata":{"creationTimestamp":null,"labels":{"app":"log"}},"spec":{"containers":[` +
		`{"name":"c","image":"v1","args":["<&>"],"ports":[{"containerPort":80}],"resources":{"requests":{"cpu":"1.5"}}}],"terminationGracePeriodSeconds":30}}}}`)
	delete(older.Labels, label)
	if plan := decide(t, set, older); plan.Create || !plan.Update || plan.Current.Labels[label] != older.Name {
		t.Errorf("%+v", plan)
	}
	// A later one with the same template is the current one.
	copied := r.DeepCopy()
	copied.Name, copied.Revision, copied.Labels[label] = "log-copy", 2, "copy"
	plan := decide(t, set, copied, r)
	if plan.Create || plan.Update || plan.Current != copied || !plan.Hashes(label)[r.Labels[label]] {
		t.Errorf("%+v", plan)
	}
}

func TestCollisionsGiveAnotherName(t *testing.T) {
	_, set := setOf("v1")
	before := decide(t, set).Current.Name
	set.Collisions = new(int32(0))
	if after := decide(t, set).Current.Name; after != before {
		t.Errorf("%s without a collision, want %s", after, before)
	}
	set.Collisions = new(int32(1))
	if after := decide(t, set).Current.Name; after == before {
		t.Errorf("still %s", after)
	}
}

// Pods of StatefulSets are labelled with the name.
func TestNameFitsALabel(t *testing.T) {
	ds, set := setOf("v1")
	ds.Name = strings.Repeat("long", 20)
	if name := decide(t, set).Current.Name; len(name) > 63 {
		t.Errorf("%s has %d characters", name, len(name))
	}
}

func TestExcess(t *testing.T) {
	var old []*appsv1.ControllerRevision
	for _, name := range []string{"a", "b", "c", "d"} {
		old = append(old, &appsv1.ControllerRevision{Name: name})
	}
	for _, tc := range []struct {
		limit int
		live  string
		want  []string
	}{{4, "", nil}, {2, "", []string{"a", "b"}}, {2, "a", []string{"b", "c"}}, {0, "d", []string{"a", "b", "c"}}, {-1, "", nil}} {
		var got []string
		for _, r := range history.Excess(old, tc.limit, func(r *appsv1.ControllerRevision) bool { return r.Name == tc.live }) {
			got = append(got, r.Name)
		}
		if !slices.Equal(got, tc.want) {
			t.Errorf("limit %d, live %q: %q, want %q", tc.limit, tc.live, got, tc.want)
		}
	}
}
