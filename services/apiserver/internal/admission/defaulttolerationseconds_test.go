package admission_test

import (
	"fmt"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/services/apiserver/internal/admission"
)

// stays tells the tolerations of lost nodes as "not-ready unreachable".
func stays(pod *corev1.Pod) string {
	out := map[string]string{}
	for _, t := range pod.Spec.Tolerations {
		out[t.Key] += fmt.Sprint(ptr.Deref(t.TolerationSeconds, -1))
	}
	return out[corev1.TaintNodeNotReady] + " " + out[corev1.TaintNodeUnreachable]
}

func ownedBy(pod *corev1.Pod, kind string) *corev1.Pod {
	if kind != "" {
		pod.OwnerReferences = []metav1.OwnerReference{{Kind: kind, Name: "o", Controller: new(true)}}
	}
	return pod
}

// Pods stay on lost nodes for 300 s, unless the server or the pod says otherwise.
func TestDefaultTolerationSeconds(t *testing.T) {
	v := stored(t, account)
	const plain = "{containers: [{name: a, image: a}]}"
	own := func(key string, seconds int) string {
		return fmt.Sprintf("{tolerations: [{key: %q, operator: Exists, effect: NoExecute, tolerationSeconds: %d}], containers: [{name: a, image: a}]}", key, seconds)
	}
	set := admission.DefaultTolerations{NotReady: ptr.To[int64](20), Unreachable: ptr.To[int64](10)}
	for _, test := range []struct {
		name, owner, spec, want string
		stay                    admission.DefaultTolerations
	}{
		{"of a Deployment", "ReplicaSet", plain, "300 300", admission.DefaultTolerations{}},
		{"alone", "", plain, "300 300", admission.DefaultTolerations{}},
		{"the server's", "StatefulSet", plain, "20 10", set},
		{"the pod's", "ReplicaSet", own(corev1.TaintNodeUnreachable, 60), "20 60", set},
		{"the pod's for all", "ReplicaSet", `{tolerations: [{operator: Exists}], containers: [{name: a, image: a}]}`, " ", set},
	} {
		obj := ownedBy(pod(t, test.spec), test.owner)
		expect(t, admitWith(t, admission.Options{DefaultTolerations: test.stay}, v, obj, nil), outcome{})
		if got := stays(obj); got != test.want {
			t.Errorf("%s: stays %q, want %q", test.name, got, test.want)
		}
	}
}

// A pod that was created with another default keeps it, whatever an update leaves out.
func TestUpdatesKeepTolerationSeconds(t *testing.T) {
	v := stored(t, account)
	old := ownedBy(pod(t, "{containers: [{name: a, image: a}]}"), "ReplicaSet")
	expect(t, admitWith(t, admission.Options{DefaultTolerations: admission.DefaultTolerations{Unreachable: ptr.To[int64](6)}}, v, old, nil), outcome{})
	updated := old.DeepCopy()
	updated.Spec.Tolerations = nil
	expect(t, admitWith(t, admission.Options{}, v, updated, old), outcome{})
	if got := stays(updated); got != "300 6" {
		t.Errorf("stays %q after an update", got)
	}
}
