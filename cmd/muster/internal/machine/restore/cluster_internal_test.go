package restore

import (
	"reflect"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/services/apiserver/backup"
)

func pod(name string, ready corev1.ConditionStatus, claims ...string) *corev1.Pod {
	p := &corev1.Pod{Namespace: "shop", Name: name}
	p.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: ready}}
	for _, claim := range claims {
		source := corev1.VolumeSource{PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: claim}}
		p.Spec.Volumes = append(p.Spec.Volumes, corev1.Volume{VolumeSource: source})
	}
	return p
}

func awaitingClaim(name string) *corev1.PersistentVolumeClaim {
	meta := metav1.ObjectMeta{Namespace: "shop", Name: name, UID: types.UID(name), Annotations: map[string]string{localvolume.AnnotationRestore: "11"}}
	return &corev1.PersistentVolumeClaim{ObjectMeta: meta, Spec: corev1.PersistentVolumeClaimSpec{VolumeName: "pv"}}
}

func TestOnlyWhatCanComeBackIsDue(t *testing.T) {
	const yes, no = corev1.ConditionTrue, corev1.ConditionFalse
	r := &Restore{
		contents: &backup.Contents{Pods: []*corev1.Pod{pod("db", yes), pod("web", yes), pod("crashing", no), pod("lost", yes)}},
		missing:  []backup.Volume{{Namespace: "shop", Claim: "gone"}},
	}
	seen := observation{
		pods:   []*corev1.Pod{pod("db", no, "data"), pod("web", yes), pod("crashing", no), pod("lost", no, "gone")},
		claims: []*corev1.PersistentVolumeClaim{awaitingClaim("data"), awaitingClaim("unused"), awaitingClaim("gone")},
	}
	want := progress{waiting: []string{"PVC shop/data", "pod shop/db"}, idle: []string{"PVC shop/unused"}, transferring: true}
	if got := r.assess(seen); !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v", got)
	}
	about := corev1.ObjectReference{UID: "data"}
	seen.events = []*corev1.Event{{InvolvedObject: about, Type: corev1.EventTypeWarning}, {InvolvedObject: about, Reason: "Restoring"}}
	if r.assess(seen).transferring {
		t.Error("a transfer that keeps failing counts as progress")
	}
}

func TestHoldKeepsTheUsersTaints(t *testing.T) {
	for own, want := range map[string]string{
		"":                               holdTaint,
		"a=b:NoSchedule":                 "a=b:NoSchedule," + holdTaint,
		`["a:NoExecute", b=c:NoExecute]`: "a:NoExecute,b=c:NoExecute," + holdTaint,
	} {
		settings := map[string]string{taintsKey: own}
		Hold(settings)
		if settings[taintsKey] != want {
			t.Errorf("%q became %q", own, settings[taintsKey])
		}
	}
}

func TestNamesakeInheritsOnlyTheAdministratorsChoices(t *testing.T) {
	node := func(labels map[string]string, taints ...string) *corev1.Node {
		n := &corev1.Node{Name: "first", Labels: labels}
		for _, key := range taints {
			n.Spec.Taints = append(n.Spec.Taints, corev1.Taint{Key: key, Effect: corev1.TaintEffectNoSchedule})
		}
		return n
	}
	old := node(map[string]string{"disk": "ssd", "zone": "a", corev1.LabelInstanceTypeStable: "small"}, "gpu", corev1.TaintNodeUnreachable)
	got := released(node(map[string]string{"zone": "b"}, holdKey), []*corev1.Node{old})
	if want := node(map[string]string{"disk": "ssd", "zone": "b"}, "gpu"); !reflect.DeepEqual(got, want) {
		t.Errorf("got %v and %v", got.Labels, got.Spec.Taints)
	}
}
