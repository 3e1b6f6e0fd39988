package prune_test

import (
	"strconv"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/cmd/muster/internal/application/policy/prune"
	"github.com/musterhq/muster/sdk"
)

// deleted returns those of the obsolete objects of a namespace that may be deleted.
func deleted(objects []sdk.Object, obsolete ...sdk.Object) (names []string) {
	var namespace prune.Namespace
	var candidates []*prune.Candidate
	for i, o := range objects {
		o.SetUID(types.UID(strconv.Itoa(i)))
		namespace.Objects = append(namespace.Objects, prune.Of(o))
	}
	for _, o := range obsolete {
		candidates = append(candidates, &prune.Candidate{Object: prune.Of(o), Confirmed: true})
	}
	namespace.Decide(candidates, func(prune.Object) bool { return false })
	for _, c := range candidates {
		if c.Verdict.Reason == "" {
			names = append(names, c.String())
		}
	}
	return names
}

func TestSecretStaysAsLongAsItsUser(t *testing.T) {
	secret := &corev1.Secret{Name: "login"}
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
		&networkingv1.Ingress{Annotations: map[string]string{"auth-secret": "shop/login"}},
	} {
		namespace := []sdk.Object{secret, user}
		got := deleted(namespace, secret)
		if len(got) > 0 {
			t.Errorf("selected the Secret of a %T that stays", user)
		}
		got = deleted(namespace, namespace...)
		if len(got) != 2 {
			t.Errorf("with an obsolete %T: selected %d objects, want both", user, len(got))
		}
	}
}
