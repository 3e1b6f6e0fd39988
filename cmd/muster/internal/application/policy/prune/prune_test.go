package prune_test

import (
	"slices"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/musterhq/muster/cmd/muster/internal/application/policy/prune"
	"github.com/musterhq/muster/sdk"
)

func everything(sdk.Object) bool { return true }

func TestSecretStaysAsLongAsItsUser(t *testing.T) {
	secret := &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Name: "login"}}
	template := corev1.PodTemplateSpec{}
	template.Spec.ImagePullSecrets = []corev1.LocalObjectReference{{Name: "login"}}
	job := batchv1.JobSpec{Template: template}
	for _, user := range []sdk.Object{
		&corev1.Pod{Spec: template.Spec},
		&appsv1.ReplicaSet{Spec: appsv1.ReplicaSetSpec{Template: template}},
		&appsv1.Deployment{Spec: appsv1.DeploymentSpec{Template: template}},
		&appsv1.DaemonSet{Spec: appsv1.DaemonSetSpec{Template: template}},
		&appsv1.StatefulSet{Spec: appsv1.StatefulSetSpec{Template: template}},
		&batchv1.Job{Spec: job},
		&batchv1.CronJob{Spec: batchv1.CronJobSpec{JobTemplate: batchv1.JobTemplateSpec{Spec: job}}},
		&appsv1.ControllerRevision{Data: runtime.RawExtension{Raw: []byte(`{"secretName":"login"}`)}},
		&networkingv1.Ingress{ObjectMeta: metav1.ObjectMeta{Annotations: map[string]string{"auth-secret": "shop/login"}}},
	} {
		namespace := []sdk.Object{secret, user}
		got := prune.Select(namespace, func(o sdk.Object) bool { return o == secret })
		if len(got) > 0 {
			t.Errorf("selected the Secret of a %T that stays", user)
		}
		got = prune.Select(namespace, everything)
		if !slices.Equal(got, namespace) {
			t.Errorf("with an obsolete %T: selected %d objects, want both", user, len(got))
		}
	}
}

func TestPVCsAndOwnedObjectsAreNeverSelected(t *testing.T) {
	owned := &corev1.Service{ObjectMeta: metav1.ObjectMeta{OwnerReferences: []metav1.OwnerReference{{Kind: "Job"}}}}
	for _, o := range prune.Select([]sdk.Object{&corev1.PersistentVolumeClaim{}, owned}, everything) {
		t.Errorf("selected a %T", o)
	}
}
