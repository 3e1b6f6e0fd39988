package bounded_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/bounded"
)

func numbered(n int) map[string]string {
	out := make(map[string]string, n)
	for i := range n {
		out[fmt.Sprint(i)] = ""
	}
	return out
}

func nested(levels int) string {
	return strings.Repeat(`{"a":`, levels-1) + "{}" + strings.Repeat("}", levels-1)
}

func managed(fields string) metav1.ObjectMeta {
	raw := &metav1.FieldsV1{}
	raw.SetRawBytes([]byte(fields))
	return metav1.ObjectMeta{ManagedFields: []metav1.ManagedFieldsEntry{{FieldsV1: raw}}}
}

func protobufOf(t *testing.T, pod *corev1.Pod) []byte {
	t.Helper()
	raw, err := pod.Marshal()
	if err != nil {
		t.Fatal(err)
	}
	return raw
}

func TestLimitsAreTheSameInEachEncoding(t *testing.T) {
	labels := metav1.ObjectMeta{Labels: numbered(40_000)}
	for name, test := range map[string]struct {
		pod  corev1.Pod
		want string
	}{
		"the most objects":    {corev1.Pod{Spec: corev1.PodSpec{Tolerations: make([]corev1.Toleration, 25_000)}}, ""},
		"too many objects":    {corev1.Pod{Spec: corev1.PodSpec{Tolerations: make([]corev1.Toleration, 25_001)}}, "25000 list items"},
		"the most items":      {corev1.Pod{Finalizers: make([]string, 50_000)}, ""},
		"too many items":      {corev1.Pod{Finalizers: make([]string, 50_001)}, "50000 list items"},
		"one large map":       {corev1.Pod{ObjectMeta: labels}, ""},
		"two large maps":      {corev1.Pod{ObjectMeta: labels, Spec: corev1.PodSpec{NodeSelector: labels.Labels}}, "lists and maps are too long"},
		"deep managed fields": {corev1.Pod{ObjectMeta: managed(nested(257))}, ""},
		"too deep for them":   {corev1.Pod{ObjectMeta: managed(nested(258))}, "managedFields is too large"},
	} {
		text, err := json.Marshal(&test.pod)
		if err != nil {
			t.Fatal(err)
		}
		raw := protobufOf(t, &test.pod)
		for encoding, err := range map[string]error{
			"JSON": bounded.CheckJSON(text, &corev1.Pod{}), "protobuf": bounded.CheckProtobuf(raw, &corev1.Pod{}),
			"stored": bounded.Encoded{Object: &corev1.Pod{}, Value: raw}.CheckStored(nil),
		} {
			if (err == nil) != (test.want == "") || !strings.Contains(fmt.Sprint(err), test.want) {
				t.Errorf("%s, %s: got %v, want %q", name, encoding, err, test.want)
			}
		}
	}
}

func TestJSONThatHidesItsCost(t *testing.T) {
	const quantity = `:{"cpu":"1e-999999999"}}}`
	for name, test := range map[string]struct{ text, want string }{
		"brackets in a string":   {`{"a":"\"` + strings.Repeat("]", 300) + `\\","b":` + nested(256) + `}`, "256 levels"},
		"only in a string":       {`{"a":"\"` + strings.Repeat("[", 300) + `"}`, ""},
		"an escaped field":       {`{"spec":{"\u006fverhead"` + quantity, "spec.overhead.cpu: quantity"},
		"a field in upper case":  {`{"SPEC":{"Overhead"` + quantity, "out of range"},
		"many small maps":        {`{"a":[` + strings.Repeat(`[{"a":{"b":0}}],`, 45_000) + `0]}`, "32 MiB of memory"},
		"an unterminated string": {`{"a":"` + strings.Repeat("[", 300), ""},
	} {
		err := bounded.CheckJSON([]byte(test.text), &corev1.Pod{})
		if (err == nil) != (test.want == "") || !strings.Contains(fmt.Sprint(err), test.want) {
			t.Errorf("%s: got %v, want %q", name, err, test.want)
		}
	}
}

func TestStoredObjectPastALimitCanShrinkButNotGrow(t *testing.T) {
	withLabels := func(n int) []byte {
		return protobufOf(t, &corev1.Pod{Labels: numbered(n)})
	}
	stored := withLabels(70_000)
	for labels, allowed := range map[int]bool{69_000: true, 70_000: true, 70_001: false} {
		err := bounded.Encoded{Object: &corev1.Pod{}, Value: withLabels(labels)}.CheckStored(stored)
		if (err == nil) != allowed {
			t.Errorf("%d labels: %v", labels, err)
		}
	}
}

// The walk must see all of a valid document, wherever the document hides a deep value.
func FuzzJSONWalk(f *testing.F) {
	for _, seed := range []string{`1`, `"a\\"`, `{"spec":{"containers":[{"name":"\"]"}]}}`, `[[],{},null,-1.5e3]`} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		document := []byte(`{"metadata":` + text + `,"z":` + nested(300) + `}`)
		err := bounded.CheckJSON(document, &corev1.Pod{})
		if err == nil && json.Valid([]byte(text)) {
			t.Errorf("the walk ended early in %q", text)
		}
	})
}

func TestStoredObjectPastALimitCanGetAnotherManager(t *testing.T) {
	pod := &corev1.Pod{ObjectMeta: managed("{}"), Spec: corev1.PodSpec{Tolerations: make([]corev1.Toleration, 30_000)}}
	stored := protobufOf(t, pod)
	pod.ManagedFields = append(pod.ManagedFields, managed(`{"f:spec":{}}`).ManagedFields...)
	if err := (bounded.Encoded{Object: pod, Value: protobufOf(t, pod)}).CheckStored(stored); err != nil {
		t.Error(err)
	}
}

func TestStoredJSONHasOnlyTheLimitOnQuantities(t *testing.T) {
	var spec corev1.PodSpec
	long := `{"tolerations":[` + strings.Repeat("{},", 30_000) + `{}]}`
	if err := bounded.UnmarshalStoredJSON([]byte(long), &spec); err != nil {
		t.Error(err)
	}
	if err := bounded.UnmarshalStoredJSON([]byte(`{"overhead":{"cpu":"1e-999999999"}}`), &spec); !bounded.IsLimit(err) {
		t.Errorf("a huge exponent: %v", err)
	}
}
