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
	const full = "limit of 256 MiB"
	for name, test := range map[string]struct {
		stored, created *corev1.Pod
		count           int
		limit, denied   string
	}{
		"a few with many volumes":    {manyVolumes, manyVolumes, 10, "", ""},
		"many with many volumes":     {manyVolumes, manyVolumes, 100, "", full},
		"many with long text":        {longText, longText, 300, "", full},
		"a small one among large":    {manyVolumes, small, 100, "", ""},
		"a large one among ordinary": {small, manyVolumes, 100_000, "", ""},
		"within a raised limit":      {longText, longText, 300, "1Gi", ""},
		"beyond a raised limit":      {longText, longText, 1100, "1Gi", "limit of 1024 MiB"},
		"an invalid limit":           {longText, longText, 1, "1 GB", "must be a quantity"},
	} {
		value, err := test.stored.Marshal()
		if err != nil {
			t.Fatal(err)
		}
		namespace := stored(t, "Namespace\nmetadata: {name: ns, annotations: {muster.io/large-pods-limit: '"+test.limit+"'}}")
		k, _ := kinds.Of(small)
		others := admission.Selection{Disabled: slices.DeleteFunc(slices.Clone(k.Admission), func(p string) bool { return p == "LargePods" })}
		err = admission.New(kinds, admission.Options{Selection: others}).For(k, "").Check(&admission.Request{
			Operation: admission.Create, Kind: k, Namespace: "ns", Object: test.created, View: replicas{namespace, value, test.count},
		})
		if (err != nil) != (test.denied != "") || (err != nil && !strings.Contains(err.Error(), test.denied)) {
			t.Errorf("%s: %v", name, err)
		}
	}
}
