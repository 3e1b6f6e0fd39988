package pod_test

import (
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/services/apiserver/internal/registry/kindtest"
)

const appArmor = "container.apparmor.security.beta.kubernetes.io/"

func TestAppArmorAnnotations(t *testing.T) {
	k := kindtest.Kind(t, "pods")
	pod := func(of, value string, profile *corev1.AppArmorProfile) *corev1.Pod {
		obj := kindtest.Prepare(k, kindtest.Decode(t, k, kindtest.PlainPod)).(*corev1.Pod)
		obj.Spec.Containers[0].Name = "a"
		obj.Annotations = map[string]string{appArmor + of: value}
		obj.Spec.SecurityContext.AppArmorProfile = profile
		return obj
	}
	path := "metadata.annotations[" + appArmor
	local := &corev1.AppArmorProfile{Type: corev1.AppArmorProfileTypeLocalhost, LocalhostProfile: new("mine")}
	for _, test := range []struct {
		pod  *corev1.Pod
		want []string
	}{
		{pod("a", "unconfined", nil), nil},
		{pod("a", "localhost/mine", local), nil},
		{pod("b", "runtime/default", nil), []string{path + `b]: Invalid value: "b": container not found`}},
		{pod("a", "mine", nil), []string{path + `a]: Invalid value: "mine": invalid AppArmor profile name: "mine"`}},
		{pod("a", "unconfined", local), []string{"spec.containers[0].securityContext.appArmorProfile.type: Forbidden: apparmor type in annotation and field must match"}},
		{pod("a", "localhost/its", local), []string{"spec.containers[0].securityContext.appArmorProfile.localhostProfile: Forbidden: apparmor profile in annotation and field must match"}},
	} {
		kindtest.WantErrors(t, kindtest.ValidateNew(k, test.pod), test.want...)
	}
	made := pod("gone", "mine", nil)
	made.OwnerReferences = []metav1.OwnerReference{{APIVersion: "apps/v1", Kind: "ReplicaSet", Name: "web", UID: "1", Controller: new(true)}}
	kindtest.WantErrors(t, kindtest.ValidateNew(k, made))
}

// Whoever may annotate a pod must not free it of what its namespace demands.
func TestKeptAnnotations(t *testing.T) {
	k := kindtest.Kind(t, "pods")
	pod := func(annotations map[string]string) *corev1.Pod {
		obj := kindtest.Prepare(k, kindtest.Decode(t, k, kindtest.PlainPod)).(*corev1.Pod)
		obj.Annotations = annotations
		return obj
	}
	armed, other := pod(map[string]string{appArmor + "a": "runtime/default", "x": "1"}), pod(map[string]string{appArmor + "a": "unconfined"})
	mirror := pod(map[string]string{corev1.MirrorPodAnnotationKey: "1"})
	const path = "metadata.annotations[" + appArmor + "a]: Forbidden: "
	for _, test := range []struct {
		old, now *corev1.Pod
		want     []string
	}{
		{armed, pod(map[string]string{appArmor + "a": "runtime/default", "x": "2", "y": "3"}), nil},
		{armed, other, []string{path + "may not remove or update AppArmor annotations"}},
		{armed, pod(nil), []string{path + "may not remove or update AppArmor annotations"}},
		{pod(nil), other, []string{path + "may not add AppArmor annotations"}},
		{pod(nil), mirror, []string{"metadata.annotations[kubernetes.io/config.mirror]: Forbidden: may not add mirror pod annotation"}},
	} {
		kindtest.WantErrors(t, kindtest.ValidateChange(k, test.now, test.old), test.want...)
		kindtest.WantErrors(t, k.ValidateStatusUpdate(test.now, test.old), test.want...)
	}
}

func TestWarningsOfOutdatedAnnotations(t *testing.T) {
	const annotations = `annotations: {scheduler.alpha.kubernetes.io/critical-pod: "", seccomp.security.alpha.kubernetes.io/pod: unconfined,
  container.seccomp.security.alpha.kubernetes.io/a: unconfined, ` + appArmor + `a: runtime/default}`
	warned := func(at string) []string {
		at += "metadata.annotations["
		return []string{
			at + `scheduler.alpha.kubernetes.io/critical-pod]: non-functional in v1.16+; use the "priorityClassName" field instead`,
			at + `seccomp.security.alpha.kubernetes.io/pod]: non-functional in v1.27+; use the "seccompProfile" field instead`,
			at + `container.seccomp.security.alpha.kubernetes.io/a]: non-functional in v1.27+; use the "seccompProfile" field instead`,
			at + appArmor + `a]: deprecated since v1.30; use the "appArmorProfile" field instead`,
		}
	}
	const profiles = `securityContext: {seccompProfile: {type: Unconfined}, appArmorProfile: {type: RuntimeDefault}}`
	for _, test := range []struct {
		kind, manifest string
		want           []string
	}{
		{"pods", "metadata: {name: web, namespace: default, " + annotations + "}\nspec: {containers: [{name: a, image: a}]}", warned("")},
		{"pods", "metadata: {name: web, namespace: default, " + annotations + "}\nspec: {" + profiles + ", containers: [{name: a, image: a, " + profiles + "}]}", warned("")[:1]},
		{"deployments.apps", "metadata: {name: web, namespace: default}\nspec: {selector: {matchLabels: {a: b}}, template: {metadata: {labels: {a: b}, " +
			annotations + "}, spec: {containers: [{name: a, image: a}]}}}", warned("spec.template.")},
	} {
		k := kindtest.Kind(t, test.kind)
		if got := k.Warnings(kindtest.Prepare(k, kindtest.Decode(t, k, test.manifest))); !slices.Equal(got, test.want) {
			t.Errorf("%s: warned of %q\nwant %q", test.manifest, got, test.want)
		}
	}
}
