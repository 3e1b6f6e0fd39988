package dedup_test

import (
	"reflect"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/randfill"

	"github.com/musterhq/muster/internal/testing/randtest"
	"github.com/musterhq/muster/sdk/internal/dedup"
)

type object interface {
	metav1.Object
	Marshal() ([]byte, error)
	Unmarshal([]byte) error
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// encode encodes an object with the resourceVersion in a second metadata field.
func encode(obj object) []byte { return append(must(obj.Marshal()), "\x0a\x04\x32\x0242"...) }

// TestMatchesUnmarshal compares the objects after all are decoded, so it also fails if one changes another.
func TestMatchesUnmarshal(t *testing.T) {
	fill := randfill.NewWithSeed(int64(randtest.Seed(t))).NilChance(0.3).NumElements(0, 2).Funcs(
		func(q *resource.Quantity, c randfill.Continue) { q.SetMilli(c.Int63n(1e6)) })
	var d dedup.Decoder
	var got, want []object
	add := func(raw []byte, decoded, plain object) {
		if err := plain.Unmarshal(raw); err != nil || dedup.UID(raw) != plain.GetUID() {
			t.Fatalf("UID %q, want %q; error %v", dedup.UID(raw), plain.GetUID(), err)
		}
		plain.SetManagedFields(nil)
		clear(raw)
		got, want = append(got, decoded), append(want, plain)
	}
	for range 200 {
		pod, node := new(corev1.Pod), new(corev1.Node)
		fill.Fill(pod)
		fill.Fill(node)
		for range 3 {
			raw := encode(pod)
			add(raw, must(d.Pod(raw)), new(corev1.Pod))
			raw = encode(node)
			add(raw, must(d.Node(raw)), new(corev1.Node))
			for _, own := range []any{&pod.Name, &pod.DeletionTimestamp, &pod.Status.Conditions, &node.Labels, &node.Status.Addresses} {
				fill.Fill(own)
			}
			for i := range pod.Spec.Containers {
				fill.Fill(&pod.Spec.Containers[i].VolumeMounts)
			}
		}
	}
	for i := range got {
		if !reflect.DeepEqual(got[i], want[i]) {
			t.Fatalf("decoded\n%v\nwant\n%v", got[i], want[i])
		}
	}
}

func replica(name string) []byte {
	return encode(&corev1.Pod{Name: name, Finalizers: []string{"f"}, Spec: corev1.PodSpec{
		NodeName: name, Tolerations: []corev1.Toleration{{Key: "k"}},
		Volumes:    []corev1.Volume{{Name: name, Projected: &corev1.ProjectedVolumeSource{}}},
		Containers: []corev1.Container{{Env: []corev1.EnvVar{{Name: "E"}}, VolumeMounts: []corev1.VolumeMount{{Name: name}}}},
	}})
}

func TestReplicasShareMemory(t *testing.T) {
	var d dedup.Decoder
	a, b := must(d.Pod(replica("a"))), must(d.Pod(replica("b")))
	for part, shared := range map[string]bool{
		"metadata":  &a.Finalizers[0] == &b.Finalizers[0],
		"spec":      &a.Spec.Tolerations[0] == &b.Spec.Tolerations[0],
		"volume":    a.Spec.Volumes[0].Projected == b.Spec.Volumes[0].Projected,
		"container": &a.Spec.Containers[0].Env[0] == &b.Spec.Containers[0].Env[0],
	} {
		if !shared {
			t.Errorf("the %s is not shared", part)
		}
	}
}

func TestTruncatedPodsFailAsInUnmarshal(t *testing.T) {
	var d dedup.Decoder
	raw := replica("a")
	for n := range raw {
		_, got := d.Pod(raw[:n])
		if want := new(corev1.Pod).Unmarshal(raw[:n]); (got == nil) != (want == nil) {
			t.Errorf("%d bytes: error %v, want %v", n, got, want)
		}
	}
}
