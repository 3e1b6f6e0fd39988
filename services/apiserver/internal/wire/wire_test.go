package wire_test

import (
	"bytes"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/services/apiserver/internal/wire"
)

// sizes give length prefixes of one, two and three bytes.
var sizes = []int{0, 1, 100, 200, 20_000}

func pod(label, manager int) *corev1.Pod {
	p := &corev1.Pod{
		Name: "web", Labels: map[string]string{"app": strings.Repeat("l", label)},
		Spec: corev1.PodSpec{NodeName: "n1", Containers: []corev1.Container{{Name: "a", Image: "secret"}, {Name: "b"}}},
	}
	if manager > 0 {
		p.ManagedFields = []metav1.ManagedFieldsEntry{{Manager: strings.Repeat("m", manager)}, {Manager: "other"}}
	}
	return p
}

func encode(t *testing.T, p *corev1.Pod) []byte {
	t.Helper()
	raw, err := p.Marshal()
	if err != nil {
		t.Fatal(err)
	}
	return raw
}

func TestDropManagedFields(t *testing.T) {
	for _, label := range sizes {
		for _, manager := range sizes {
			if got := wire.DropManagedFields(encode(t, pod(label, manager))); !bytes.Equal(got, encode(t, pod(label, 0))) {
				t.Errorf("label of %d bytes, manager of %d: the result differs from a pod without managed fields", label, manager)
			}
		}
	}
}

func TestMask(t *testing.T) {
	mask := wire.Mask{wire.Metadata: {wire.Labels: {}}, 2: {2: {1: {}}}}
	for _, size := range sizes {
		p := pod(size, size)
		raw, got := encode(t, p), &corev1.Pod{}
		want := &corev1.Pod{Labels: p.Labels, Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: "a"}, {Name: "b"}}}}
		if err := got.Unmarshal(mask.Append([]byte("x"), raw)[1:]); err != nil || !equality.Semantic.DeepEqual(got, want) {
			t.Errorf("size %d: got %v, %v", size, got, err)
		}
		cut := mask.Append(nil, raw[:bytes.Index(raw, []byte("secret"))+len("secret")])
		if got.Unmarshal(cut) == nil || bytes.Contains(cut, []byte("secret")) {
			t.Errorf("size %d: a truncated pod must be rejected, and must not expose other fields", size)
		}
	}
}

func TestField(t *testing.T) {
	raw := encode(t, pod(200, 200))
	if got, err := wire.Field(raw, 2, 10); string(got) != "n1" || err != nil {
		t.Errorf("spec.nodeName: %q, %v", got, err)
	}
	if got, err := wire.Field(raw, wire.Metadata, wire.DeletionTimestamp, 1); got != nil || err != nil {
		t.Errorf("an absent field: %q, %v", got, err)
	}
	if _, err := wire.Field(raw[:100], 2); err == nil {
		t.Error("a truncated pod was accepted")
	}
}
