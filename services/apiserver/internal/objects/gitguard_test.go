package objects_test

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/internal/model/clientinfo"
	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
	"github.com/musterhq/muster/services/apiserver/internal/objects/objectstest"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
)

func TestGitRunnerCannotPruneTheHolderOfADeletedPVC(t *testing.T) {
	service, _ := objectstest.New(t)
	ctx := objectstest.As(pki.AdminIdentity())
	succeeds := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	add := func(obj registry.Object) objects.Target {
		kind, _ := service.Kinds().Of(obj)
		obj.SetName("db")
		succeeds(service.Create(ctx, objects.Target{Kind: kind, Namespace: "default"}, obj, false))
		return objects.Target{Kind: kind, Namespace: "default", Name: "db"}
	}
	claim := add(&corev1.PersistentVolumeClaim{Spec: corev1.PersistentVolumeClaimSpec{
		AccessModes: []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce},
		Resources:   corev1.VolumeResourceRequirements{Requests: corev1.ResourceList{corev1.ResourceStorage: resource.MustParse("1Mi")}},
	}})
	volume := corev1.VolumeSource{PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: "db"}}
	holder := add(&corev1.Pod{Spec: corev1.PodSpec{
		NodeName:   "one",
		Containers: []corev1.Container{{Name: "db", Image: "db"}},
		Volumes:    []corev1.Volume{{Name: "data", VolumeSource: volume}},
	}})
	claimStatus := claim
	claimStatus.Subresource = "status"
	succeeds(service.Patch(ctx, claimStatus, objects.Patch{Type: types.MergePatchType, Data: []byte(`{"status":{"phase":"Bound"}}`)}, false))

	runner := clientinfo.With(ctx, clientinfo.Info{Git: clientinfo.Git{Source: "site"}})
	succeeds(service.Delete(runner, holder, metav1.DeleteOptions{DryRun: []string{metav1.DryRunAll}}))
	succeeds(service.Delete(ctx, claim, metav1.DeleteOptions{}))
	if _, err := service.Delete(runner, holder, metav1.DeleteOptions{}); !apierrors.IsForbidden(err) {
		t.Errorf("the runner's deletion returned %v, want Forbidden", err)
	}
	succeeds(service.Delete(ctx, holder, metav1.DeleteOptions{}))
}
