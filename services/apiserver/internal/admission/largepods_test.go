package admission_test

import (
	"iter"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/services/apiserver/internal/admission"
)

// replicas is a view with many copies of one pod.
type replicas struct {
	view
	value []byte
	count int
}

func (v replicas) List(resource, namespace string) iter.Seq[admission.Found] {
	if resource != "pods" {
		return v.view.List(resource, namespace)
	}
	return func(yield func(admission.Found) bool) {
		for i := 0; i < v.count && yield(admission.Found{Value: v.value}); i++ {
		}
	}
}

func TestLargePodsOfANamespaceAreLimited(t *testing.T) {
	small := pod(t, "containers: [{name: a}]")
	manyVolumes, longText := small.DeepCopy(), small.DeepCopy()
	manyVolumes.Spec.Volumes = make([]corev1.Volume, 20_000)
	longText.Spec.Containers[0].Args = []string{strings.Repeat("x", 1<<20)}
	for name, test := range map[string]struct {
		stored, created *corev1.Pod
		count           int
		denied          bool
	}{
		"a few with many volumes":    {manyVolumes, manyVolumes, 10, false},
		"many with many volumes":     {manyVolumes, manyVolumes, 100, true},
		"many with long text":        {longText, longText, 300, true},
		"a small one among large":    {manyVolumes, small, 100, false},
		"a large one among ordinary": {small, manyVolumes, 100_000, false},
	} {
		value, err := test.stored.Marshal()
		if err != nil {
			t.Fatal(err)
		}
		k, _ := kinds.Of(small)
		others := admission.Selection{Disabled: slices.DeleteFunc(slices.Clone(k.Admission), func(p string) bool { return p == "LargePods" })}
		err = admission.New(kinds, admission.Options{Selection: others}).For(k, "").Check(&admission.Request{
			Operation: admission.Create, Kind: k, Namespace: "ns", Object: test.created, View: replicas{stored(t), value, test.count},
		})
		if (err != nil) != test.denied || (err != nil && !strings.Contains(err.Error(), "limit of 256 MiB")) {
			t.Errorf("%s: %v", name, err)
		}
	}
}
